-- draft.lua does one step of building the score index of a large board, for ties dense. It fills a draft,
-- which writers maintain meanwhile and readers ignore. Concurrent callers share the work.
--
-- KEYS[1]...  the four keys of the board
-- KEYS[4]  the last of them: the draft
-- KEYS[5]  the lower bound of the scores that are still to be copied
-- ARGV[3]  when the board expires, in ms; 0 for never
-- ARGV[4]  its TTL in ms; 0 for none
--
-- Returns 1 if the score index is complete, else 0.

--#include include/prelude.lua
--#include include/change.lua

local b, draft, progress, lifetime = writable_at(1), KEYS[4], KEYS[5], 3600000
if b.has_scores then
  call('UNLINK', draft, progress)
  return 1
end
local bound = b.distinct and call('GET', progress) or '-inf'
call('SET', progress, bound, 'PX', lifetime) -- Redis checks maxmemory only at the first write of a script
if bound == '-inf' then call('UNLINK', draft) end
bound = copy_scores(b.key, draft, bound)

-- RENAME keeps a TTL. If the ACL denies PERSIST, the draft of a permanent board cannot have one.
local may_expire = type(redis.pcall('PERSIST', draft)) == 'number' or ARGV[3] ~= '0' or ARGV[4] ~= '0'
if bound then
  call('SET', progress, bound, 'PX', lifetime)
  if may_expire then call('PEXPIRE', draft, lifetime) end
  return 0
end
call('UNLINK', progress)
if call('EXISTS', draft) == 1 then
  call('RENAME', draft, b.scores)
  b.has_scores = true
  set_expiry(b, ARGV[3], ARGV[4])
end
return 1

-- adopt.lua replaces the token of an exclusive holder.
--
-- ARGV[2]     the new token
-- ARGV[3]     the TTL in milliseconds
-- ARGV[4]...  the tokens that it may replace
--
-- Returns 1, or 0 if none of the tokens holds the lock.

--#include include/prelude.lua

local new, ms = ARGV[2], tonumber(ARGV[3])
if shared() then return 0 end
if holds(new) then return 1 end -- an earlier run succeeded, or the adoption to undo was never executed
for i = 4, #ARGV do
  local old = ARGV[i]
  if extend(old, ms) then
    redis.call('SET', lock, new, 'KEEPTTL')
    tell('lost', old, ' by token')
    return 1
  end
end
return 0

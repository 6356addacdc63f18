-- reset.lua deletes the keys that have the limiter's type. It skips the keys of other algorithms, and
-- returns an error for those of other programs.
--
-- KEYS[1]...  the main key and its siblings
-- ARGV[1]     the type of the limiter's keys
--
-- Returns how many keys it deleted.

--#include include/locate.lua

local deleted = 0
for _, key in ipairs(KEYS) do
  local kind = redis.call('TYPE', key).ok
  if kind == ARGV[1] or kind == 'none' then
    deleted = deleted + redis.call('DEL', key)
  else
    local refusal = foreign(key)
    if refusal then return refusal end
  end
end
return deleted

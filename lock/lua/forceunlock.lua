-- forceunlock.lua takes the lock away from all holders.
--
-- Returns how many there were.

--#include include/prelude.lua

local tokens = value and {value} or {}
if shared() then tokens = redis.call('ZRANGE', holders, 0, -1) end
for _, token in ipairs(tokens) do tell('lost', token) end
redis.call('PEXPIRE', holders, 1000) -- a full Redis accepts the SET of a hand-over only after another write
value = false
serve()
return #tokens

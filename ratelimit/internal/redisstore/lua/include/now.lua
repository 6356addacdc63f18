-- now.lua begins every script that needs the time. All times in scripts are in microseconds.
--
-- Returns nothing.

-- Scripts often convert a string with "+ 0" or other arithmetic, which parses it once, whereas tonumber parses
-- it twice. "+ 0.0" makes a number a float on servers whose Lua has integers, where a product could overflow.
local time = redis.call('TIME')
local now = time[1] * 1e6 + time[2]

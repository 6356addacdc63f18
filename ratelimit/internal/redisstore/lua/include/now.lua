-- now.lua begins every script that needs the time. All times in scripts are in microseconds.
--
-- Returns nothing.
local time = redis.call('TIME')
local now = time[1] * 1e6 + time[2] -- Arithmetic parses a string once, where tonumber parses it twice.

-- now.lua begins every script that needs the time. All times in scripts are in microseconds.
--
-- Returns nothing.
local time = redis.call('TIME')
local now = tonumber(time[1]) * 1e6 + tonumber(time[2])

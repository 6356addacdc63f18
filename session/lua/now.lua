-- now.lua reads the clock of a server.
--
-- KEYS[1]...  a key that selects the server
--
-- Returns the time in microseconds.
local time = redis.call('TIME')
return tonumber(time[1]) * 1000000 + tonumber(time[2])

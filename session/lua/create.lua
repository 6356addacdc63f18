-- create.lua creates a session. No other script creates the key of a session.
--
-- KEYS[1]     the session
-- ARGV[1]     its idle timeout in milliseconds
-- ARGV[2]     its lifetime in milliseconds
-- ARGV[3]...  name and value of each field
--
-- Returns the time in microseconds, or 0 if the key exists.
if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end
local time = redis.call('TIME')
local created = tonumber(time[1]) * 1000000 + tonumber(time[2])
local now = math.floor(created / 1000)
redis.call('HSET', KEYS[1], '_c', string.format('%.0f %s %s %.0f', created, ARGV[1], ARGV[2], now), unpack(ARGV, 3))
redis.call('PEXPIRE', KEYS[1], string.format('%.0f', math.min(tonumber(ARGV[1]), tonumber(ARGV[2]))))
return created

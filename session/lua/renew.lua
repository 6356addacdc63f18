-- renew.lua extends a session by its idle timeout, within its lifetime. If the session still has the
-- expected version, it also changes fields that belong to the library.
--
-- KEYS[1]     the session
-- ARGV[1]     when it was created, in microseconds
-- ARGV[2]     its idle timeout in milliseconds
-- ARGV[3]     its lifetime in milliseconds
-- ARGV[4]     the expected version
-- ARGV[5]     the number of fields to delete
-- ARGV[6]...  their names, then name and value of each field to set
--
-- Returns the milliseconds that are left, or 0 if the session has ended.
local version = redis.call('HGET', KEYS[1], '_v')
if not version then return 0 end
local created, idle, lifetime = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
local time = redis.call('TIME')
local now = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000)
local left = math.min(idle, math.floor(created / 1000) + lifetime - now)
-- PEXPIREAT is the first write, because a full Redis refuses a script that begins with HSET.
redis.call('PEXPIREAT', KEYS[1], string.format('%.0f', now + left))
if left <= 0 or redis.call('EXISTS', KEYS[1]) == 0 then return 0 end -- its last millisecond may just have passed
redis.call('HSET', KEYS[1], '_c', string.format('%.0f %.0f %.0f %.0f', created, idle, lifetime, now))
if version == ARGV[4] then
  local set = 6 + tonumber(ARGV[5])
  if set > 6 then redis.call('HDEL', KEYS[1], unpack(ARGV, 6, set - 1)) end
  if set < #ARGV then redis.call('HSET', KEYS[1], unpack(ARGV, set)) end
end
return left

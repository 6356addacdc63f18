-- save.lua changes fields of a session that still has the expected version.
--
-- KEYS[1]     the session
-- ARGV[1]     the version that it must have
-- ARGV[2]     its new version
-- ARGV[3]     the number of fields to delete
-- ARGV[4]...  their names, then name and value of each field to set
--
-- Returns the version that the session has now, or 0 if it has ended, and its TTL in milliseconds. If
-- another request has written, the hash of the secret follows, which shows whether that was a Rotate.
local version = redis.call('HGET', KEYS[1], '_v')
if version == ARGV[1] then -- a retry finds the new version instead
  version = ARGV[2]
  local set = 4 + ARGV[3] -- the index of the first field to set; Lua converts the string
  -- HSET is the first write, so that a full Redis refuses the script.
  redis.call('HSET', KEYS[1], '_v', version, unpack(ARGV, set))
  if set > 4 then redis.call('HDEL', KEYS[1], unpack(ARGV, 4, set - 1)) end
elseif version then
  return {version, redis.call('PTTL', KEYS[1]), redis.call('HGET', KEYS[1], '_t') or ''}
end
return {version or 0, redis.call('PTTL', KEYS[1])}

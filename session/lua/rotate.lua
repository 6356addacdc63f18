-- rotate.lua replaces the secret of a session that still has the expected version, and changes fields
-- of it.
--
-- KEYS[1]     the session
-- ARGV[1]     the hash of its secret
-- ARGV[2]     the hashes of other secrets that it may have instead, because their Rotate got no reply
-- ARGV[3]     the hash of the new secret
-- ARGV[4]     how long the old secret remains valid, in milliseconds
-- ARGV[5]     the version that the session must have
-- ARGV[6]     its new version
-- ARGV[7]     the number of fields to delete
-- ARGV[8]...  their names, then name and value of each field to set
--
-- Returns the version that the session has now, 0 if the session has ended, or -1 if it has another
-- secret; and its TTL in milliseconds. If another request has written, the hash of the secret follows.
local left = redis.call('PTTL', KEYS[1])
local stored = redis.call('HMGET', KEYS[1], '_v', '_t')
if not stored[1] then return {0, left} end
if stored[2] == ARGV[3] then return {ARGV[6], left} end -- a retry of a call that succeeded
-- No hash contains '?', so a session without a secret matches nothing.
if stored[2] ~= ARGV[1] and not string.find(ARGV[2], stored[2] or '?', 1, true) then return {-1, left} end
if stored[1] ~= ARGV[5] then return {stored[1], left, stored[2]} end
local set = 8 + tonumber(ARGV[7])
-- HSET is the first write, so that a full Redis refuses the script.
redis.call('HSET', KEYS[1], '_t', ARGV[3], '_v', ARGV[6], unpack(ARGV, set))
redis.call('HDEL', KEYS[1], '_p', '_g', unpack(ARGV, 8, set - 1))
if ARGV[4] ~= '0' then
  local time = redis.call('TIME')
  local ends = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000) + tonumber(ARGV[4])
  redis.call('HSET', KEYS[1], '_p', ARGV[1], '_g', string.format('%.0f', ends))
end
return {ARGV[6], left}

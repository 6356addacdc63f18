-- stage.lua adds members to the converted copy of an EarliestFirst board. The copy has a TTL, so
-- that a killed run leaves nothing behind.
--
-- KEYS[1]  the copy of the board
-- KEYS[2]  the copy's hash of tie prefixes
-- ARGV[1]  the TTL in milliseconds
-- ARGV[2]...  the score, tie prefix or "", and name of each member
--
-- Returns 1.
for i = 2, #ARGV, 3 do
  local score, prefix, member = ARGV[i], ARGV[i + 1], ARGV[i + 2]
  redis.call('ZADD', KEYS[1], score, prefix .. member)
  if prefix ~= '' then redis.call('HSET', KEYS[2], member, prefix) end
end
redis.call('PEXPIRE', KEYS[1], ARGV[1])
redis.call('PEXPIRE', KEYS[2], ARGV[1])
return 1

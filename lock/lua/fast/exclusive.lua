-- exclusive.lua precedes the prelude in extend.lua. It extends the lease of an exclusive holder. Each
-- hand-over waits for this, and the prelude would take longer.
--
-- ARGV[2]  the holder's token
-- ARGV[3]  the time in milliseconds
--
-- Returns 1 if it has extended the lease. Otherwise the script continues.

if #KEYS == 1 and ARGV[3] ~= '0' and redis.call('GET', KEYS[1]) == ARGV[2] then
  return redis.call('PEXPIRE', KEYS[1], math.max(tonumber(ARGV[3]), redis.call('PTTL', KEYS[1])))
end

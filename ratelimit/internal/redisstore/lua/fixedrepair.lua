-- fixedrepair.lua sets the TTL of a counter after the reply to an INCRBY was lost. That INCRBY may still
-- be in flight, so the script creates a missing counter for it.
--
-- KEYS[1]  the counter of the window
-- ARGV[1]  the TTL, in milliseconds
--
-- Returns 1 if the counter exists, or else 0.
redis.pcall('SET', KEYS[1], '0', 'PX', ARGV[1], 'NX') -- A full Redis refuses SET, but accepts PEXPIRE.
return redis.call('PEXPIRE', KEYS[1], ARGV[1])

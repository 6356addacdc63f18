-- exists.lua is EXISTS, which a limiter's Redis user may not run.
--
-- KEYS[1]  the key
--
-- Returns 1 if the key exists, or else 0.
return redis.call('TYPE', KEYS[1]).ok == 'none' and 0 or 1

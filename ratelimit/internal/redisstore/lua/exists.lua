-- exists.lua replaces EXISTS, which the ACL of a limiter does not allow.
--
-- KEYS[1]  the key
--
-- Returns 1 if the key exists, or else 0.
return redis.call('TYPE', KEYS[1]).ok == 'none' and 0 or 1

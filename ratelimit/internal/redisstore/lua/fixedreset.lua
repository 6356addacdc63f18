-- fixedreset.lua deletes the counter of a window. The marker stays, so that a retry still
-- finds the reserved windows behind it.
--
-- KEYS[1]  the counter
-- KEYS[2]  the marker of fixedwindow.lua, or absent
--
-- Returns how many keys it deleted, and 1 if the marker exists or else 0.
redis.call('GET', KEYS[1]) -- This fails for a key of another type, which is not ours to delete.
return {redis.call('DEL', KEYS[1]), KEYS[2] and redis.call('GET', KEYS[2]) and 1 or 0}

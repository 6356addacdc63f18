-- deletedone.lua deletes the record of finished work. It runs without the prelude.
--
-- KEYS[1]  the lock
-- KEYS[2]  the outcome
--
-- Returns how many keys it has deleted.

if redis.call('GET', KEYS[1]) ~= 'done' then return 0 end
return redis.call('DEL', KEYS[1], KEYS[2])

-- result.lua reads the outcome of finished work. It runs without the prelude.
--
-- KEYS[1]  the lock
-- KEYS[2]  the outcome
--
-- Returns "done" and the outcome, or two empty strings if the work is not done.

if redis.call('GET', KEYS[1]) ~= 'done' then return {'', ''} end
return {'done', redis.call('GET', KEYS[2]) or ''}

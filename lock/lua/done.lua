-- done.lua remembers that the work under the lock is done, and makes all waiters poll. It also does so if
-- the lease has expired and no other process holds the lock. The first outcome is never replaced.
--
-- KEYS[5]  the outcome of the work
-- ARGV[2]  the holder's token
-- ARGV[3]  how long to remember it, in milliseconds
-- ARGV[4]  the outcome, or "" if there is none
--
-- Returns "stored", "held" if another holder has the lock, or "done" and the earlier outcome.

--#include include/prelude.lua

local result, token, keep, outcome = KEYS[5], ARGV[2], ARGV[3], ARGV[4]
if value == 'done' then return {'done', redis.call('GET', result) or ''} end
if value and value ~= token then return {'held', ''} end
for _, waiter in ipairs(redis.call('HKEYS', waiters)) do tell('poll', waiter) end
redis.call('DEL', queue, waiters, result) -- first, because a full Redis accepts SET only after another write
redis.call('SET', lock, 'done', 'PX', keep)
if outcome ~= '' then redis.call('SET', result, outcome, 'PX', keep) end
return {'stored', ''}

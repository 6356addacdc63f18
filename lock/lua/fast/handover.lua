-- handover.lua precedes the prelude in release.lua. It releases a mutex that has no waiters, or hands it
-- to a first waiter that wants the mutex, as serve would. These are the common cases, and the prelude
-- would take longer. Arguments stay strings, because Redis is slow to format a number.
--
-- ARGV[2]  the holder's token
--
-- Returns 1 if it has released the lock. Otherwise it has changed nothing, and the script continues.

if #ARGV == 2 and redis.call('GET', KEYS[1]) == ARGV[2] then
  local lock, queue, waiters, holder = KEYS[1], KEYS[2], KEYS[3], ARGV[2]
  if redis.call('EXISTS', queue) == 0 then return redis.call('DEL', lock) end

  local token = redis.pcall('ZRANGE', queue, '0', '0')[1]
  local request = token and token ~= holder and redis.call('HGET', waiters, token)
  local ms, alive_until, poll_number = string.match(request or '', '^mutex %d+ (%d+) (%d+) (%d+)$')
  local time = ms and redis.call('TIME')
  if time and tonumber(alive_until) > tonumber(time[1]) * 1000 + tonumber(time[2]) / 1000 then
    redis.call('ZREM', queue, token, holder) -- a late poll may have queued the holder again
    redis.call('HDEL', waiters, token, holder)
    redis.call('SET', lock, token, 'PX', ms) -- last, because a full Redis accepts SET only after another write
    local locker_id_len = 18
    redis.pcall('PUBLISH', ARGV[1] .. string.sub(token, 1, locker_id_len), poll_number .. ' ' .. token .. ' ' .. lock)
    return 1
  end
end

-- fixedwindow.lua counts n events in a window, unless that would exceed the limit.
--
-- KEYS[1]  the counter of the window
-- KEYS[2]  a marker that waiters have gone on to the next window; absent if that is too far away
-- ARGV[1]  n
-- ARGV[2]  the limit
-- ARGV[3]  the counter's TTL in milliseconds: the rest of the window, plus SLACK
-- ARGV[4]  "peek" to change nothing, "wait" if the caller goes on to the next window, or absent
--
-- Returns the count if the events fit. Otherwise the count, and 1 if the marker exists or else 0.

-- fixedcounter.go has these constants too, and explains why a busy counter lives longer.
local SLACK, LATE_MARGIN, BUSY_EVENTS = 1000, 10000, 16

-- See now.lua for why "+ 0" replaces tonumber.
local n, ttl, mode, value = ARGV[1] + 0, ARGV[3], ARGV[4], redis.call('GET', KEYS[1])
if not value then
  if mode == 'peek' then return 0 end
  redis.call('SET', KEYS[1], ARGV[1], 'PX', ttl)
  return n
end
if value ~= '0' and (#value > 16 or not string.match(value, '^[1-9]%d*$')) then
  return redis.error_reply('WRONGTYPE the value is not a count')
end
local used = value + 0
if used + n <= ARGV[2] + 0 then
  if mode == 'peek' then return used end
  used = redis.call('INCRBY', KEYS[1], ARGV[1]) -- A full Redis refuses only a script's first write.
  if used >= BUSY_EVENTS and ttl - SLACK <= LATE_MARGIN then -- The counter is busy, and its window is near the end.
    redis.call('PEXPIRE', KEYS[1], ttl + LATE_MARGIN)
  else
    redis.call('PEXPIRE', KEYS[1], ttl, 'NX')
  end
  return used
end
if KEYS[2] and mode == 'wait' then redis.call('SET', KEYS[2], '1', 'PX', ttl) end
if mode ~= 'peek' then redis.pcall('PEXPIRE', KEYS[1], ttl, 'NX') end
return {used, KEYS[2] and redis.call('GET', KEYS[2]) and 1 or 0}

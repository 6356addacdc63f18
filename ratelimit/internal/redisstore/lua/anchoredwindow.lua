-- anchoredwindow.lua counts n events in a window that begins with the first event of a key, unless that
-- would exceed the limit. It takes no reservations. anchoredwindow.go shows the state.
--
-- KEYS[1]  the window
-- KEYS[2]  its sibling, as in locate.lua
-- ARGV[1]  the tag of the limit
-- ARGV[2]  the limit
-- ARGV[3]  the length of a window
-- ARGV[4]  n, or the change of a cost
-- ARGV[5]  "peek" to change nothing; for a change of a cost, the start of its window; or absent
--
-- Returns the events in the window, how long it still lasts, and its start if n events were counted.

--#include include/now.lua
--#include include/locate.lua

local tag, length, n, mode = ARGV[1], tonumber(ARGV[3]), tonumber(ARGV[4]), ARGV[5]

local start, used
local key, refusal = locate(function(key)
  local state = redis.pcall('GET', key)
  if not state then return 'nobody' end
  if failed(state) then return state end
  start, used = string.match(state, '^(%d+) (%d+) 0 00' .. tag .. '$')
  return start and 'self' or 'other'
end)
if not key then return refusal end
start, used = tonumber(start or 0), math.min(tonumber(used or 0), 2 ^ 53 - 1)

local STATE = '%.0f %.0f 0 00%s'
local left = start + length - now

if mode and mode ~= 'peek' then
  if left > 0 and start == tonumber(mode) then
    redis.call('SET', key, string.format(STATE, start, math.max(math.min(used + n, 2 ^ 53 - 1), 0), tag), 'KEEPTTL')
  end
  return {0, 0}
end

-- A window whose events have all been refunded has not begun. One that lies ahead, because the clock
-- was set back, keeps its events and begins now.
if left <= 0 then used = 0 end
local begins = used == 0 or left > length
if begins then start, left = now, length end
if mode then return {used, left} end

local fits = used + n <= tonumber(ARGV[2])
if fits and not begins then
  redis.call('SET', key, string.format(STATE, start, used + n, tag), 'KEEPTTL')
  return {used + n, left, start}
end
local ttl = string.format('%.0f', math.ceil(left / 1000))
if fits then
  redis.call('SET', key, string.format(STATE, start, used + n, tag), 'PX', ttl)
  return {used + n, left, start}
end

-- A denial stands even if Redis cannot write these repairs.
if begins then
  redis.pcall('SET', key, string.format(STATE, start, used, tag), 'PX', ttl)
else
  redis.pcall('PEXPIRE', key, ttl, 'NX')
end
return {used, left}

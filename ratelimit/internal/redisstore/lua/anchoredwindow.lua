-- anchoredwindow.lua counts n events in a window that begins with the first event of a key, unless that
-- would exceed the limit. It takes no reservations. anchoredwindow.go shows the state.
--
-- KEYS[1]  the window; locate.lua may choose its sibling instead
-- ARGV[1]  the tag of the limit
-- ARGV[2]  the limit
-- ARGV[3]  the length of a window
-- ARGV[4]  n, or the change of a cost
-- ARGV[5]  "peek" to change nothing; for a change of a cost, the start of its window; or absent
--
-- Returns the events in the window, how long it still lasts, and its start if n events were counted.

--#include include/now.lua

-- Conversions cost Redis more here than commands do. So "+ 0" replaces tonumber, which parses twice, and
-- the start is kept as text.
local key, tag, length, n, mode = KEYS[1], ARGV[1], ARGV[3] + 0, ARGV[4] + 0, ARGV[5]
local began, used

local function read(from)
  local value = redis.pcall('GET', from)
  if type(value) ~= 'string' then return value or 'nobody' end
  local owner
  began, used, owner = string.match(value, '^(%d+) (%d+) 0 00(%d+)$')
  if owner == tag then return 'self' end
  began, used = nil, nil
  return 'other'
end

local mainOwner = read(key)
if mainOwner ~= 'self' then
--#include include/locate.lua
  local refusal
  key, refusal = locate(function(from) return from == KEYS[1] and mainOwner or read(from) end)
  if not key then return refusal end
end

local MOST = 2 ^ 53 - 1
local start = began and began + 0 or 0
local left = start + length - now
used = used and used + 0 or 0
if used > MOST then used = MOST end

-- %d is much faster than %.0f, but may have only 32 bits.
local function state(events) return string.format(events < 2 ^ 31 and '%s %d 0 00%s' or '%s %.0f 0 00%s', began, events, tag) end

if mode and mode ~= 'peek' then
  if left > 0 and start == mode + 0 then redis.call('SET', key, state(math.max(math.min(used + n, MOST), 0)), 'KEEPTTL') end
  return {0, 0}
end

-- A window whose events have all been refunded has not begun. One that lies ahead, because the clock
-- was set back, keeps its events and begins now.
if left <= 0 then used = 0 end
local begins = used == 0 or left > length
if begins then start, began, left = now, string.format('%.0f', now), length end
if mode then return {used, left} end

local fits = used + n <= ARGV[2] + 0
if fits and not begins then
  redis.call('SET', key, state(used + n), 'KEEPTTL')
  return {used + n, left, start}
end
local ttl = math.ceil(left / 1000)
ttl = string.format(ttl < 2 ^ 31 and '%d' or '%.0f', ttl)
if fits then
  redis.call('SET', key, state(used + n), 'PX', ttl)
  return {used + n, left, start}
end

-- A denial stands even if Redis cannot write these repairs.
if begins then
  redis.pcall('SET', key, state(used), 'PX', ttl)
else
  redis.pcall('PEXPIRE', key, ttl, 'NX')
end
return {used, left}

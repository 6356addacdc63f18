-- anchoredwindow.lua counts n events in a window that begins with the first event of a key, unless that
-- would exceed the limit. It takes no reservations. anchoredwindow.go shows the state.
--
-- KEYS[1]  the window; locate.lua may choose its sibling instead
-- ARGV[1]  the tag of the limit
-- ARGV[2]  the limit
-- ARGV[3]  the length of a window
-- ARGV[4]  n, or the change of a cost; absent if one event is to be counted
-- ARGV[5]  "peek" to change nothing; for a change of a cost, the start of its window; or absent
--
-- Returns the events in the window, the time until it ends, and its start if n events were counted.

--#include include/now.lua

-- Conversions and closures cost Redis more here than commands do. So "+ 0" replaces tonumber, which parses
-- twice, the start is kept as text, and the usual request defines no function.
local ARGV = ARGV -- A local is faster than a global.
local key, tag, length, n, mode = KEYS[1], ARGV[1], ARGV[3] + 0, (ARGV[4] or 1) + 0, ARGV[5]
local STATE, MAX_COUNT = '^(%d+) (%d+) 0 00(%d+)$', 2 ^ 53 - 1

local value = redis.pcall('GET', key)
local began, used, owner = string.match(type(value) == 'string' and value or '', STATE)
if owner ~= tag then -- The key is new, or belongs to another limit.
--#include include/locate.lua
  local refusal
  key, refusal = locate(function(from)
    if from ~= KEYS[1] then value = redis.pcall('GET', from) end
    began, used, owner = string.match(type(value) == 'string' and value or '', STATE)
    if type(value) ~= 'string' then return value or 'nobody' end
    return owner == tag and 'self' or 'other'
  end)
  if not key then return refusal end
  if owner ~= tag then began, used = '0', 0 end
end

local start = began + 0
local left = start + length - now
used = used + 0
if used > MAX_COUNT then used = MAX_COUNT end

-- %d is much faster than %.0f, but may have only 32 bits.
local form = used + n < 2 ^ 31 and used < 2 ^ 31 and '%s %d 0 00%s' or '%s %.0f 0 00%s'

if mode and mode ~= 'peek' then -- A correction, which applies only to the window of its events.
  used = math.max(math.min(used + n, MAX_COUNT), 0)
  if left > 0 and start == mode + 0 then redis.call('SET', key, string.format(form, began, used, tag), 'KEEPTTL') end
  return {0, 0}
end

-- A window whose events have all been refunded has not begun. A window in the future, because the clock
-- was set back, keeps its events and begins now.
if left <= 0 then used = 0 end
local begins = used == 0 or left > length
if begins then start, began, left = now, string.format('%.0f', now), length end
if mode then return {used, left} end

local fits = used + n <= ARGV[2] + 0
if fits and not begins then
  redis.call('SET', key, string.format(form, began, used + n, tag), 'KEEPTTL')
  return {used + n, left, start}
end
local ttl = math.ceil(left / 1000)
ttl = string.format(ttl < 2 ^ 31 and '%d' or '%.0f', ttl)
if fits then
  redis.call('SET', key, string.format(form, began, used + n, tag), 'PX', ttl)
  return {used + n, left, start}
end

-- A denial stands even if Redis cannot write these repairs.
if begins then
  redis.pcall('SET', key, string.format(form, began, used, tag), 'PX', ttl)
else
  redis.pcall('PEXPIRE', key, ttl, 'NX')
end
return {used, left}

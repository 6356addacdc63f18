-- formulas.lua has the arithmetic that rulesfast.lua shares with bucket.lua and counter.lua.
--
-- Returns nothing.

-- parseRate returns the rate in the tag of a bucket, or nil.
local function parseRate(tag)
  local digits, zeros, events, burst, extra = string.match(tag, '^0([1-7][0-7]*)([0-8])9([1-7][0-7]*)9([0-7]*)9([0-7]*)9$')
  if not digits then return nil end
  local period = tonumber(digits, 8) * 10 ^ tonumber(zeros)
  events = tonumber(events, 8)
  local size = burst == '' and events or tonumber(burst, 8)
  local perMicro = extra == '' and 1 or 1 + tonumber(extra, 8)
  local cost = math.ceil(period / (events / perMicro)) + 0.0
  return {tag = tag, period = period, events = events, size = size, perMicro = perMicro, cost = cost, empty = size * cost}
end

-- slidingWait returns how long n events have to wait in a window that ends after left. meter.Counter has
-- the same formula.
local function slidingWait(limit, length, left, used, last, n)
  local room = limit - used - n
  if room < 0 then return math.max(math.floor(left + length - length * (limit - n + 1) / used) + 1, left) end
  if room < last and math.floor(last * math.min(left, length) / length) > room then
    return math.floor(left - length * (room + 1) / last) + 1
  end
  return 0
end

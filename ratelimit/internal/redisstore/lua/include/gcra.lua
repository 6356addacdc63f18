-- gcra.lua writes the state of a token bucket for every script, and reads it for the fast paths.
--
-- The bucket uses GCRA: it stores one timestamp, the time at which it will be full. Missing tokens are
-- a debt, in units of 1 / perMicro microsecond, so that a token costs a whole number of them. Under
-- "3/s burst 8", perMicro is 3 and a token costs 1000000. Four tokens from a full bucket leave this:
--
--   1798203225333333 016939109291 1798203224000000
--
--   1798203225333333  when the bucket will be full, in whole microseconds
--   01693910929       the tag of the limit, which limitfmt.BucketTag explains
--   1                 the units beyond that microsecond; absent if there are none
--   1798203224000000  when tokens were last taken; only if the debt exceeds the bucket or one period
--
-- In a hash of rules the state begins with the prefix 'b'. An untagged state has only the units in its
-- second number, and omits that too if it is 0.
--
-- Returns nothing.

--#include include/now.lua

-- usualDebt returns the debt of a state with the given tag, and when the bucket will be full. It returns
-- nothing for any other state, or if the clock was set back since tokens were taken.
local function usualDebt(state, prefix, tag, perMicro)
  local full, rest, taken = string.match(state, '^' .. prefix .. '(%d+) ' .. tag .. '(%d*) ?(%d*)$')
  if not full or (taken ~= '' and tonumber(taken) > now) then return end
  full = full + 0 -- See now.lua for why this is not tonumber.
  if full < now then return 0, full end
  return (full - now) * perMicro + (rest == '' and 0 or rest + 0), full
end

-- formatBucket returns the state for a debt, and when it expires. That is at the next multiple of ten
-- seconds, so that most writes can keep the TTL. The period may be nil if the debt cannot exceed it.
local function formatBucket(prefix, tag, debt, perMicro, period, taken)
  local rest = debt % perMicro
  local full = now + (debt - rest) / perMicro
  local low = full % 1e7
  local high = (full - low) / 1e7 -- %d is much faster than %.0f, but may have only 32 bits.
  local state = string.format(rest > 0 and '%s%d%07d %s%d' or '%s%d%07d %s', prefix, high, low, tag, rest)
  if taken or (period and full - now > period) then state = string.format('%s %.0f', state, taken or now) end
  return state, full - low + 1e7
end

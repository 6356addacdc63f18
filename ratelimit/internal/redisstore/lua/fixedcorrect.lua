-- fixedcorrect.lua changes the number of events in a window, unless its counter has expired.
--
-- KEYS[1]  the counter of the window
-- ARGV[1]  the change; the count stays between 0 and 2^53 - 1
--
-- Returns the new count.
local used = tonumber(redis.call('GET', KEYS[1]) or '')
if not used then return 0 end
-- For a count of 0, "0 - used" is 0, whereas "-used" would be -0, which Redis rejects.
return redis.call('INCRBY', KEYS[1], string.format('%.0f', math.max(math.min(tonumber(ARGV[1]), 2 ^ 53 - 1 - used), 0 - used)))

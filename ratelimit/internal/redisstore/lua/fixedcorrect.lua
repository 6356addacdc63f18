-- fixedcorrect.lua changes the number of events in a window that has not ended.
--
-- KEYS[1]  the counter of the window
-- ARGV[1]  by how much; the count stays between 0 and 2^53 - 1
--
-- Returns the new count.
local used = tonumber(redis.call('GET', KEYS[1]) or '')
if not used then return 0 end
return redis.call('INCRBY', KEYS[1], string.format('%.0f', math.max(math.min(tonumber(ARGV[1]), 2 ^ 53 - 1 - used), 0 - used)))

-- slidingcounter.lua handles the requests to a sliding counter that counterfast.lua does not.
--
-- ARGV[1]     the tag of the limit
-- ARGV[2]     the limit
-- ARGV[3]     the length of a window
-- ARGV[4]...  the request, as in apply.lua
--
-- Returns the reply of apply.lua.

--#include fast/counterfast.lua
--#include include/formulas.lua
--#include include/single.lua
--#include include/counter.lua

return applySingle({kind = sliding, tag = ARGV[1], limit = tonumber(ARGV[2]), length = tonumber(ARGV[3]) + 0.0}, 4)

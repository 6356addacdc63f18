-- tokenbucket.lua handles the requests to a token bucket that bucketfast.lua does not.
--
-- ARGV[1]     what the tokens cost, in units
-- ARGV[4]     the tag of the limit
-- ARGV[6]...  the request, as in apply.lua; absent for the usual one
--
-- Returns the reply of apply.lua.

--#include fast/bucketfast.lua
--#include include/formulas.lua
--#include include/single.lua
--#include include/bucket.lua

local limit = parseRate(ARGV[4])
return applySingle({kind = bucket, limit = limit, prefix = ''}, 6, tonumber(ARGV[1]) / limit.cost)

-- acquire.lua acquires the lock if that is possible without overtaking a waiter.
--
-- ARGV[2]  the token of the new holder
-- ARGV[3]  its kind: "reader", "permit" or another word for an exclusive holder
-- ARGV[4]  the number of permits
-- ARGV[5]  the TTL in milliseconds
--
-- Returns 1 if the token holds the lock, 0 if it does not, and -1 if the work under the lock is done.

--#include include/prelude.lua

if value == 'done' then return -1 end
local token, kind, permits, ms = ARGV[2], ARGV[3], tonumber(ARGV[4]), tonumber(ARGV[5])
if extend(token, ms) then return 1 end -- an earlier run succeeded, and its reply was lost
if redis.call('EXISTS', queue) == 1 then
  serve()
  if redis.pcall('EXISTS', queue) == 1 then return 0 end
end
if not admits(kind, permits) then return 0 end
give(token, kind, ms)
return 1

-- releasebytoken.lua releases a mutex for a caller that has only its token, and tells the holder's process.
--
-- ARGV[2]...  the token, and those that a failed adoption may have put in its place
--
-- Returns 1, or 0 if none of them holds the mutex.

--#include include/prelude.lua

if shared() then return 0 end
for i = 2, #ARGV do
  local token = ARGV[i]
  if drop(token) then
    redis.pcall('ZREM', queue, token) -- a late poll may have queued the holder again
    redis.pcall('HDEL', waiters, token)
    tell('lost', token, ' by token')
    serve()
    return 1
  end
end
return 0

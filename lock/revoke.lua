-- revoke.lua releases a mutex for a caller that has only its token, and tells the holder's process.
--
-- ARGV[2]  the token
--
-- Returns 1, or 0 if the token does not hold the mutex.

local token = ARGV[2]
if shared() or not drop(token) then return 0 end
redis.pcall('ZREM', queue, token) -- after a late request, a holder can stand there, too
redis.pcall('HDEL', waiters, token)
tell('lost', token)
serve()
return 1

-- end.lua ends a session.
--
-- KEYS[1]  the session
-- ARGV[1]  a field, such as that of the user or the secret, or '' to end the session in any case
-- ARGV[2]  the value that this field must hold
--
-- Returns 1, 0 if the session does not exist, or -1 if the field holds something else.
local stored = redis.call('HMGET', KEYS[1], '_v', ARGV[1])
if not stored[1] then return 0 end
if ARGV[1] ~= '' and stored[2] ~= ARGV[2] then return -1 end
return redis.call('DEL', KEYS[1])

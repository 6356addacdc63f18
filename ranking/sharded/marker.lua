-- marker.lua compares and sets the marker of a sharded board.
--
-- KEYS[1]  the marker
-- ARGV[1]  the value that it must have; empty if it must not exist
-- ARGV[2]  the new value; empty to delete it
-- ARGV[3]  TTL in ms; 0 for none
--
-- Returns {the value that it has now}.

local marker, expected, new, ttl = KEYS[1], ARGV[1], ARGV[2], ARGV[3]
local value = redis.call('GET', marker) or ''
if value ~= expected or value == new then return {value} end
if new == '' then
  redis.call('UNLINK', marker)
elseif ttl == '0' then
  redis.call('SET', marker, new)
else
  redis.call('SET', marker, new, 'PX', ttl)
end
return {new}

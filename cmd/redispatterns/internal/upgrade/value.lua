-- value.lua reads a string or a small hash. Before that, it can create the key if it is missing, or
-- delete the key if it has the given content. A string counts as a hash with one field, named "".
--
-- KEYS[1]  the key
-- KEYS[2]  for delete: a key that is deleted with it
-- ARGV[1]  read, create or delete
-- ARGV[2]  the type: string or hash
-- ARGV[3]  when the key expires, in Unix milliseconds; negative for never
-- ARGV[4]...  the name and value of each field
--
-- Returns the type, the expiry, and the name and value of each field. Other types have no fields,
-- nor have keys that are too large to be a limiter's.
local key, verb, kind, expires = KEYS[1], ARGV[1], ARGV[2], ARGV[3]
local given = {}
for i = 4, #ARGV, 2 do given[ARGV[i]] = ARGV[i + 1] end

local function read()
  local found = redis.call('TYPE', key).ok
  if found == 'string' and redis.call('STRLEN', key) <= 1000 then return found, {'', redis.call('GET', key)} end
  if found == 'hash' and redis.call('HLEN', key) <= 1000 then return found, redis.call('HGETALL', key) end
  return found, {}
end

local function has_given_content()
  local found, fields = read()
  for i = 1, #fields, 2 do
    if given[fields[i]] ~= fields[i + 1] then return false end
  end
  return found == kind and #fields == #ARGV - 3
end

if verb == 'create' and redis.call('EXISTS', key) == 0 then
  for name, value in pairs(given) do
    if kind == 'string' then redis.call('SET', key, value) else redis.call('HSET', key, name, value) end
  end
  if tonumber(expires) >= 0 then redis.call('PEXPIREAT', key, expires) end
elseif verb == 'delete' and has_given_content() then
  redis.call('UNLINK', key, KEYS[2])
end

local found, fields = read()
local reply = {found, string.format('%.0f', redis.call('PEXPIRETIME', key))}
for i = 1, #fields do reply[i + 2] = fields[i] end
return reply

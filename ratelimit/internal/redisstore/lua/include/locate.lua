-- locate.lua finds the key that holds the state of a limit. The main key belongs to the period and
-- algorithm that wrote it first. Any other uses a sibling key, and stays there until that expires:
-- a limit claims a free main key only if it has no sibling, or it would lose its counts.
--
-- KEYS[1]  the main key
-- KEYS[2]  the sibling of this limit; absent if Redis refuses a call with both keys
--
-- Returns nothing.
local function failed(reply) return type(reply) == 'table' and reply.err end

-- foreign returns an error reply if no limiter has written the key. Hashes are not checked, because
-- listing their fields would need more permissions.
local function foreign(key)
  local kind = redis.call('TYPE', key).ok
  if kind == 'none' or kind == 'hash' then return nil end
  if kind == 'string' and string.match(redis.call('GET', key), '^%d[%d ]*$') then return nil end
  if kind == 'zset' and string.match(redis.call('ZRANGE', key, 0, 0)[1], '^%d+$') then return nil end
  return redis.error_reply('WRONGTYPE the value is a ' .. kind .. ' that no limiter has written')
end

-- locate returns the key, or nil and an error reply. read(key) loads a key, and returns its owner:
-- 'self', 'other', 'nobody' for a missing or untagged value, or the error of redis.pcall.
local function locate(read)
  local owner = read(KEYS[1])
  if owner == 'self' then return KEYS[1] end
  if owner == 'nobody' then
    if not KEYS[2] or redis.call('TYPE', KEYS[2]).ok == 'none' then return KEYS[1] end
  else
    if failed(owner) and not string.find(owner.err, 'WRONGTYPE') then return nil, owner end
    local refusal = foreign(KEYS[1])
    if refusal then return nil, refusal end
  end
  owner = KEYS[2] and read(KEYS[2])
  if owner == 'self' or owner == 'nobody' then return KEYS[2] end
  return nil, redis.error_reply('WRONGTYPE the key is taken by another limit')
end

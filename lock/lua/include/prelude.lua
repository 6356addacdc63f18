-- prelude.lua precedes the other scripts. It knows who holds a lock, and hands it to the next waiters.
--
-- KEYS[1]  the lock: its holder's token, or "readers", "permits" or "done"
-- KEYS[2]  the queue: the tokens of all waiters, in order of arrival
-- KEYS[3]  what each waiter asked for when it last polled
-- KEYS[4]  the tokens of the readers or permits, by the time at which they expire
-- ARGV[1]  the prefix of all channels; a Locker's ID completes the name of its own
--
-- While a cluster moves the slot, a script fails if it touches a key that it has just deleted. So the set of
-- holders is never emptied before a waiter may enter it, and a queue that may be empty is read with pcall.

local lock, queue, waiters, holders = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local value = redis.call('GET', lock) -- false if the lock is free; the functions below keep it up to date

local time = redis.call('TIME')
local micros = tonumber(time[1]) * 1000000 + tonumber(time[2])
local now = math.floor(micros / 1000)

local function shared()
  return value == 'readers' or value == 'permits'
end

local was_shared = shared()
local locker_id_len = 18 -- a token begins with the ID of the Locker that made it
local published -- the reply to the latest PUBLISH: a number, or an error

-- tell sends a message to the process that made the token. See handleMessage in wakeups.go.
local function tell(word, token, suffix)
  local channel = ARGV[1] .. string.sub(token, 1, locker_id_len)
  published = redis.pcall('PUBLISH', channel, word .. ' ' .. token .. ' ' .. lock .. (suffix or ''))
end

-- admits reports whether the lock has room for another holder of this kind. If the set of holders was evicted, their
-- number is unknown. Then the lock must expire first.
local function admits(kind, permits)
  if not value then return true end
  if value ~= kind .. 's' then return false end
  local held = redis.call('ZCOUNT', holders, '(' .. now, '+inf')
  return held > 0 and (kind == 'reader' or held < permits)
end

-- holds reports whether token holds the lock. To extend an exclusive lease, KEYS[1] is enough.
local function holds(token)
  if shared() then return holders and tonumber(redis.call('ZSCORE', holders, token) or 0) > now end
  return value == token and value ~= 'done'
end

-- prolong makes the lock, and with it the set of holders, last for at least ms milliseconds. It uses
-- PEXPIRE, because a server without free memory refuses SET, and always writes, because WAIT needs a write.
local function prolong(ms)
  ms = math.max(ms, redis.call('PTTL', lock))
  redis.call('PEXPIRE', lock, ms)
  if shared() then redis.call('PEXPIRE', holders, ms) end
end

-- extend makes a holder's lease last for at least ms milliseconds. It returns false if token does not hold
-- the lock.
local function extend(token, ms)
  if not holds(token) then return false end
  prolong(ms)
  if shared() then redis.call('ZADD', holders, 'GT', now + 1 + ms, token) end
  return true
end

-- give makes token a holder for ms milliseconds.
local function give(token, kind, ms)
  if kind ~= 'reader' and kind ~= 'permit' then
    value = token
    redis.call('SET', lock, token, 'PX', ms)
    if was_shared then redis.call('DEL', holders) end
    return
  end
  if not value then
    value = kind .. 's'
    redis.call('SET', lock, value, 'PX', ms)
    if redis.call('EXISTS', holders) == 1 then -- remove former holders without ever emptying the set
      redis.call('ZADD', holders, 0, token)
      redis.call('ZREMRANGEBYSCORE', holders, '(0', '+inf')
    end
  end
  redis.call('ZADD', holders, now + 1 + ms, token)
  prolong(ms)
end

-- drop ends the hold of token. It returns false if token does not hold the lock.
local function drop(token)
  if not holds(token) then return false end
  if shared() then
    -- The lock must last until the last of the other holders expires, which is one of the last two in the set.
    local _, earlier_expiry, last_holder, last_expiry = unpack(redis.call('ZRANGE', holders, '-2', '-1', 'WITHSCORES'))
    local others_expire = last_holder == token and earlier_expiry or last_expiry -- nil if token is the only holder
    if others_expire and tonumber(others_expire) > now then
      redis.call('ZREM', holders, token)
      redis.call('ZREMRANGEBYSCORE', holders, '-inf', now)
      redis.call('PEXPIREAT', lock, others_expire)
      return true
    end
  end
  value = false -- serve deletes the lock and its holders, or gives it to a waiter
  return true
end

-- serve hands the lock to the first waiters for as long as it has room, and drops dead ones. Every script that
-- may have made room calls it last. Each new holder gets its first lease and a message, except for the tokens
-- in the set in_reply, which the script's reply announces. If serve stops at a waiter that does not fit, it
-- returns the milliseconds until that waiter counts as dead.
local function serve(in_reply)
  while true do
    local token = redis.pcall('ZRANGE', queue, '0', '0')[1]
    if not token then break end
    local kind, permits, ms, alive_until, poll_number =
      string.match(redis.call('HGET', waiters, token) or '', '^(%a+) (%d+) (%d+) (%d+) (%d+)$')
    local is_alive = kind and tonumber(alive_until) > now
    if is_alive and not admits(kind, tonumber(permits)) then return tonumber(alive_until) - now end
    if is_alive then
      give(token, kind, tonumber(ms))
      if not (in_reply and in_reply[token]) then tell(poll_number, token) end
    end
    redis.call('ZREM', queue, token)
    redis.call('HDEL', waiters, token)
    if is_alive and not shared() then return end -- an exclusive holder admits nobody else
  end
  if not value then redis.call('DEL', lock, holders) end
end

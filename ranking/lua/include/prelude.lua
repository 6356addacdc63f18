-- prelude.lua precedes the other scripts of this folder: how members are stored and ranked.
--
-- A board is a sorted set. Scripts take four keys for it, whatever the caller's options are, because
-- its companions show how it was written:
--   the board
--   scores   for ties dense: a sorted set that has each score once
--   numbers  for ties earliest: a hash from member to number. If others already have the score of a
--            member, it is stored as a number and its name, and so sorts behind them. A number has
--            ten bytes and begins with the mark of the order. change.lua shows one.
--   the draft of scores (see draft.lua) in a script that writes, or else the version (see stage.lua)
-- The key of the board may stand in for a companion that does not exist.
--
-- Scores stay text wherever possible. They are converted by adding 0.0, because tonumber gives
-- integers that overflow in Lua 5.4, and reads no exponents in miniredis.
--
-- ARGV[1]  desc or asc
-- ARGV[2]  the rule for ties: name, equal, dense or earliest

local call, desc, ties = redis.call, ARGV[1] == 'desc', ARGV[2]
local own_mark = ties == 'earliest' and (desc and '\0' or '\255')
local batch = 1000 -- members that one script may walk

-- Returns the board whose keys begin at k.
local function board_at(k)
  local key, scores, numbers, fourth = KEYS[k], KEYS[k + 1], KEYS[k + 2], KEYS[k + 3]
  local left = call('EXISTS', scores, numbers, fourth)
  local has_scores = left > 0 and scores ~= key and call('EXISTS', scores) == 1
  if has_scores then left = left - 1 end
  local has_numbers = left > 0 and numbers ~= key and call('EXISTS', numbers) == 1
  if has_numbers then left = left - 1 end
  return {
    key = key, scores = scores, numbers = numbers, has_scores = has_scores, has_numbers = has_numbers,
    fourth = left > 0 and fourth ~= key and call('EXISTS', fourth) == 1 and fourth,
  }
end

-- Returns the mark of a stored name that has a number, or false.
local function mark_of(b, name)
  local mark = b.has_numbers and #name > 10 and string.sub(name, 1, 1)
  if mark ~= '\0' and mark ~= '\255' then return false end
  return call('HGET', b.numbers, string.sub(name, 11)) == string.sub(name, 1, 10) and mark
end

-- Returns the name under which a member is stored, and its score or false.
local function lookup(b, member)
  if b.has_numbers then
    local number = call('HGET', b.numbers, member)
    local score = number and call('ZSCORE', b.key, number .. member)
    if score then return number .. member, score end
    if mark_of(b, member) then return member, false end -- the stored name of another member
  end
  return member, call('ZSCORE', b.key, member)
end

-- Returns the error for a mark that is not the caller's, or nothing.
local function mismatch(mark)
  if mark and mark ~= own_mark then return redis.error_reply(mark == '\0' and 'MISMATCH desc' or 'MISMATCH asc') end
end

-- Returns the error for a score whose members were numbered under other options, or nothing. Each
-- mark sorts to one end of a tie.
local function tie_mismatch(b, score)
  if not b.has_numbers then return end
  local lowest = own_mark ~= '\0' and call('ZRANGEBYSCORE', b.key, score, score, 'LIMIT', 0, 1)[1]
  local highest = own_mark ~= '\255' and call('ZREVRANGEBYSCORE', b.key, score, score, 'LIMIT', 0, 1)[1]
  return mismatch(lowest and mark_of(b, lowest)) or mismatch(highest and mark_of(b, highest))
end

-- Returns how many members of a sorted set have a better score.
local function better(key, score)
  return call('ZCOUNT', key, desc and '(' .. score or '-inf', desc and '+inf' or '(' .. score)
end

-- Returns the rank of a stored name with the given score. Ties dense need a complete companion.
local function rank(b, name, score)
  if ties == 'dense' then return better(b.scores, score) + 1 end
  if ties == 'equal' then return better(b.key, score) + 1 end
  return call(desc and 'ZREVRANK' or 'ZRANK', b.key, name) + 1
end

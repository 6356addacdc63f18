-- prelude.lua precedes the other scripts of this folder: how members are stored and ranked.
--
-- A board is a sorted set. Scripts take four keys for it, whatever the caller's options are, because
-- its companions show how it was written:
--   the board
--   the score index   for ties dense: a sorted set that has each score once
--   the tie prefixes  for ties earliest: a hash from member to tie prefix. A member that reaches a score
--                     after others is stored as a tie prefix plus its name, so that it sorts behind them.
--                     A tie prefix has ten bytes. The first, the order byte, is \0 for desc and \255 for
--                     asc. change.lua has an example. The name of this key contains "numbers".
--   the draft of the score index (see draft.lua) in a script that writes, or else the version (see stage.lua)
-- The caller may pass the key of the board in place of a companion that does not exist.
--
-- Scores stay text wherever possible. They are converted by adding 0.0, because tonumber gives
-- integers that overflow in Lua 5.4, and reads no exponents in miniredis.
--
-- ARGV[1]  desc or asc
-- ARGV[2]  the rule for ties: name, equal, dense or earliest

local call, desc, ties = redis.call, ARGV[1] == 'desc', ARGV[2]
local own_order_byte = ties == 'earliest' and (desc and '\0' or '\255')
local batch = 1000 -- maximum number of members that one script walks

-- Returns the board whose keys begin at k. The first EXISTS counts all companions, so that the others
-- can be skipped once that many are found.
local function board_at(k)
  local key, scores, tie_prefixes, draft_or_version = KEYS[k], KEYS[k + 1], KEYS[k + 2], KEYS[k + 3]
  local remaining = call('EXISTS', scores, tie_prefixes, draft_or_version)
  local has_scores = remaining > 0 and scores ~= key and call('EXISTS', scores) == 1
  if has_scores then remaining = remaining - 1 end
  local has_tie_prefixes = remaining > 0 and tie_prefixes ~= key and call('EXISTS', tie_prefixes) == 1
  if has_tie_prefixes then remaining = remaining - 1 end
  return {
    key = key, scores = scores, tie_prefixes = tie_prefixes,
    has_scores = has_scores, has_tie_prefixes = has_tie_prefixes,
    draft_or_version = remaining > 0 and draft_or_version ~= key and call('EXISTS', draft_or_version) == 1 and draft_or_version,
  }
end

-- Returns the order byte of a stored name that has a tie prefix, or false.
local function order_byte_of(b, name)
  local order_byte = b.has_tie_prefixes and #name > 10 and string.sub(name, 1, 1)
  if order_byte ~= '\0' and order_byte ~= '\255' then return false end
  return call('HGET', b.tie_prefixes, string.sub(name, 11)) == string.sub(name, 1, 10) and order_byte
end

-- Returns the name under which a member is stored, and its score or false.
local function lookup(b, member)
  if b.has_tie_prefixes then
    local prefix = call('HGET', b.tie_prefixes, member)
    local score = prefix and call('ZSCORE', b.key, prefix .. member)
    if score then return prefix .. member, score end
    if order_byte_of(b, member) then return member, false end -- the stored name of another member
  end
  return member, call('ZSCORE', b.key, member)
end

-- Returns the error for an order byte that is not the caller's, or nothing.
local function mismatch(order_byte)
  if order_byte and order_byte ~= own_order_byte then return redis.error_reply(order_byte == '\0' and 'MISMATCH desc' or 'MISMATCH asc') end
end

-- Returns the error for a score whose members got tie prefixes under other options, or nothing. Each
-- order byte sorts to one end of a tie.
local function tie_mismatch(b, score)
  if not b.has_tie_prefixes then return end
  local lowest = own_order_byte ~= '\0' and call('ZRANGEBYSCORE', b.key, score, score, 'LIMIT', 0, 1)[1]
  local highest = own_order_byte ~= '\255' and call('ZREVRANGEBYSCORE', b.key, score, score, 'LIMIT', 0, 1)[1]
  return mismatch(lowest and order_byte_of(b, lowest)) or mismatch(highest and order_byte_of(b, highest))
end

-- Returns how many members of a sorted set have a better score.
local function better(key, score)
  return call('ZCOUNT', key, desc and '(' .. score or '-inf', desc and '+inf' or '(' .. score)
end

-- Returns the rank of a stored name with the given score. Ties dense need a complete score index.
local function rank(b, name, score)
  if ties == 'dense' then return better(b.scores, score) + 1 end
  if ties == 'equal' then return better(b.key, score) + 1 end
  return call(desc and 'ZREVRANK' or 'ZRANK', b.key, name) + 1
end

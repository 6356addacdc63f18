-- rows.lua reads consecutive rows of a board, best first.
--
-- KEYS[1]...  the four keys of the board
-- ARGV[3]  how many rows at most
-- ARGV[4]  which rows: range, around, between or after
-- ARGV[5]  range: the first position, from 0; around: the member; between: the better bound;
--          after: the name under which a row that was read before was stored
-- ARGV[6]  range: the last position; around: how many rows above; between: the worse bound;
--          after: the score of that row
-- ARGV[7]  around: how many rows below; after: 1 if rows followed that row when it was read
--
-- Returns {version, stored name of the last row, 1 if rows follow a long page, position of the first row
-- from 0, its rank, and for each row the member and the score}, or {version} without rows. A board that
-- has vanished between two pages has the version 'gone'. Error: MISMATCH.

--#include include/prelude.lua
--#include include/read.lua

local b, limit, which = board_at(1), tonumber(ARGV[3]), ARGV[4]
local board, range = b.key, desc and 'ZREVRANGE' or 'ZRANGE'

-- Reports whether one name comes before another in the order of bytes, as Redis sorts them.
local function is_before(one, other)
  for i = 1, math.min(#one, #other) do
    local x, y = string.byte(one, i, i), string.byte(other, i, i)
    if x ~= y then return x < y end
  end
  return #one < #other
end

-- Returns the position after a row that may have moved or left since.
local function position_after(name, score)
  if call('ZSCORE', board, name) == score then return call(desc and 'ZREVRANK' or 'ZRANK', board, name) + 1 end
  local low = better(board, score)
  local high = low + call('ZCOUNT', board, score, score)
  while low < high do
    local middle = math.floor((low + high) / 2)
    local other = call(range, board, middle, middle)[1]
    local is_behind
    if desc then is_behind = is_before(other, name) else is_behind = is_before(name, other) end
    if is_behind then high = middle else low = middle + 1 end
  end
  return low
end

local from, to = ARGV[5], ARGV[6]
if which == 'around' then
  local name, score = lookup(b, ARGV[5])
  if not score then return {version_of(b)} end
  local at = call(desc and 'ZREVRANK' or 'ZRANK', board, name)
  from = math.max(0, at - tonumber(ARGV[6]))
  to = math.min(at + tonumber(ARGV[7]), from + limit - 1)
elseif which == 'after' then
  from = position_after(ARGV[5], ARGV[6])
  to = from + limit - 1
end

local rows
if which == 'between' then
  rows = call(desc and 'ZREVRANGEBYSCORE' or 'ZRANGEBYSCORE', board, from, to, 'WITHSCORES', 'LIMIT', 0, limit)
  from = rows[1] and call(desc and 'ZREVRANK' or 'ZRANK', board, rows[1])
else
  rows = call(range, board, from, to, 'WITHSCORES')
end
if not rows[1] then
  local is_gone = which == 'after' and ARGV[7] == '1' and call('EXISTS', board) == 0
  return {is_gone and 'gone' or version_of(b)}
end

local page_size = 500 -- must equal pageSize in Go; a shorter page is never continued
local has_more = #rows >= 2 * page_size and call('ZCARD', board) > tonumber(from) + #rows / 2
local reply = {version_of(b), rows[#rows - 1], has_more and 1 or 0, from, read_rank(b, rows[1], rows[2])}
for i = 1, #rows do reply[i + 5] = rows[i] end
if own_order_byte or b.has_tie_prefixes then
  local prefixed = '^.' .. string.rep('[0-o]', 9) .. '.'
  for i = 1, #rows, 2 do
    local name = rows[i]
    local is_own = string.sub(name, 1, 1) == own_order_byte and string.find(name, prefixed)
    local order_byte = is_own and own_order_byte or order_byte_of(b, name)
    if order_byte then
      if order_byte ~= own_order_byte then return mismatch(order_byte) end
      reply[i + 5] = string.sub(name, 11)
    end
  end
end
return reply

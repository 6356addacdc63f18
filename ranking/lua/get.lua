-- get.lua finds members on one or several boards.
--
-- KEYS[1]...  the four keys of each board
-- ARGV[3]...  members
--
-- Returns for each board its version and the number of members, and then for each member {rank or 0,
-- score}. Error: MISMATCH.

--#include include/prelude.lua
--#include include/read.lua

local shares_ranks = ties == 'equal' or ties == 'dense' -- then the order within a tie does not matter
local reply = {}
for k = 1, #KEYS, 4 do
  local b = board_at(k)
  reply[#reply + 1] = version_of(b)
  reply[#reply + 1] = call('ZCARD', b.key)
  for i = 3, #ARGV do
    local name, score = lookup(b, ARGV[i])
    local err = score and not shares_ranks and tie_mismatch(b, score)
    if err then return err end
    reply[#reply + 1] = score and read_rank(b, name, score) or 0
    reply[#reply + 1] = score or 0
  end
end
return reply

-- read.lua precedes the scripts that only read. They never create a companion, because the programs
-- that write the board might not maintain it.
--
-- Returns nothing: it defines functions.

--#include include/prelude.lua

-- Returns the version of a board, or '' if it was not replaced recently.
local function version_of(b)
  return b.draft_or_version and call('GET', b.draft_or_version) or ''
end

-- Returns the dense rank of a score without the score index, or -1 if the caller has to count in chunks.
local function counted_rank(b, score)
  local above = better(b.key, score)
  if above == 0 then return 1 end
  if above > batch then return -1 end
  if not b.ranks or #b.ranks < above then -- the first call reads what it needs, the second for all others
    local rows = call(desc and 'ZREVRANGE' or 'ZRANGE', b.key, 0, (b.ranks and batch or above) - 1, 'WITHSCORES')
    local ranks, n = {}, 0
    for i = 2, #rows, 2 do
      if rows[i] ~= rows[i - 2] then n = n + 1 end
      ranks[#ranks + 1] = n
    end
    b.ranks = ranks
  end
  return b.ranks[above] + 1
end

-- Like rank, but the score index may be missing, or lack a score that another program has written.
local function read_rank(b, name, score)
  if ties == 'dense' and not (b.has_scores and call('ZCOUNT', b.scores, score, score) > 0) then
    return counted_rank(b, score)
  end
  return rank(b, name, score)
end

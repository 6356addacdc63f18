-- scan.lua scans a sorted set over several calls, which different processes may answer.
--
-- Each process orders a hash table by a random seed of its own. After a failover, a restart or a slot
-- move, an old cursor is accepted but skips members. Neither addresses nor the commands of the ACL
-- identify the process, so a cursor travels with witnesses: the first members that it yields in the
-- process that issued it. Together they form a bookmark, in which each witness follows its length:
--   "1536 3:ann 10:player:bob"
-- The bookmark "0" is the beginning and the end.
--
-- Returns nothing: it defines functions.

--#include include/prelude.lua

-- Another process yields all of them by chance in at most one of 2^16 scans, since no step after the
-- first covers much more than half of a set.
local most_witnesses = 16

-- Returns the bookmark for a cursor of this process. It looks less far ahead than the scan of count
-- members will, so that a few new members do not push a witness out.
local function bookmark_at(key, cursor, count)
  local ahead = math.min(most_witnesses, math.floor(count / 2))
  while cursor ~= '0' do
    local following, rows = unpack(call('ZSCAN', key, cursor, 'COUNT', ahead))
    if rows[1] then
      local parts = {cursor}
      for r = 1, math.min(#rows, 2 * most_witnesses), 2 do parts[#parts + 1] = #rows[r] .. ':' .. rows[r] end
      return table.concat(parts, ' ')
    end
    cursor = following -- a stretch of empty buckets
  end
  return '0'
end

-- Returns the cursor of a bookmark, and its witnesses as a set.
local function parse_bookmark(bookmark)
  local cursor, witnesses = string.match(bookmark, '^%d+'), {}
  local at = #cursor + 2
  while at <= #bookmark do
    local colon = string.find(bookmark, ':', at, true)
    local last = colon + tonumber(string.sub(bookmark, at, colon - 1))
    witnesses[string.sub(bookmark, colon + 1, last)] = true
    at = last + 2
  end
  return cursor, witnesses
end

-- Reports whether rows have every witness that is still in the set. If none is, nothing proves that the
-- cursor is valid.
local function is_confirmed(key, rows, witnesses)
  local has_witness = false
  for r = 1, #rows, 2 do
    if witnesses[rows[r]] then has_witness, witnesses[rows[r]] = true, false end
  end
  for member, is_missing in pairs(witnesses) do
    if is_missing and call('ZSCORE', key, member) then return false end
  end
  return has_witness
end

-- Returns about count members with their scores, and the next bookmark. Returns nothing if the scan
-- has to begin again.
local function scan(key, bookmark, count)
  local cursor, witnesses = parse_bookmark(bookmark)
  local following, rows = unpack(call('ZSCAN', key, cursor, 'COUNT', count))
  if cursor ~= '0' and not is_confirmed(key, rows, witnesses) then return end
  return rows, bookmark_at(key, following, count)
end

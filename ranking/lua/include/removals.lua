-- removals.lua precedes the scripts that use the removal log. A large merge may have staged a
-- member before it is removed, and the swap would bring it back. So the merge registers in the log,
-- remove.lua adds a tombstone for each member, and settle.lua drops these members before the swap.
--
-- The log is a sorted set that exists only while such merges run. Each merge has a random ID:
--   "731@daily:2026-08-09"  -1786280400000   merge 731 fills that window, or with "alltime" the board
--                                            itself; it counts as crashed from 1786280400000 ms on
--   "731:player:mallory"    731              a tombstone for merge 731
-- The signs of the scores keep the two kinds of entry apart.
--
-- Returns nothing: it defines functions.

--#include include/prelude.lua
--#include include/window.lua

-- Registers a merge, or renews it for some ms. Reports whether the log lacked it.
local function register_merge(log, name, lifetime)
  local is_new = call('ZADD', log, string.format('%.0f', -now() - lifetime), name) == 1
  call('PEXPIRE', log, lifetime)
  return is_new
end

-- Returns the names of the merges that have neither ended nor crashed.
local function running_merges(log)
  return call('ZRANGEBYSCORE', log, '-inf', string.format('%.0f', -now()), 'LIMIT', 0, batch)
end

-- Returns the ID of a merge, and the name of its target in the index.
local function parse_merge(name)
  return string.match(name, '^(%d+)@(.*)$')
end

local function add_tombstones(log, id, members)
  local args = {}
  for i, member in ipairs(members) do args[2 * i - 1], args[2 * i] = id, id .. ':' .. member end
  -- Remove must work on a full Redis. Redis checks maxmemory only at the first write of a script, and
  -- always allows ZREM, so this no-op lets the ZADD through.
  call('ZREM', log, '')
  call('ZADD', log, unpack(args))
end

-- Deletes one batch of the tombstones for a merge, and returns their members.
local function take_tombstones(log, name)
  local id, members = parse_merge(name), {}
  local tombstones = call('ZRANGEBYSCORE', log, id, id, 'LIMIT', 0, batch)
  for i, tombstone in ipairs(tombstones) do members[i] = string.sub(tombstone, #id + 2) end
  if tombstones[1] then call('ZREM', log, unpack(tombstones)) end
  return members
end

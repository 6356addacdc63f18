-- load.lua is a step of stage.lua that adds the caller's entries. After the last of them it cuts the
-- staged board to its size and swaps it in.
--
-- ARGV[12]  1 if no more entries follow, else 0
-- ARGV[13]...  pairs of a score and a member
--
-- Returns {'done'}, or {'more'} if another step is needed. Error: NOPERSIST.

--#include include/prelude.lua
--#include include/change.lua
--#include include/stage.lua

local is_last, first = ARGV[12] == '1', 13
if step == 1 and not is_last and not may_stage() then return redis.error_reply('NOPERSIST denied') end
if staged.distinct or own_order_byte then
  local final, changes = {}, {} -- where the last entry of each member is
  for p = first, #ARGV, 2 do final[ARGV[p + 1]] = p end
  for p = first, #ARGV, 2 do
    local score, member = ARGV[p], ARGV[p + 1]
    if final[member] == p then
      local name, old = lookup(staged, member)
      changes[#changes + 1] = {member = member, name = name, old = old, score = score}
    end
  end
  put_all(staged, changes)
elseif ARGV[first] then
  call('ZADD', staged.key, unpack(ARGV, first))
end
-- A later entry can change a score, so nothing is cut before the end.
if not is_last or cut(staged, size, batch) == batch then return checkpoint('more') end
return swap()

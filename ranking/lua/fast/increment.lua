-- increment.lua precedes plain.lua. It is the shortest path for the most frequent write: Increment
-- with default options, which sends only two arguments.
--
-- KEYS[1]...  the four keys of the board
-- ARGV[1]  what to add
-- ARGV[2]  the member
--
-- Returns what write.lua returns, or continues with it if there are more arguments or a companion.

if #ARGV == 2 then
  local call, format, keys, delta, member = redis.call, string.format, KEYS, ARGV[1], ARGV[2]
  if call('EXISTS', keys[2], keys[3], keys[4]) == 0 then
    local board, score, before = keys[1], delta, 0
    local old = call('ZSCORE', board, member)
    if old then
      local sum = (old + 0.0) + delta
      if sum - sum ~= 0 then return redis.error_reply('SCORE the sum is out of range') end
      local is_int32 = sum % 1 == 0 and sum * sum < 4e18
      score, before = format(is_int32 and '%d' or '%.17g', sum), call('ZREVRANK', board, member) + 1
    end
    call('ZADD', board, score, member)
    return format('0 %d %s %d %d %s', call('ZREVRANK', board, member) + 1, score, call('ZCARD', board), before, old or '0')
  end
end
local ARGV = #ARGV == 2 and {'desc', 'name', 'add', ARGV[1], ARGV[2]} or ARGV

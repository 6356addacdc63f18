-- clear.lua removes a board and its companions, and invalidates its records of IncrementOnce.
--
-- KEYS[1]...  the four keys of the board
-- KEYS[5]  its version (see stage.lua); absent if the caller sets it
-- KEYS[6]  its epoch (see once.lua); absent if the caller sets it
-- ARGV[3]  a random token
--
-- Returns {}.

--#include include/prelude.lua
--#include include/window.lua

local version, epoch, token = KEYS[5], KEYS[6], ARGV[3]
local page, hour, day = 500, 3600000, 86400000
local members = call('ZCARD', KEYS[1]) -- an error if the key is of another type
if epoch and string.sub(call('GET', epoch) or '', 1, #token) == token then return {} end -- a retry
call('UNLINK', unpack(KEYS, 1, 4))
if epoch then
  call('SET', epoch, string.format('%s %.0f', token, now() + day), 'PX', day)
  if members >= page then call('SET', version, token, 'PX', hour) end
end
return {}

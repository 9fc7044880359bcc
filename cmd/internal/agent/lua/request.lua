-- Runs the shortcut that the filter's context describes. One of a later release does nothing.
local kinds = {login = recall, limits = count}
local function unknown() return "" end

local numbers = {rank = true, requests = true, seconds = true}

-- parse returns the fields of the first line, with those of the other lines as a list: see feature.newFastPath.
local function parse(text)
  local settings
  for line in text:gmatch("[^\n]+") do
    local fields = {}
    for name, value in line:gmatch("(%a+)=(%S+)") do fields[name] = numbers[name] and tonumber(value) or value end
    if settings then settings[#settings + 1] = fields else settings = fields end
  end
  return settings
end

local getSettings, putSettings = newCache(1024)

function envoy_on_request(request)
  local text = request:filterContext():get("settings")
  if not text then return end -- Envoy 1.39 has no such context.
  local settings = getSettings(text) or putSettings(text, parse(text))
  local info = request:streamInfo()
  local metadata = info:dynamicMetadata()
  if settings.check then metadata:set(shared.marker, "check", settings.check) end
  -- A request may meet a policy twice, so even a failure must replace the earlier result.
  local ok, result = pcall(kinds[settings.kind] or unknown, settings, metadata, request, info)
  metadata:set(shared.results, settings.id, ok and result or "")
  assert(ok, result)
end

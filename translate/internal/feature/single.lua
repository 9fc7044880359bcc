-- Admits a request if its places for credentials hold at most one value, however a backend reads them: see single.go.
local function decode(text) return (text:gsub("%%(%x%x)", function(h) return string.char(tonumber(h, 16)) end)) end

local function fold(name) return (decode(name):lower():gsub("^[+ ]+", ""):gsub("[.+ %[]", "_")) end

local function hasToken(text)
  for word in text:gmatch("[%w_.=+/-]+") do
    if #(word:match("^[^.]+%.([^.]+)%.") or "") >= 12 then return true end
  end
end

-- The next two functions call add for each value of a place, and with nil for one that they cannot delimit.
local function afterPrefix(value, prefixes, add)
  local odd = false
  for prefix in prefixes:gmatch("[^\t]+") do
    local token = value:sub(1, #prefix) == prefix and value:match("^[^%w_.-]*([%w_.-]+)[^%w_.-]*$", #prefix + 1)
    if token then return add(token) end
    odd = odd or value:find(prefix, 1, true)
  end
  if odd or hasToken(value) then add(nil) end
end

-- A pair is exact if Envoy reads it too. An empty value may go on after a space.
-- Only names that may begin like the wanted one are decoded, at most 1,000.
local function inPairs(list, usual, others, wanted, ofKeys, add)
  local folded, left = fold(wanted), 1000
  local initials = folded:sub(1, 1) .. folded:sub(1, 1):upper() .. "%+.["
  for before, pair, after in list:gmatch("([" .. usual .. others .. "]?)([^" .. usual .. others .. "]+)()") do
    local at = initials:find(pair:sub(1, 1), 1, true) and pair:find("=", 1, true)
    local name = at and at > #wanted and pair:sub(1, at - 1)
    left = left - (name and 1 or 0)
    if left < 0 then return add(nil) end
    if name and fold(name) == folded then
      local value = decode(pair:sub(at + 1)):gsub('"', "")
      local exact = (before == "" or before == usual) and decode(name) == wanted
      local counts = exact or ofKeys or hasToken(value)
      if value == "" then counts = list:sub(after, after) == " " end
      if counts then add(value) end
    end
  end
end

function envoy_on_request(request)
  local metadata, headers = request:streamInfo():dynamicMetadata(), request:headers()
  local settings, first, single = metadata:get("fleetgate.single"), nil, true
  if settings.flag ~= "" and metadata:get("envoy.filters.http.rbac")[settings.flag] ~= settings.way then return end
  local function add(value)
    first = first or value
    single = single and value and value == first
  end
  for kind, header, rest in settings.places:gmatch("(%a+) (%S+) ([^\n]*)\n") do
    local value = headers:get(header)
    if value and kind == "query" then
      inPairs(value:sub((value:find("?", 1, true) or #value) + 1), "&", ";", rest, settings.keys, add)
    elseif value and kind == "cookie" then
      inPairs(value:gsub("%s+", " "):gsub(" =", "="):gsub("; ", ";"), ";", ", ", rest, settings.keys, add)
    elseif value and kind == "bearer" then
      if value:lower():find("bearer", 1, true) then add(value:lower():find("^bearer ") and value:match("%S.*", 8)) end
    elseif value and rest ~= "" then
      afterPrefix(value, rest, add)
    elseif value then
      add((settings.keys or not value:find(",", 1, true)) and value)
    end
  end
  if single then
    metadata:set("fleetgate.single", "passed", true)
  elseif settings.challenge ~= "" then
    request:respond({[":status"] = "401", ["www-authenticate"] = settings.challenge}, "Send only one credential.\n")
  end
end

-- Leaves a request one value in its places for credentials, however a backend reads them: see single.go.
local function decode(text) return (text:gsub("%%(%x%x)", function(h) return string.char(tonumber(h, 16)) end)) end

local function fold(name) return (decode(name):lower():gsub("^[+ ]+", ""):gsub("[.+ %[]", "_")) end

-- Python drops the spaces of Unicode around a name, and Rack the brackets.
local function bare(name) return (decode(name):gsub("^[][+ \128-\255]+", ""):gsub("%f[][\128-\255][][\128-\255]+$", "")) end

-- A payload stands between two dots, and decoders skip what is no base64. For its beginning, see jwtExpr.
local function hasToken(text)
  for part, after in text:gmatch("%.([^.]*)()") do
    local digits = #part >= 12 and after <= #text and part:gsub("^%W-([_/])", "A"):gsub("%W+", "") or ""
    if #digits >= 12 and (digits:find("^%u") or digits:find("^e[wyz0-9]") or digits:find("^77")) then return true end
  end
end

-- Returns the token that Envoy takes from a header, if any, and whether the rest of the header may hold another.
local function afterPrefix(value, prefixes)
  for prefix in prefixes:gmatch("[^\t]+") do
    local _, last = value:find(prefix, 1, true)
    local token = last and value:match("[%w_.-]+", last + 1)
    if token and hasToken(token) then
      local function withoutToken(word) return word:sub(-#token) == token and word:sub(1, -#token - 1) .. "." end
      return token, hasToken((value:gsub("[%w_.-]+", withoutToken)))
    end
  end
  return nil, hasToken(value)
end

-- Returns a list without the items that have a value of the wanted name which keeps refuses, or nil if there are too
-- many names to decode. A pair is exact if Envoy reads it too. An empty value may go on after a space.
local function sift(list, usual, others, wanted, ofKeys, keeps)
  local folded, left = fold(wanted), 1000
  local initials = folded:sub(1, 1) .. folded:sub(1, 1):upper() .. "%+.[]"
  local kept = list:gsub("([^" .. usual .. "]+)" .. usual .. "?", function(item)
    if #item <= #wanted then return end
    local stays = true
    if item:find("%s") then item = item:gsub("%s+", " "):gsub("%f[ \128-\255][ \128-\255]+=", "="):gsub("^ ", "") end
    for from, pair, after in item:gmatch("()([^" .. others .. "]+)()") do
      local at = (initials:find(pair:sub(1, 1), 1, true) or pair:byte() > 127) and pair:find("=", 1, true)
      local name = at and at > #wanted and pair:sub(1, at - 1)
      left = left - (name and 1 or 0)
      if name and left >= 0 and (fold(name) == folded or fold(bare(name)) == folded) then
        local value = decode(pair:sub(at + 1)):gsub('"', "")
        local counts = from == 1 and decode(name) == wanted or ofKeys or hasToken(value)
        if value == "" then counts = item:sub(after, after) == " " end
        stays = (not counts or keeps(value)) and stays
      end
    end
    return not stays and ""
  end)
  return left >= 0 and kept or nil
end

function envoy_on_request(request)
  local metadata, headers = request:streamInfo():dynamicMetadata(), request:headers()
  local settings, first = metadata:get("fleetgate.single"), nil
  if settings.flag ~= "" and metadata:get("envoy.filters.http.rbac")[settings.flag] ~= settings.way then return end
  local function keeps(value)
    first = first or value
    return value == first
  end
  -- Returns what is to stay of a header: "" = nothing, nil = it has several values that cannot be told apart.
  local function clean(kind, value, rest)
    local own, several = value, not settings.keys and value:find(",", 1, true)
    if kind == "query" then
      local path, query = value:match("^([^?]*%??)(.*)")
      query = sift(query, "&", ";", rest, settings.keys, keeps)
      return query and path .. query
    elseif kind == "cookie" then
      return sift(value, ";", ", ", rest, settings.keys, keeps)
    elseif kind == "bearer" then
      own = value:lower():find("^bearer ") and value:match("%S.*", 8)
      several = not own and value:lower():find("bearer", 1, true)
    elseif rest ~= "" then
      own, several = afterPrefix(value, rest)
      if several and not own then return "" end
    end
    return not several and ((not own or keeps(own)) and value or "") or nil
  end
  local enforces = settings.challenge ~= ""
  for kind, header, rest in settings.places:gmatch("(%a+) (%S+) ([^\n]*)\n") do
    local lines = {}
    for i = 1, headers:getNumValues(header) do lines[i] = headers:getAtIndex(header, i - 1) end
    local value = table.concat(lines, kind == "cookie" and "; " or ",")
    local left = value ~= "" and clean(kind, value, rest)
    if left == nil then
      return enforces and request:respond({[":status"] = "401", ["www-authenticate"] = settings.challenge}, $REFUSAL)
    elseif enforces and left == "" then
      headers:remove(header)
    elseif enforces and left and left ~= value then
      headers:replace(header, left:match("^ *(.*)"))
    end
  end
  metadata:set("fleetgate.single", "passed", true)
end

-- Gives requests and responses one form: see oneform.go, which also says when this script runs.
local reasons = {$REASONS}

local function isHost(authority)
  local host = authority:gsub(":%d*$", "")
  return host == "" or host:find("^[%w_.~*-]*[%w_~*-]$") or host:find("^%[[%w_.:%%-]+%]$")
end

-- Returns the ambiguous part of a request, if it has one.
local function judge(request)
  local headers = request:headers()
  local method, upgrade = headers:get(":method"), headers:get("upgrade")
  if not isHost(headers:get(":authority")) then return "host" end
  if (headers:get(":path") or ""):find("^[^?]*/%.%.;") then return "path" end
  if upgrade and method ~= "GET" and (method ~= "POST" or upgrade:lower() == "websocket") then return "upgrade" end
  local capitals = method:upper()
  if method ~= capitals and (capitals == "HEAD" or request:virtualHost():metadata():get(capitals)) then
    return "method"
  end
  -- A proxy behind Envoy would remove the other headers that Connection names, such as one that a login sets.
  if upgrade then headers:replace("connection", "Upgrade") end
  -- The response must suit the request as the client sent it, whatever a filter makes of that.
  request:streamInfo():dynamicMetadata():set("fleetgate.request", "form", upgrade and "upgrade" or method)
end

function envoy_on_request(request)
  local judged, part = pcall(judge, request)
  if judged and not part then return end
  request:streamInfo():dynamicMetadata():set("$MARKER", "check", "request:" .. part)
  request:respond({[":status"] = "400", ["content-type"] = "text/plain"}, reasons[part] or "the request is malformed\n")
end

function envoy_on_response(response)
  local headers = response:headers()
  local asked = (response:streamInfo():dynamicMetadata():get("fleetgate.request") or {}).form
  local status = tonumber(headers:get(":status")) or 0
  local upgrades = headers:get("upgrade") and ("," .. (headers:get("connection") or "") .. ","):lower():find(
    ",%s*upgrade%s*,")
  if status == 101 and asked == "upgrade" and upgrades then return end
  headers:remove("upgrade")
  local invalid = status < 200 or status > 999
  if invalid then
    headers:replace(":status", "502")
  elseif status ~= 204 and status ~= 304 and asked ~= "HEAD" then
    -- A filter may have made the request a HEAD, so only the length of an ordinary one is sure to be right.
    return headers:remove("content-length")
  end
  local length = asked == "HEAD" and status >= 200 and status ~= 204 and headers:get("content-length")
  -- For a client, such a response ends with its headers. So these wait until it has ended for Envoy too.
  local why = invalid and asked ~= "HEAD" and "a server has answered with the status " .. status .. "\n" or ""
  local body = response:body(why ~= "")
  if body then body:setBytes(why) end
  headers = response:headers()
  if length then headers:replace("content-length", length) else headers:remove("content-length") end
end

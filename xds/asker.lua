-- Asks with GET, takes any 2xx for consent, and sends browsers to the sign-in page. See resource.Asker.
local function escape(text)
  return (text:gsub("[^%w._~-]", function(c) return ("%%%02X"):format(c:byte()) end))
end

function envoy_on_request(request)
  local headers = request:headers()
  local host, page = headers:get("x-envoy-fleetgate-host"), headers:get("x-envoy-fleetgate-sign-in")
  local method = headers:get(":method")
  local browser = (method == "GET" or method == "HEAD") and (headers:get("accept") or ""):find("text/html", 1, true)
  local returns_path = headers:get("x-envoy-fleetgate-returns-path")
  if returns_path then headers:remove("x-envoy-fleetgate-returns-path") end
  if page ~= "-" and browser then
    -- A path that browsers would read as another host needs the whole URL.
    local path, back = headers:get("x-forwarded-uri"), headers:get("x-original-url")
    if returns_path and path:find("^/") and not path:find("^/[/\\]") then back = path end
    request:streamInfo():dynamicMetadata():set("asker", "location", page .. escape(back))
  end
  if host ~= "-" then headers:replace(":authority", host) end
  if method ~= "HEAD" then headers:replace(":method", "GET") end
end

function envoy_on_response(response)
  local headers, kept = response:headers(), response:streamInfo():dynamicMetadata():get("asker")
  local status = headers:get(":status")
  if status:sub(1, 1) == "2" then
    headers:replace(":status", "200")
  elseif status == "401" and kept then
    headers:replace(":status", "302")
    headers:replace("location", kept.location)
    headers:replace("cache-control", "no-store")
  end
end

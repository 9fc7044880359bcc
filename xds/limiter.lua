-- Replaces keys of the limiter with their SHA-256. It follows resource.LuaSHA256.
function envoy_on_request(request)
  local headers, metadata = request:headers(), request:streamInfo():dynamicMetadata()
  for name in headers:get("hashed"):gmatch("%S+") do
    local key = headers:get(name)
    local hash = sha256(key)
    headers:replace(name, hash)
    metadata:set("hashes", key:match("^[^:]*"), hash)
  end
end

function envoy_on_response(response)
  local headers = response:headers()
  for id, hash in pairs(response:streamInfo():dynamicMetadata():get("hashes") or {}) do headers:add(id, hash) end
end

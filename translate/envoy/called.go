package envoy

import (
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// This file configures the clusters of servers that Envoy calls by itself, such as authorization servers.

// BalancesByRequest reports whether the load balancing in a cluster patch works without a client connection, because it
// hashes at most a header, a query parameter or an existing cookie. Hashing the client's address needs the connection,
// and so does generating a cookie.
func BalancesByRequest(patch []byte) bool {
	s, err := upstream.DecodeSettings(patch)
	for _, hash := range s.Hash {
		readsCookie := hash.GetCookie() != nil && hash.GetCookie().GetTtl() == nil
		if hash.GetHeader() == nil && hash.GetQueryParameter() == nil && !readsCookie {
			return false
		}
	}
	return err == nil
}

// AskAgain is the retry policy for an authorization server. It retries an auth check that got no response, on another
// endpoint if possible. That is safe because an auth check has no side effects, whatever the client's HTTP method is.
// Any response is final, even an error.
var AskAgain = &routev3.RetryPolicy{
	RetryOn:                       "reset,connect-failure,refused-stream",
	NumRetries:                    wrapperspb.UInt32(2),
	RetryHostPredicate:            avoidFailedHosts,
	HostSelectionRetryMaxAttempts: hostAttempts,
}

// luaDropHopHeaders is Lua code that removes hop-by-hop headers from an authorization server's response, because
// ext_authz would copy them into the client's request. These are the headers that the response's Connection header
// names (RFC 9110, section 7.6.1). The code also makes ext_authz remove headers with these names from the client's
// request, because the backend would trust the client's values as if they came from the authorization server.
const luaDropHopHeaders = `  for name in (headers:get("connection") or ""):lower():gmatch("[^,%s]+") do
    if name:match("^%w") and name ~= "connection" and name ~= "keep-alive" and name ~= "content-length"
        and name ~= "transfer-encoding" and headers:get(name) then
      headers:remove(name)
      headers:add("x-envoy-auth-headers-to-remove", name)
    end
  end
`

// luaJoinRepeatedHeaders is Lua code that joins the lines of each header in a 2xx response (RFC 9110, section 5.3),
// because ext_authz copies only the last line. It skips Set-Cookie, which cannot be joined, and whose lines all reach
// the client anyway.
const luaJoinRepeatedHeaders = `  if headers:get(":status"):sub(1, 1) ~= "2" then return end
  local lines = {}
  for name, value in pairs(headers) do
    lines[name] = lines[name] or {}
    table.insert(lines[name], value)
  end
  for name, values in pairs(lines) do
    if #values > 1 and name ~= "set-cookie" then
      headers:replace(name, table.concat(values, name == "cookie" and "; " or ","))
    end
  end
`

// WithoutHopHeaders is a patch for the cluster of an HTTP authorization server. It drops hop-by-hop headers from
// responses. WithJoinedLines does the same, and also joins the lines of repeated headers.
var WithoutHopHeaders, WithJoinedLines = luaResponsePatch(luaDropHopHeaders),
	luaResponsePatch(luaDropHopHeaders + luaJoinRepeatedHeaders)

// luaResponsePatch returns a cluster patch that runs Lua statements on the headers of each response.
func luaResponsePatch(statements string) []byte {
	source := "function envoy_on_response(response)\n  local headers = response:headers()\n" + statements + "end\n"
	script := &hcmv3.HttpFilter{Name: "envoy.filters.http.lua", ConfigType: &hcmv3.HttpFilter_TypedConfig{
		TypedConfig: mustAny(&luav3.Lua{DefaultSourceCode: inline([]byte(source))})}}
	patch := &clusterv3.Cluster{}
	err := PatchOptions(patch, &httpv3.HttpProtocolOptions{HttpFilters: []*hcmv3.HttpFilter{script, upstreamCodec}})
	if err != nil {
		panic(err)
	}
	out, err := marshalPartial(patch)
	if err != nil {
		panic(err)
	}
	return out
}

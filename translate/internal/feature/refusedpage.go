// SPDX-License-Identifier: Apache-2.0

package feature

import (
	"html"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/login"
)

// refusedPageScript notes the logout path if a user with a session asks for HTML, and replaces the body of an RBAC
// filter's 403. It decides nothing, so a failure of the script leaves the plain 403. If a request passes two logins,
// the link is that of the second login. Each Envoy route holds a copy of the script, so it has no indentation.
const refusedPageScript = `function envoy_on_request(r)
local h = r:headers()
if h:get("` + login.ClaimsHeader + `") and (h:get("accept") or ""):find("text/html", 1, true) then
r:streamInfo():dynamicMetadata():set("fleetgate.login", "logout", r:filterContext():get("logout"))
end
end
function envoy_on_response(r)
if r:headers():get(":status") ~= "403" then return end
local m = r:streamInfo():dynamicMetadata()
local login, rbac = m:get("fleetgate.login"), m:get("` + flagMetadataNamespace + `")
local body = login and rbac and rbac.enforced_engine_result == "denied" and r:body()
if not body then return end
body:setBytes('<!DOCTYPE html><html lang="en"><meta name="viewport" content="width=device-width">' ..
'<title>Access denied</title><p>You are logged in, but have no access to this page.</p>' ..
'<p><a href="' .. login.logout .. '">Log out</a></p></html>')
r:headers():replace("content-type", "text/html; charset=utf-8")
r:headers():replace("cache-control", "no-store")
end`

// addRefusedPage adds a filter that gives a refused user a page with a link to log out. The filter pauses that
// response, so it must be the first of its stage, which responses pass last.
func addRefusedPage(g *AccessPolicyCompiler) error {
	in := valueOrZero(g.Spec.Authentication).OIDC
	if in == nil || !g.Allows(format.NamedRefusals) {
		return nil
	}
	_, logout := oidcPaths(g, in)
	g.addFilters(&luav3.Lua{SharedVmId: "refused", ClearRouteCache: wrapperspb.Bool(false),
		FilterContext: &structpb.Struct{Fields: map[string]*structpb.Value{
			"logout": structpb.NewStringValue(html.EscapeString(logout))}},
		DefaultSourceCode: &corev3.DataSource{
			Specifier: &corev3.DataSource_InlineString{InlineString: refusedPageScript}}})
	return nil
}

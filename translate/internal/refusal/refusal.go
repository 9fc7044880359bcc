// SPDX-License-Identifier: Apache-2.0

// Package refusal lets an access log name the check that has refused a request.
//
// Envoy's response code details say which kind of filter has sent a response. For an RBAC filter, they also contain the
// name of the deny policy that has matched, so that policy is named after the check. No other filter can be given a
// name, so a Marker precedes each of them.
package refusal

import (
	"fmt"

	setmetadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_metadata/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// MarkerNamespace and MarkerKey locate the name that Marker stores in the dynamic metadata. Users' log formats read it,
// so they must not change.
const MarkerNamespace, MarkerKey = "fleetgate.access", "check"

// RuleFlag is the name of the flag that holds the index of the AccessPolicy rule that matches a request, or NoRule.
const RuleFlag, NoRule = "rule", "none"

// FirewallKey is the key in the dynamic metadata of ext_authz under which a firewall says why it refuses a request.
const FirewallKey = "firewall"

// Marker returns a filter that stores the name of the check that follows it.
func Marker(check string) *setmetadatav3.Config {
	value := &structpb.Struct{Fields: map[string]*structpb.Value{MarkerKey: structpb.NewStringValue(check)}}
	return &setmetadatav3.Config{Metadata: []*setmetadatav3.Metadata{
		{MetadataNamespace: MarkerNamespace, AllowOverwrite: true, Value: value}}}
}

// CheckOf returns the name that a Marker stores.
func CheckOf(marker *setmetadatav3.Config) string {
	return marker.Metadata[0].Value.Fields[MarkerKey].GetStringValue()
}

// SeveralCredentials is the body of the response to a request whose credentials a backend could confuse.
const SeveralCredentials = "Send only one credential.\n"

// SingleToken is the name of the check that refuses several tokens.
const SingleToken = "authentication.jwt"

// OfSeveralTokens is a CEL expression for the refusals of the RBAC filter for SingleToken.
const OfSeveralTokens = details + ".endsWith(':" + SingleToken + "]')"

// These constants are CEL expressions. Each of their terms takes a quarter of a KiB for each tenant, so they do not test
// whether a value exists: see orNothing.
const (
	details = "response.code_details"
	rule    = "metadata.filter_metadata['envoy.filters.http.rbac']['" + resource.FlagPrefix + RuleFlag +
		".shadow_effective_policy_id']"

	// A redirect is a step of a login, and not a refusal.
	refusedByMarked = "response.code / 100 != 3 && (" + details + ".startsWith('ext_authz_') || " +
		details + ".startsWith('jwt_authn_') || " + details + " in ['request_rate_limited', 'lua_response'])"
	markedCheck = "metadata.filter_metadata['" + MarkerNamespace + "']." + MarkerKey

	firewallReason    = "metadata.filter_metadata['envoy.filters.http.ext_authz']." + FirewallKey
	refusedByFirewall = details + " == 'ext_authz_denied' && " + markedCheck + ".endsWith(':firewall')"
)

// LogCommand returns commands for Envoy's format strings. They yield the prefix and the name of the check for a refused
// request, and nothing for any other request.
func LogCommand(prefix string) string {
	check := details + ".startsWith('rbac_access_denied') ? " + extract(details, `\[(.*:.*)\]`, prefix+`\1`) + " : " +
		refusedByMarked + " ? " + extract(markedCheck, `(.*)`, prefix+`\1`)
	index := details + ".endsWith(':rules]') ? " + extract(rule, `0*(\d+)`, `[\1]`) + " : " +
		refusedByFirewall + " ? " + extract(firewallReason, `([\w,]*)`, `[\1]`)
	return orNothing(check+" : ''") + orNothing(index+" : ''")
}

// orNothing returns the command for an expression, which yields nothing if the expression fails. Envoy would write "-".
func orNothing(expr string) string {
	return fmt.Sprintf(`%%COALESCE({"operators":[{"command":"CEL","param":%q},{"command":"CEL","param":"''"}]})%%`, expr)
}

// extract returns a CEL expression that rewrites a part of a string. Envoy's CEL cannot concatenate strings otherwise.
func extract(text, pattern, rewrite string) string {
	return "re.extract(" + text + ", r'" + pattern + "', r'" + rewrite + "')"
}

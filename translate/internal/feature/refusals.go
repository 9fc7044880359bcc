// SPDX-License-Identifier: Apache-2.0

package feature

import (
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	httprbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/refusal"
)

// checkName returns the name of one of the policy's checks in the access log.
func (g *AccessPolicyCompiler) checkName(check string) string {
	return g.namespacedPolicyName() + ":" + check
}

// markerFilters returns the filters that must precede a check other than an RBAC filter, so that the access log can
// name the check.
func (g *AccessPolicyCompiler) markerFilters(check string) []proto.Message {
	if g.ReportOnly || !g.Allows(format.NamedRefusals) {
		return nil
	}
	return []proto.Message{refusal.Marker(g.checkName(check))}
}

// enforcingFilter returns an RBAC filter that responds with 403 unless all conditions hold. It denies their negation,
// because Envoy reports the name of an RBAC policy only if the policy matches.
func (g *AccessPolicyCompiler) enforcingFilter(check string, all []condition) *httprbacv3.RBAC {
	if !g.Allows(format.NamedRefusals) {
		return requireAllFilter(check, all)
	}
	return &httprbacv3.RBAC{Rules: &rbacv3.RBAC{Action: rbacv3.RBAC_DENY, Policies: map[string]*rbacv3.Policy{
		g.checkName(check): {Principals: []condition{not(allOf(all...))},
			Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_Any{Any: true}}}}}}}
}

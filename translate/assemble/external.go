// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The hostname of an XBackend can resolve to any address, including another tenant's Service that admits the shared
// Envoys. No check of the name can prevent that. So processorNamespaces also lists the namespaces whose hostnames a
// Gateway resolves, whatever the role of the backend.

// refusesHostname reports whether a backend is a hostname in a namespace that may not use hostnames. b may be nil.
func (g *gateway) refusesHostname(k record.Key, b *record.Backend) bool {
	return b != nil && b.Named && g.listing.Level >= format.ListedNamespaces && g.omits(k.Namespace)
}

// hostnameRefusal returns the problem of a refused hostname. It has no Cause, since another Gateway may resolve it.
func (g *gateway) hostnameRefusal(k record.Key) record.Problem {
	return record.Problem{Condition: string(gatewayv1.RouteConditionResolvedRefs), Rule: -1,
		Reason: string(gatewayv1.RouteReasonRefNotPermitted), Code: record.CodeReferentInvalid,
		Message: g.aboutHostname(k, "connects to none of that namespace")}
}

func (g *gateway) aboutHostname(k record.Key, what string) string {
	return fmt.Sprintf("%s has a hostname, and Gateway %s/%s %s: ask its owner to add %s to processorNamespaces in "+
		"its EnvoyFleet", describe(k), g.key.Namespace, g.key.Name, what, k.Namespace)
}

// hostnameProblem returns the problem for an XBackend's status if a Gateway that refers to it does not allow its
// hostname. It returns nil if the XBackend is allowed or needs no permission, and for other kinds of policies.
func (s *State) hostnameProblem(f *fleet, policy *entry) *record.Problem {
	g := f.gateway
	if liveAs[record.Policy](policy).Object.Kind != backendref.XBackend.Name || policy.key.Namespace == g.key.Namespace {
		return nil
	}
	used := slices.Collect(s.used[policy.targets()[0]].All())
	at := slices.IndexFunc(used, func(k record.Key) bool {
		b := liveAs[record.Backend](s.entries[k].forFleet(f.name))
		return b != nil && b.Named && s.users[k].Has(f.key)
	})
	if at < 0 {
		return nil
	}
	k := used[at]
	p := record.Problem{Condition: record.ConditionSettingsLimited, Reason: record.ReasonNamespaceNotListed, Rule: -1}
	switch {
	case g.processorNamespaces() == nil:
		p.Reason, p.Message = "TenantHostname", g.aboutHostname(k, "lets every namespace reach any address that way")
	case !g.omits(k.Namespace):
		return nil
	case g.listing.Level < format.ListedNamespaces:
		p.Message = g.aboutHostname(k, "will connect to none of that namespace once the upgrade is finished")
	default:
		p.Condition, p.Message = string(gatewayv1.PolicyConditionAccepted), g.hostnameRefusal(k).Message
	}
	return &p
}

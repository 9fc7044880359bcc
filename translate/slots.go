package translate

import (
	"fmt"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// This file counts the filter slots that a rule uses. A slot is a position in Envoy's HTTP filter chain that each route
// can configure, and their number is fixed. A request passes, in order, the checks of the rule's AccessPolicies, the
// rule's filters, the backend's filters, and the global rate limits of the AccessPolicies.

// stages returns the filter configurations of the action's AccessPolicies: the checks, which fail closed, and the
// global rate limits, which do not.
func (a *action) stages() (checks, quotas []*anypb.Any) {
	for _, g := range a.guards {
		checks = append(checks, g.Stages...)
		if g.GlobalLimits != nil {
			quotas = append(quotas, g.GlobalLimits)
		}
	}
	return checks, quotas
}

// slotsUsedByFilters returns the largest number of slots that the rule and backend filters use for any one request.
func (a *action) slotsUsedByFilters() int {
	ofBackend := 0
	for _, s := range a.shares {
		if s.own != nil {
			ofBackend = max(ofBackend, len(s.own.auths))
		}
	}
	return len(a.auths) + ofBackend
}

// usedSlots returns how many of the envoy.RouteSlots the action uses. The last global rate limit has a dedicated slot,
// which is not counted.
func (a *action) usedSlots() int {
	checks, quotas := a.stages()
	return len(checks) + a.slotsUsedByFilters() + max(len(quotas)-1, 0)
}

// checkSlots returns an error if a request would need more slots than there are.
func (a *action) checkSlots() error {
	if n := a.slotsUsedByFilters(); n > envoy.RouteSlots {
		return fmt.Errorf("%d ExternalAuth filters for one request are not supported: use at most %d", n,
			envoy.RouteSlots)
	}
	if n := a.usedSlots(); n > envoy.RouteSlots {
		return fmt.Errorf("its AccessPolicies and ExternalAuth filters take %d filter slots, and a rule can have %d: "+
			"move a policy to the Gateway, or remove a filter", n, envoy.RouteSlots)
	}
	return nil
}

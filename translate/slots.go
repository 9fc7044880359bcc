package translate

import (
	"fmt"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// This file counts the route slots of a rule. A request passes the checks of its AccessPolicies, the filters of its
// rule, the filters of its backend, and then the global limits of its AccessPolicies.

// stages returns the stages of the action's AccessPolicies: those that fail closed, and the others.
func (a *action) stages() (checks, quotas []*anypb.Any) {
	for _, g := range a.guards {
		checks = append(checks, g.Stages...)
		if g.Quota != nil {
			quotas = append(quotas, g.Quota)
		}
	}
	return checks, quotas
}

// filterSlots returns the most slots that the filters of one request take.
func (a *action) filterSlots() int {
	ofBackend := 0
	for _, s := range a.shares {
		if s.own != nil {
			ofBackend = max(ofBackend, len(s.own.auths))
		}
	}
	return len(a.auths) + ofBackend
}

// usedSlots returns how many of envoy.RouteSlots the action takes. The last global limit has a slot of its own.
func (a *action) usedSlots() int {
	checks, quotas := a.stages()
	return len(checks) + a.filterSlots() + max(len(quotas)-1, 0)
}

// checkSlots returns an error if a request would need more slots than there are.
func (a *action) checkSlots() error {
	if n := a.filterSlots(); n > envoy.RouteSlots {
		return fmt.Errorf("%d ExternalAuth filters for one request are not supported: use at most %d", n,
			envoy.RouteSlots)
	}
	if n := a.usedSlots(); n > envoy.RouteSlots {
		return fmt.Errorf("its AccessPolicies and ExternalAuth filters take %d filter slots, and a rule can have %d: "+
			"move a policy to the Gateway, or remove a filter", n, envoy.RouteSlots)
	}
	return nil
}

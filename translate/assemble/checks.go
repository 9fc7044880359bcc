package assemble

import (
	"slices"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// ownerChecks holds the auth checks that a listener gets from one owner: its Gateway or its ListenerSet.
type ownerChecks struct {
	stripHeaders []string // client-supplied headers that are removed before the checks
	checks       []headerplan.Check
}

// addOwnerChecks records the auth checks that a listener gets from its Gateway or its ListenerSet, and returns their
// filter configurations. The first filter begins by removing the identity headers that a client could forge.
func (g *listenerFilters) addOwnerChecks(o *ownerChecks, policies []*record.Attached,
	own *record.Filters) (stages [][]byte) {
	var claimed []string
	for _, a := range policies {
		if a.Guard.Reports && g.crowded {
			continue
		}
		if a.Guard.Problem != nil {
			g.close(*a.Guard.Problem)
		}
		removed, checks := splitOffHeaderRemoval(a.Guard)
		stages, g.refs = append(stages, checks...), append(g.refs, a.Guard.Refs...)
		o.checks = append(o.checks, headerUsageOf(a))
		claimed = slices.Concat(claimed, removed, headerUsageOf(a).IdentityHeaders())
	}
	for i := 0; own != nil && i < len(own.Run); i++ {
		check := filterkind.CheckInSlot(compiled.Filter(own.Run[i].Config))
		stages, g.refs = append(stages, own.Run[i].Config), append(g.refs, own.Run[i].Backend)
		o.checks, claimed = append(o.checks, check), append(claimed, check.IdentityHeaders()...)
	}
	o.stripHeaders = headerplan.ExceptSetBy(headerplan.HeadersToRemove(claimed, o.checks), g.checks)
	g.checks = append(g.checks, o.checks...)
	if len(o.stripHeaders) == 0 {
		return stages
	}
	return g.prependHeaderRemoval(stages, o.stripHeaders)
}

// prependHeaderRemoval returns the filter configurations with the first one changed to begin by removing the named
// headers.
func (g *listenerFilters) prependHeaderRemoval(stages [][]byte, names []string) [][]byte {
	var first *anypb.Any
	if len(stages) > 0 {
		first, stages = compiled.Filter(stages[0]), stages[1:]
	}
	var stage []byte
	first, err := headerplan.PrependRemoval(first, names)
	if err == nil {
		stage, err = envoy.Marshal(first)
	}
	if err != nil {
		g.close(notEnforcedProblem("all requests are denied, because forged headers cannot be removed: " + err.Error()))
	}
	return slices.Insert(stages, 0, stage)
}

func headerUsageOf(a *record.Attached) headerplan.Check {
	out := headerplan.PolicyCheck(a.Policy.Name, a.Guard.Headers)
	out.Policy, out.ReportOnly = a.Policy, a.Guard.Reports
	out.Skippable = len(a.Guard.Anonymous) > 0 || hasField(*a, "satisfy")
	return out
}

// splitOffHeaderRemoval splits the filter configurations of a listener's AccessPolicy. The first one may only remove
// headers. If so, splitOffHeaderRemoval returns the names of those headers and the remaining configurations. Otherwise
// it returns no names and all configurations.
func splitOffHeaderRemoval(g *record.Guard) (removed []string, checks [][]byte) {
	n := g.Steps
	if g.Quota {
		n++
	}
	if len(g.Stages) <= n {
		return nil, g.Stages
	}
	return headerplan.RemovedInSlot(compiled.Filter(g.Stages[0])), g.Stages[1:]
}

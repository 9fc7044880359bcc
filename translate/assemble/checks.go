package assemble

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// ownerChecks are the checks that a listener has from its Gateway, or from its ListenerSet.
type ownerChecks struct {
	forged []string // the headers that are removed first
	checks []headerplan.Check
}

// addOwner fills the checks of one owner, and returns their stages. The first begins by removing forged headers.
func (g *listenerFilters) addOwner(o *ownerChecks, policies []*record.Attached, own *record.Filters) (stages [][]byte) {
	var claimed []string
	for _, a := range policies {
		if a.Guard.Reports && g.crowded {
			continue
		}
		if a.Guard.Problem != nil {
			g.close(*a.Guard.Problem)
		}
		removed, checks := splitStages(a.Guard)
		stages, g.refs = append(stages, checks...), append(g.refs, a.Guard.Refs...)
		o.checks, claimed = append(o.checks, checkOf(a)), slices.Concat(claimed, removed, checkOf(a).Identities())
	}
	for i := 0; own != nil && i < len(own.Run); i++ {
		check := filterkind.CheckIn(slotOf(own.Run[i].Config))
		stages, g.refs = append(stages, own.Run[i].Config), append(g.refs, own.Run[i].Backend)
		o.checks, claimed = append(o.checks, check), append(claimed, check.Identities()...)
	}
	o.forged = headerplan.Spare(headerplan.Forged(claimed, o.checks), g.checks)
	g.checks = append(g.checks, o.checks...)
	if len(o.forged) == 0 {
		return stages
	}
	return g.removeFirst(stages, o.forged)
}

// removeFirst returns stages that begin with the removal of headers.
func (g *listenerFilters) removeFirst(stages [][]byte, names []string) [][]byte {
	var first *anypb.Any
	if len(stages) > 0 {
		first, stages = slotOf(stages[0]), stages[1:]
	}
	var stage []byte
	first, err := headerplan.RemoveFirst(first, names)
	if err == nil {
		stage, err = envoy.Marshal(first)
	}
	if err != nil {
		g.close(notEnforced("all requests are denied, because forged headers cannot be removed: " + err.Error()))
	}
	return slices.Insert(stages, 0, stage)
}

func checkOf(a *record.Attached) headerplan.Check {
	out := headerplan.OfPolicy(a.Policy.Name, a.Guard.Headers)
	out.Policy, out.Reports = a.Policy, a.Guard.Reports
	out.Skippable = len(a.Guard.Anonymous) > 0 || hasField(*a, "satisfy")
	return out
}

// slotOf unmarshals the configuration of a slot. One that cannot be read is empty, and Envoy would reject it.
func slotOf(stage []byte) *anypb.Any {
	out := new(anypb.Any)
	if proto.Unmarshal(stage, out) != nil {
		out.Reset()
	}
	return out
}

// splitStages returns the headers that a listener's policy removes in a first stage, and its other stages.
func splitStages(g *record.Guard) (removed []string, checks [][]byte) {
	n := g.Steps
	if g.Quota {
		n++
	}
	if len(g.Stages) <= n {
		return nil, g.Stages
	}
	return headerplan.RemovedInSlot(slotOf(g.Stages[0])), g.Stages[1:]
}

package coming

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// foreseen returns the function of a row for a change of assembly's own rules.
func foreseen(affects func(assemble.Foreseen) bool) func(stored, record.Key, any) bool {
	return func(all stored, k record.Key, _ any) bool {
		return k.Kind != record.KindPolicy && affects(all.assembled.Foresee(k))
	}
}

// namesAbsentSection reports whether an AccessPolicy names a section that its route or ListenerSet lacks.
func namesAbsentSection(all stored, k record.Key, value any) bool {
	p, ok := value.(*record.Policy)
	return ok && p.Object.Kind == record.AccessPolicy && slices.ContainsFunc(p.Targets, func(t record.Target) bool {
		if t.Kind == "Gateway" || t.Section == "" || t.Problem == nil {
			return false
		}
		target, _ := translate.RecordOf(k.Cluster, event.Event{Kind: t.Kind, Namespace: k.Namespace, Name: t.Name})
		served, _ := all.assembled.InEffect("", target)
		return served.Value != nil // The object exists, so its section is what the policy does not find.
	})
}

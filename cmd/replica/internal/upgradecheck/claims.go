package upgradecheck

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// affectsIfPredicted returns a function for behaviourChange.affects, for a change that package assemble implements. The
// returned function has package assemble predict what the upgrade changes for an object, and tests that prediction with
// the given predicate.
func affectsIfPredicted(affects func(assemble.Foreseen) bool) func(recordSource, record.Key, any) bool {
	return func(all recordSource, k record.Key, _ any) bool {
		return k.Kind != record.KindPolicy && affects(all.assembled.Foresee(k))
	}
}

// targetsMissingSection reports whether an AccessPolicy targets an existing route or ListenerSet with a sectionName
// that matches none of its rules or listeners.
func targetsMissingSection(all recordSource, k record.Key, value any) bool {
	p, ok := value.(*record.Policy)
	return ok && p.Object.Kind == record.AccessPolicy && slices.ContainsFunc(p.Targets, func(t record.Target) bool {
		if t.Kind == "Gateway" || t.Section == "" || t.Problem == nil {
			return false
		}
		target, _ := translate.RecordOf(k.Cluster, event.Event{Kind: t.Kind, Namespace: k.Namespace, Name: t.Name})
		served, _ := all.assembled.InEffect("", target)
		return served.Value != nil // The target exists, so the problem must be the section.
	})
}

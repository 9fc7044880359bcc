package coming

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// foreseen returns the function of a row for a change of assembly's own rules.
func foreseen(affects func(assemble.Foreseen) bool) func(stored, record.Key, any) bool {
	return func(all stored, k record.Key, _ any) bool {
		return k.Kind != record.KindPolicy && affects(all.assembled.Foresee(k))
	}
}

// namesAbsentSection reports whether an AccessPolicy names a section that its route or ListenerSet lacks.
func namesAbsentSection(_ stored, _ record.Key, value any) bool {
	p, ok := value.(*record.Policy)
	return ok && p.Object.Kind == record.AccessPolicy && slices.ContainsFunc(p.Targets, func(t record.Target) bool {
		return t.Kind != "Gateway" && t.Problem != nil && strings.Contains(t.Problem.Message, "correct sectionName")
	})
}

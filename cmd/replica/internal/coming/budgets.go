package coming

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// exceedsBudgets reports whether a route costs its requests or its Gateway more than its namespace may.
func exceedsBudgets(all stored, k record.Key, _ any) bool { return all.assembled.ExceedsBudgets(k) }

// scansTooOften reports whether an object has, or is, an AccessPolicy whose matches cost a request too much.
func scansTooOften(_ stored, _ record.Key, value any) bool {
	policies := record.PoliciesIn(value)
	if p, ok := value.(*record.Policy); ok && p.Global != nil {
		policies = []record.Attached{p.Global.Attached}
	}
	return slices.ContainsFunc(policies, func(a record.Attached) bool {
		return a.Enforces() && a.Guard.Scans() > record.MaxScans
	})
}

package upgradecheck

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// exceedsBudgets reports whether a route exceeds its namespace's budget for the cost per request or per Gateway.
func exceedsBudgets(all recordSource, k record.Key, _ any) bool {
	return all.assembled.ExceedsBudgets(k)
}

// exceedsScanLimit reports whether an object is, or has, an AccessPolicy whose matches need more than record.MaxScans
// scans per request.
func exceedsScanLimit(_ recordSource, _ record.Key, value any) bool {
	policies := record.PoliciesIn(value)
	if p, ok := value.(*record.Policy); ok && p.Global != nil {
		policies = []record.Attached{p.Global.Attached}
	}
	return slices.ContainsFunc(policies, func(a record.Attached) bool {
		return a.Enforces() && a.Guard.Scans() > record.MaxScans
	})
}

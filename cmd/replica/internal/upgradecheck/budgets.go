package upgradecheck

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// exceedsNamespaceBudgets reports whether a route exceeds either of two limits on its namespace: the number of regular
// expression scans per request, or the number of copies of AccessPolicies in a Gateway's Envoy configuration.
func exceedsNamespaceBudgets(all recordSource, k record.Key, _ any) bool {
	return all.assembled.ExceedsBudgets(k)
}

// exceedsScanLimit reports whether an object is, or has, an AccessPolicy that could scan a request's path or headers
// more than record.MaxScans times.
func exceedsScanLimit(_ recordSource, _ record.Key, value any) bool {
	policies := record.PoliciesIn(value)
	if p, ok := value.(*record.Policy); ok && p.Global != nil {
		policies = []record.Attached{p.Global.Attached}
	}
	return slices.ContainsFunc(policies, func(a record.Attached) bool {
		return a.Enforces() && a.Guard.Scans() > record.MaxScans
	})
}

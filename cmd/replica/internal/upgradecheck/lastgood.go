package upgradecheck

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// servesLastGoodWithPolicy reports whether an object has an AccessPolicy, and its last good version is served instead
// of its newest version. Such an object is at risk, because the upgrade recompiles only the newest version. Afterwards,
// package assemble cannot verify that both versions have the same access checks, and may deny all requests.
func servesLastGoodWithPolicy(all recordSource, k record.Key, value any) bool {
	if !slices.ContainsFunc(record.PoliciesIn(value), record.Attached.Enforces) {
		return false
	}
	served, _ := all.assembled.InEffect("", k)
	return served.Pending != "" && !served.RolledBack && !served.Degraded
}

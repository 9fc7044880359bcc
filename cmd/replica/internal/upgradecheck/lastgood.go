package upgradecheck

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// servesLastGoodWithPolicy reports whether an object with an AccessPolicy is served in its last good version. That
// version is not recompiled, so after the upgrade package assemble cannot verify that it has the same checks as the
// newest version.
func servesLastGoodWithPolicy(all recordSource, k record.Key, value any) bool {
	if !slices.ContainsFunc(record.PoliciesIn(value), record.Attached.Enforces) {
		return false
	}
	served, _ := all.assembled.InEffect("", k)
	return served.Pending != "" && !served.RolledBack && !served.Degraded
}

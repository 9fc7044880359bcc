package coming

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// fallsBack reports whether an object with an AccessPolicy is served in its last good version. That version is not
// compiled again, so assembly can no longer tell that it has the same checks as the newest one.
func fallsBack(all stored, k record.Key, value any) bool {
	if !slices.ContainsFunc(record.PoliciesIn(value), record.Attached.Enforces) {
		return false
	}
	served, _ := all.assembled.InEffect("", k)
	return served.Pending != "" && !served.RolledBack && !served.Degraded
}

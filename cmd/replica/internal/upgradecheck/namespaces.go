// SPDX-License-Identifier: Apache-2.0

package upgradecheck

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// isUnlistedDefaultGateway reports whether an object is a default Gateway outside allowed.namespaces.
func isUnlistedDefaultGateway(_ recordSource, _ record.Key, value any) bool {
	g, ok := value.(*record.Gateway)
	return ok && slices.ContainsFunc(g.Problems, isNotListed)
}

// isUnlistedHostname reports whether an object is an XBackend with a hostname, outside the processorNamespaces of a
// Gateway that uses it.
func isUnlistedHostname(all recordSource, k record.Key, value any) bool {
	if p, ok := value.(*record.Policy); !ok || p.Object.Kind != "XBackend" {
		return false
	}
	status, _ := all.assembled.PolicyStatus(k)
	return slices.ContainsFunc(status.Ancestors, func(a assemble.PolicyAncestor) bool {
		return slices.ContainsFunc(a.Problems, isNotListed)
	})
}

func isNotListed(p record.Problem) bool { return p.Reason == record.ReasonNamespaceNotListed }

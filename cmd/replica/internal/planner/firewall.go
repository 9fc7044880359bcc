// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/fleetgate/fleetgate/translate/record"
)

// lostFirewall describes how the policy's firewall inspects less after the change. Its argument is the policy as it is
// after the change, or nil if the policy no longer applies.
func (c policyChange) lostFirewall(same *enforcedPolicy) []string {
	losses := func(q enforcedPolicy) []string {
		return accessPolicyTable.describeLosses(record.FieldFirewall+".", c.leaves, q.leaves)
	}
	// References without a namespace mean other objects in a policy of another namespace.
	keeps := func(q enforcedPolicy) bool {
		return q.hasFirewall() && q.Policy.Namespace == c.Policy.Namespace && len(losses(q)) == 0
	}
	switch {
	case !c.hasFirewall() || slices.ContainsFunc(c.after.accessPolicies, keeps):
		return nil
	case same != nil && same.hasFirewall():
		return losses(*same)
	}
	return []string{c.describeField(record.FieldFirewall)}
}

func (g enforcedPolicy) hasFirewall() bool { return g.storedSpec != nil && g.access.Firewall != nil }

// mayEnlarge returns the rule for a size that may grow but not shrink. The argument is the size's default.
func mayEnlarge(absent string) leafRule {
	return func(was, now any) bool {
		before, errBefore := resource.ParseQuantity(fmt.Sprint(cmp.Or(was, any(absent))))
		after, errAfter := resource.ParseQuantity(fmt.Sprint(cmp.Or(now, any(absent))))
		return errBefore == nil && errAfter == nil && after.Cmp(before) >= 0
	}
}

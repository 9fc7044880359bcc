// SPDX-License-Identifier: Apache-2.0

package status

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// settleDNS returns the wanted conditions with the DNS condition moved to the end. CLI commands show only the first
// failing condition, so a DNS problem would otherwise hide other problems.
//
// The wanted DNS condition is Unknown until a new leader has read the DNS records. Meanwhile, settleDNS keeps the
// object's present DNS condition, if that is for the same generation. A present condition with the reason NotConfigured
// or NotAllowed is not kept. Those reasons depend only on --dns-domains, so the new leader would already have reported
// them if they still applied.
func settleDNS(want, present []metav1.Condition) []metav1.Condition {
	i := slices.IndexFunc(want, func(c metav1.Condition) bool { return c.Type == record.ConditionDNS })
	if i < 0 {
		return want
	}
	c := want[i]
	if before := meta.FindStatusCondition(present, c.Type); before != nil && c.Status == metav1.ConditionUnknown &&
		before.ObservedGeneration == c.ObservedGeneration && before.Reason != "NotConfigured" &&
		before.Reason != "NotAllowed" {
		c = *before
	}
	return append(slices.Concat(want[:i], want[i+1:]), c)
}

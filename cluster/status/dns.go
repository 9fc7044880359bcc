// SPDX-License-Identifier: Apache-2.0

package status

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// settleDNS moves the DNS condition to the end of want, because CLI commands show only the first bad condition.
//
// The condition is Unknown while a new leader has not read the DNS records. In that case, settleDNS keeps the present
// condition if it has the same generation. It does not keep a refusal based on --dns-domains (NotConfigured or
// NotAllowed), because the new leader would already have reported the refusal if it still applied.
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

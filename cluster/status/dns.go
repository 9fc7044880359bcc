// SPDX-License-Identifier: Apache-2.0

package status

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// settleDNS moves the condition about DNS to the end, because commands show the first bad one. If it is Unknown, as for
// a leader that has not read the records yet, the present one of the same generation stays. A refusal by the domains
// does not, since that leader would have repeated it.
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

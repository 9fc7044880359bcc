// SPDX-License-Identifier: Apache-2.0

package status

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

func TestANewLeaderKeepsTheConditionAboutDNS(t *testing.T) {
	present := []metav1.Condition{{Type: record.ConditionDNS, Status: "True", ObservedGeneration: 1}}
	for _, c := range []struct {
		status, want metav1.ConditionStatus
		generation   int64
	}{{"Unknown", "True", 1}, {"Unknown", "Unknown", 2}, {"False", "False", 1}} {
		got := settleDNS([]metav1.Condition{{Type: record.ConditionDNS, Status: c.status, ObservedGeneration: c.generation},
			{Type: ConditionRouteProgrammed}}, present)
		if len(got) != 2 || got[1].Status != c.want {
			t.Errorf("%+v: %+v", c, got)
		}
	}
	if got := merge(present, nil, metav1.Time{}); len(got) != 0 {
		t.Errorf("a Gateway that no longer takes part leaves %+v", got)
	}
}

func TestANewLeaderDropsARefusalByEarlierDomains(t *testing.T) {
	for reason, want := range map[string]string{"NotConfigured": "Pending", "NotAllowed": "Pending",
		"NoAddress": "NoAddress"} {
		got := settleDNS([]metav1.Condition{{Type: record.ConditionDNS, Status: "Unknown", Reason: "Pending"}},
			[]metav1.Condition{{Type: record.ConditionDNS, Status: "False", Reason: reason}})
		if got[0].Reason != want {
			t.Errorf("after %s: %+v", reason, got)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package statusview

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestResolvedRefsStandsOnlyForAnObjectWithoutOtherFaults(t *testing.T) {
	conditions := []metav1.Condition{{Type: "Accepted", Status: "False", Reason: "Invalid", Message: "refused"},
		{Type: "ResolvedRefs", Status: "False", Reason: "InvalidDataRef", Message: "no users"}}
	secret := record.Cause{Kind: "Secret", Namespace: "shop", Name: "users"}
	missing := record.Problem{Condition: "ResolvedRefs", Reason: "InvalidDataRef"}
	other := record.Problem{Condition: "Accepted", Reason: "Invalid"}
	refers := other.CausedBy(record.CodeUnresolvedRefs, record.Cause{})
	notFound := missing.CausedBy(record.CodeReferentNotFound, secret)
	for name, c := range map[string]struct {
		problems      []record.Problem
		message, code string
		cause         record.Cause
	}{
		"one fault":      {[]record.Problem{notFound, refers}, "refused: no users", record.CodeReferentNotFound, secret},
		"two faults":     {[]record.Problem{notFound, refers, other}, "refused; no users", "", record.Cause{}},
		"below level 10": {[]record.Problem{missing, other}, "refused; no users", "", record.Cause{}},
	} {
		got := api.Cause(Conditions(conditions, c.problems))
		if got.Message != c.message || got.Code != c.code || got.Cause != c.cause {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

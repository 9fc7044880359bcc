// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

func TestProofGoesOnOnlyAfterALastingRefusal(t *testing.T) {
	forbidden := apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("not yet"))
	for _, c := range []struct {
		kind    string
		failure error
		excused bool
	}{
		{"HTTPRoute", forbidden, true},
		{"HTTPRoute", apierrors.NewInternalError(errors.New("the webhook is down")), true},
		{"HTTPRoute", kubeclient.ErrFull, true},
		{"HTTPRoute", apierrors.NewTooManyRequests("busy", 1), false},
		{"HTTPRoute", context.DeadlineExceeded, false},
		{access.name, forbidden, false},
	} {
		r := &runner{Source: &Source{kept: map[*kind]*kept{access: {}}}, failing: map[string]time.Time{}}
		f, began := &follower{kind: kindOf(c.kind), failure: c.failure}, time.Now()
		if r.passes(&proof{}, f, began) || r.passes(&proof{}, f, began.Add(forbiddenPatience-1)) {
			t.Errorf("%s passes at once after: %v", c.kind, c.failure)
		}
		if got := r.passes(&proof{}, f, began.Add(forbiddenPatience)); got != c.excused {
			t.Errorf("%s passes later: %t, want %t, after: %v", c.kind, got, c.excused, c.failure)
		}
		if r.hidden = map[string]bool{"": true}; f.kind == access && !r.passes(&proof{}, f, began) {
			t.Error("hidden AccessPolicies hold up a proof")
		}
	}
}

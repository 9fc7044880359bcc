package shard

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/event"
)

// TestWeightsFollowTheObjects: creations and deletions change the weights; an update or a second deletion does not.
func TestWeightsFollowTheObjects(t *testing.T) {
	c := newCache()
	route := func(name string, there bool) event.Event {
		e := event.Event{Kind: "HTTPRoute", Namespace: "shop", Name: name}
		if there {
			e.Object = &gatewayv1.HTTPRoute{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}}
		}
		return e
	}
	for _, step := range []struct {
		event event.Event
		want  map[string]uint64
	}{
		{route("a", true), map[string]uint64{"": 1, "shop": 1}},
		{route("a", true), map[string]uint64{"": 1, "shop": 1}},
		{route("b", true), map[string]uint64{"": 1, "shop": 2}},
		{route("a", false), map[string]uint64{"": 1, "shop": 1}},
		{route("a", false), map[string]uint64{"": 1, "shop": 1}},
		{route("b", false), map[string]uint64{"": 1}},
	} {
		c.observe([]event.Event{step.event}, true, nil, nil)
		if got, _ := c.weights(); !cmp.Equal(got, step.want) {
			t.Errorf("after %+v: %v, want %v", step.event, got, step.want)
		}
	}
}

// TestWeightsAreRarelyCopied: each copy of the weights leads to a new plan. The namespaces in all copies that are made
// for a number of new ones do not depend on how many there are.
func TestWeightsAreRarelyCopied(t *testing.T) {
	for _, n := range []int{500, 5000} {
		c, copied, last := newCache(), 0, 0
		for i := range n + 500 {
			c.observe([]event.Event{namespaceNamed(fmt.Sprint("t", i))}, true, nil, nil)
			w, _ := c.weights()
			if i >= n && len(w) != last {
				copied += len(w)
			}
			if last = len(w); i+2-last > (i+2)/50 {
				t.Fatalf("the weights have %d of %d namespaces", last, i+2)
			}
		}
		if copied > 2*staleShare*500 {
			t.Errorf("500 more namespaces among %d: %d are copied", n, copied)
		}
	}
}

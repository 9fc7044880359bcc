package registry

import (
	"fmt"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/event"
)

// TestPausedClusterIsServedOn: changes by users are withheld until the end of a pause, and then only the newest version
// of each object is delivered. Changes of endpoints are delivered at once.
func TestPausedClusterIsServedOn(t *testing.T) {
	var got []string
	v := &valve{deliver: func(events []event.Event, synced bool) {
		for _, e := range events {
			version := "gone"
			if e.Object != nil {
				version = e.Object.GetResourceVersion()
			}
			got = append(got, fmt.Sprintf("%s/%s %s %t", e.Kind, e.Name, version, synced))
		}
	}}
	of := func(kind, name, version string) event.Event {
		e := event.Event{Kind: kind, Name: name}
		if version != "" {
			e.Object = &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{ResourceVersion: version}}
		}
		return e
	}
	for _, step := range []struct {
		name string
		do   func()
		want []string
	}{
		{"before", func() { v.pass([]event.Event{of("HTTPRoute", "a", "1")}, true) }, []string{"HTTPRoute/a 1 true"}},
		{"paused", func() {
			v.pause(true)
			v.pass([]event.Event{of("HTTPRoute", "a", "2"), of("EndpointSlice", "e", "3"), of("Gateway", "g", "4")}, true)
			v.pass([]event.Event{of("HTTPRoute", "a", "")}, true)
			v.pause(true) // another change of the registration
		}, []string{"EndpointSlice/e 3 false"}},
		{"resumed", func() { v.pause(false) }, []string{"HTTPRoute/a gone true", "Gateway/g 4 true"}},
		{"after", func() { v.pause(false); v.pass([]event.Event{of("Gateway", "g", "5")}, true) }, []string{"Gateway/g 5 true"}},
	} {
		got = nil
		if step.do(); !slices.Equal(got, step.want) {
			t.Errorf("%s: %q, want %q", step.name, got, step.want)
		}
	}
}

package assemble_test

import (
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
)

// TestMeasureLimits serves as many objects as a limit of `serve --limit` allows, and one more, which must be the only
// one that is refused. With FLEETGATE_MEASURE, the limits have their default values, and else a hundredth of them.
func TestMeasureLimits(t *testing.T) {
	part := 100
	if os.Getenv("FLEETGATE_MEASURE") != "" {
		part = 1
	}
	limits := translate.Limits{Routes: 10_000 / part, Gateways: 1000 / part, ListenerSets: 1000 / part}
	maxCertificates := assemble.DefaultCertificates / part
	sets := many{shared: []template{class, gateway("infra", "gw", allowsSets, http)}, item: []template{
		listenerSet("shop", "l$N", https("https", "t$N.example.com", "{name: t$N}")), secret("shop", "t$N")}}
	fleets := many{shared: []template{class}, item: []template{gateway("shop", "g$N", "", http)}}
	for _, c := range []struct {
		limit string
		n     int
		of    many
	}{
		{"routes", limits.Routes, services()},
		{"gateways", limits.Gateways, fleets},
		{"listener-sets", limits.ListenerSets, sets},
		{"certificates", maxCertificates, tenants("", "t$N.example.com", nil)},
	} {
		t.Run(c.limit, func(t *testing.T) {
			empty := heap()
			s := newSite(limits, maxCertificates)
			objects := c.of.start(t, c.n)
			began := time.Now()
			start := s.measure(t, objects)
			took := time.Since(began)
			t.Logf("%d served after %v, with %.1f MiB of heap and %.1f MiB of configuration", c.n,
				took.Round(time.Millisecond), (heap()-empty)/(1<<20), start[bytesSent]/(1<<20))

			more := s.apply(objectsOf(t, c.n, 1, c.of.item...))
			refusal := func(message string) bool { return strings.Contains(message, "--limit "+c.limit+"=N") }
			if !slices.ContainsFunc(more.complaints(), refusal) {
				t.Errorf("one more is not refused with the name of its limit: %q", more.complaints())
			}
			for _, k := range s.state.Objects() {
				status, _ := s.status(k)
				complaints := step{statuses: []any{status}}.complaints()
				if len(complaints) > 0 && !strings.Contains(k.String(), fill("$N", c.n, 1)) {
					t.Fatalf("%v is refused instead of the newest: %q", k, complaints)
				}
			}
		})
	}
}

// heap returns the bytes that are in use.
func heap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

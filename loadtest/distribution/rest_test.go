package distribution

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/local"
)

// TestMeasureRest compares three idle replicas with those of a release, which run at the same time.
func TestMeasureRest(t *testing.T) {
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	release, routes, period := "942debe7", 2, time.Second // Other tests build the last release too.
	if measuring() {
		release, routes, period = "796809f4", 1000, 2*time.Minute // The longest cycle of a replica.
	}
	old, err := build.EarlierProgram(t.Context(), release, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	w := newWatched(t, 1, routes)
	var groups []*local.Group
	var requests [2]atomic.Int64
	for i, program := range []string{old, ""} {
		p := w.Proxy(t, i)
		p.Set(func(to http.ResponseWriter, r *http.Request, next http.Handler) {
			requests[i].Add(1)
			next.ServeHTTP(to, r)
		})
		w.clusters = []any{w.cluster(0, p.Config)}
		groups = append(groups, w.start(program, 3))
		if requests[i].Load() == 0 {
			t.Fatal("the requests of a group are not counted")
		}
	}
	time.Sleep(period / 4) // Replicas review statuses and return memory after a start.
	usage := func() (out [2]local.Usage) {
		for i, g := range groups {
			if out[i], err = g.Usage(); err != nil {
				t.Fatal(err)
			}
		}
		return out
	}
	for range 3 {
		before, theirs, ours := usage(), requests[0].Load(), requests[1].Load()
		time.Sleep(period)
		after := usage()
		was, is := after[0].CPU-before[0].CPU, after[1].CPU-before[1].CPU
		t.Logf("%.4f cores and %d MiB, against %.4f cores and %d MiB of %s: %.2f times its CPU",
			is.Seconds()/period.Seconds(), after[1].Memory>>20, was.Seconds()/period.Seconds(), after[0].Memory>>20,
			release, is.Seconds()/was.Seconds())
		t.Logf("%d requests to the API server in %v, against %d", requests[1].Load()-ours, period,
			requests[0].Load()-theirs)
		if is <= 0 || was <= 0 {
			t.Error("a group uses no CPU time, so it does not run")
		}
	}
}

package kube

import (
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// TestMeasureDefaultBudget fills a cluster's budget at its default values, without an API server, and logs the memory
// that the source then holds. Its objects compress well, so those of a real cluster take more. As a test, it fills a
// hundredth.
func TestMeasureDefaultBudget(t *testing.T) {
	objects, bytes := kubeclient.DefaultObjects, kubeclient.DefaultBytes
	cluster := kubeclient.Cluster{Name: "c", Connect: &rest.Config{Host: "https://api.example"},
		Logger: slog.New(slog.DiscardHandler)}
	if os.Getenv("FLEETGATE_MEASURE") != "1" {
		objects, bytes = objects/100, bytes/100
		cluster.MaxObjects, cluster.MaxBytes = objects, bytes
	}
	const large = 256 << 10
	for name, c := range map[string]struct{ size, least, most int }{
		"objects":   {0, objects, objects},
		"megabytes": {large, bytes / large * 99 / 100, bytes / large},
	} {
		s, err := New(cluster, nil)
		if err != nil {
			t.Fatal(err)
		}
		r, f := &runner{Source: s, crowded: map[*follower]bool{}}, &follower{kind: kindOf("HTTPRoute")}
		for i := range c.most + 1 {
			r.handleDelta(delta{from: f, changed: routeOfSize(fmt.Sprint("r", i), 1, c.size)})
			r.events, r.fresh = nil, nil
		}
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		kept := len(s.kept[f.kind].objects)
		t.Logf("%s: %d objects are kept in %d MiB", name, kept, m.HeapAlloc>>20)
		p := s.Problems()
		if kept < c.least || kept > c.most || len(p) != 1 || !strings.Contains(p[0].Message, "--limit") {
			t.Errorf("%s: want %d to %d objects, and one problem: %v", name, c.least, c.most, p)
		}
	}
}

package serving

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds"
)

// A fleet waits for its own cluster and for those that it imports from. Their owners probe no other cluster, and an
// owner that is down delays no other fleet.
func TestFleetWaitsOnlyForItsClusters(t *testing.T) {
	c := newClusterset(t, "down", "exporter", "importer", "plain")
	c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Newest}})
	for _, name := range c.names {
		c.put(name, web(name == "importer", name == "exporter", 1))
	}
	var mu sync.Mutex
	var p *Pipeline
	touched := map[string]bool{}
	touch := func(what string) { mu.Lock(); defer mu.Unlock(); touched[what] = true }
	all := func() ([]store.Shard, uint64) { _, shards := c.DB.Table(); return shards, c.DB.Applied() }
	p = c.start(Config{XDS: xds.Config{WaitCaughtUp: func(context.Context, string) error { return nil }},
		Heard: func(_ context.Context, cluster string) time.Time { touch("probed " + cluster); return time.Now() },
		AskOwner: func(ctx context.Context, replica string, body []byte) ([]byte, error) {
			if touch("asked " + replica); replica == "down" {
				return nil, errors.New("no answer")
			}
			return p.HandleOwner(all)(ctx, "", body)
		}})
	p.Load()
	for cluster, want := range map[string][]string{"plain": {"asked plain", "probed plain"},
		"importer": {"asked exporter", "asked importer", "probed exporter", "probed importer"}} {
		clear(touched)
		var last xds.Confirmed
		p.confirm(t.Context(), cluster+"/default/gw", func(c xds.Confirmed) { last = c })
		if got := slices.Sorted(maps.Keys(touched)); !slices.Equal(got, want) || !last.Others {
			t.Errorf("cluster %s: %v, want %v; confirmed: %t", cluster, got, want, last.Others)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	rounds := 0
	p.confirm(ctx, "down/default/gw", func(c xds.Confirmed) {
		if rounds++; c.Others {
			t.Error("a cluster is confirmed without its owner")
		} else if rounds == 3 {
			cancel()
		}
	})
	if ctx.Err() == nil {
		t.Error("a fleet has not waited for its owner")
	}
}

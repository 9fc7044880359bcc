package edge

import (
	"maps"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

func (h *home) drain(cluster string, percent int) {
	h.t.Helper()
	c, _ := h.db.Cluster(cluster)
	c.Name, c.Drained = cluster, percent
	h.do(store.Command{Cluster: &store.ClusterCommand{Cluster: c, Expect: c.Modified}})
}

func hasDrains(t *testing.T, db *store.Store, want map[string]int) {
	t.Helper()
	got := map[string]int{}
	for _, d := range db.Drains() {
		got[d.Cluster] = d.Percent
	}
	if !maps.Equal(got, want) || db.Level() != format.Draining {
		t.Errorf("the edge replica has the drains %v at level %d, want %v", got, db.Level(), want)
	}
}

// TestEdgeReplicaKeepsTheDrainsThatConcernIt: those of its cluster, and of the clusters that it imports from.
func TestEdgeReplicaKeepsTheDrainsThatConcernIt(t *testing.T) {
	h := newHome(t, "group")
	h.do(store.Command{Level: &store.LevelCommand{Level: format.Draining}})
	for _, c := range []string{"east", "west", "secretive"} {
		h.add(c)
		h.drain(c, 10)
	}
	h.put("west", set(key("west", record.KindExport, "cart"), "x"))
	dir := t.TempDir()
	f, stop := h.follow(dir, "east")
	caughtUp(t, f)
	hasDrains(t, f.Store, map[string]int{"east": 10})
	h.put("east", set(key("east", record.KindBackend, "ServiceImport:cart/80/auto"), "import"))
	caughtUp(t, f)
	hasDrains(t, f.Store, map[string]int{"east": 10, "west": 10})
	h.drain("west", 100)
	caughtUp(t, f)
	stop()

	h.drain("east", 0)
	alone := open(t, dir)
	hasDrains(t, alone, map[string]int{"east": 10, "west": 100})
	if err := alone.Close(); err != nil {
		t.Fatal(err)
	}
	f, stop = h.follow(dir, "east")
	defer stop()
	caughtUp(t, f)
	hasDrains(t, f.Store, map[string]int{"east": 0, "west": 100})
}

// TestDrainsOfAPartFollowItsEvents: a drain is sent with its own event, and only while its cluster exports to this one.
func TestDrainsOfAPartFollowItsEvents(t *testing.T) {
	h := newHome(t, "group")
	h.do(store.Command{Level: &store.LevelCommand{Level: format.Draining}})
	h.add("east")
	h.add("west")
	imported := key("east", record.KindBackend, "ServiceImport:cart/80/auto")
	h.put("west", set(key("west", record.KindExport, "cart"), "x"))
	h.put("east", set(imported, "import"))
	p, _, err := newPart(h.db, "east", func(store.Change) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	events, cancel := h.db.Subscribe()
	defer cancel()
	h.put("west", set(key("west", record.KindExport, "cart"), "y"))
	h.drain("west", 100)
	h.put("east", store.Op{Key: imported})
	for i, want := range []int{0, 1, 0} {
		if _, err := p.changes(<-events); err != nil || len(p.drains()) != want {
			t.Errorf("after event %d, the drains are %v, want %d: %v", i, p.drains(), want, err)
		}
	}
}

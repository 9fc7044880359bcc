package propagation

import (
	"math"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

const east, west = "east/shop/web", "west/shop/web"

// group is a leader whose fleets have the proxies that a test gives them.
type group struct {
	*Tracker
	t *testing.T

	mu       sync.Mutex
	acked    map[string][]uint64 // by fleet, for each proxy
	rejects  record.Key
	modified uint64
	observed [][]api.Stage
}

func (g *group) AckedIndex(fleet string) (uint64, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.acked[fleet]) == 0 {
		return 0, false
	}
	return slices.Min(g.acked[fleet]), g.rejects != record.Key{}
}

func (g *group) Converged(fleet string, index uint64, part record.Key) (c status.Convergence) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, acked := range g.acked[fleet] {
		c.Counted++
		if acked >= index {
			c.Acked++
		}
	}
	if part == g.rejects && part.Name != "" {
		c.Rejected = "no"
	}
	return c
}

// leading runs a test in a bubble. The fleets east and west have two proxies each, which have ACKed index 5.
func leading(t *testing.T, test func(*group)) {
	synctest.Test(t, func(t *testing.T) {
		g := &group{t: t, acked: map[string][]uint64{east: {5, 5}, west: {5, 5}}}
		g.Tracker = New(Config{Fleets: g, ModifiedIndex: func(record.Key) uint64 { return g.modified },
			Observe: func(s []api.Stage) { g.observed = append(g.observed, s) }})
		g.BeginTerm(func() map[string]uint64 { return map[string]uint64{east: 5, west: 5} })
		go g.Run(t.Context())
		synctest.Wait()
		test(g)
	})
}

func keyOf(cluster string) record.Key {
	return record.Key{Cluster: cluster, Namespace: "shop", Kind: record.KindRoute, Name: "HTTPRoute/web"}
}

func edit(index uint64, k record.Key) store.Event {
	r := &store.Record{Key: k, Modified: index, Cur: store.Content{Hash: "new"}}
	return store.Event{Index: index, Changes: []store.Change{{Index: index, Key: k, Record: r}}}
}

func (g *group) step(fleets map[string]uint64, events ...store.Event) {
	g.Assembled(events, time.Now(), fleets)
	synctest.Wait()
}

func (g *group) ack(fleet string, indexes ...uint64) {
	g.mu.Lock()
	g.acked[fleet] = indexes
	g.mu.Unlock()
	g.NotifyReport(fleet)
	synctest.Wait()
}

func (g *group) shows(index uint64, cluster, want string) api.Liveness {
	g.t.Helper()
	got := g.Liveness([]Change{{index, keyOf(cluster)}})[0]
	if got.String() != want {
		g.t.Errorf("index %d is %q, want %q", index, got.String(), want)
	}
	return got
}

func TestChangeIsLiveWithTheLastAck(t *testing.T) {
	leading(t, func(g *group) {
		now, e := time.Now(), edit(6, keyOf("east"))
		e.Put = &store.PutCommand{Received: now.Add(-7 * time.Second).UnixMicro(),
			Proposed: now.Add(-3 * time.Second).UnixMicro()}
		g.Assembled([]store.Event{e}, now.Add(-time.Second), map[string]uint64{east: 6})
		g.ack(east, 6, 5)
		time.Sleep(8500 * time.Millisecond)
		g.shows(6, "east", "1/2, waiting")
		if lag := g.Lag(); !reflect.DeepEqual(lag, map[string]time.Duration{"east": 8500 * time.Millisecond}) {
			t.Errorf("the lag is %v", lag)
		}
		g.ack(east, 6, 6)
		g.ack(east, 6, 6, 0) // a proxy that starts later does not count
		want := []api.Stage{{Name: "compile", Seconds: 4}, {Name: "commit", Seconds: 2}, {Name: "assemble", Seconds: 1},
			{Name: "ack", Seconds: 8.5}}
		if got := g.shows(6, "east", "2/2 after 15.500s"); !reflect.DeepEqual(got.Stages, want) ||
			!got.Time.Equal(time.Now()) || !reflect.DeepEqual(g.observed, [][]api.Stage{want}) || len(g.Lag()) > 0 {
			t.Errorf("it is live with %+v; observed %v, lag %v", got, g.observed, g.Lag())
		}
	})
}

func TestClockOfTheOwnerIsAhead(t *testing.T) {
	leading(t, func(g *group) {
		e, ahead := edit(6, keyOf("east")), time.Now().Add(time.Minute).UnixMicro()
		e.Put = &store.PutCommand{Received: ahead - 1000, Proposed: ahead}
		g.ack(east, 6, 6) // proxies of other replicas can be faster than the leader
		g.step(map[string]uint64{east: 6}, e)
		g.shows(6, "east", "2/2 after 0.001s")
	})
}

func TestClustersOfOneStepWaitOnlyForTheirFleets(t *testing.T) {
	leading(t, func(g *group) {
		g.step(map[string]uint64{east: 6, west: 7}, edit(6, keyOf("east")), edit(7, keyOf("west")))
		g.step(map[string]uint64{east: 8, west: 8}, edit(8, keyOf("east"))) // west imports it
		g.ack(east, 8, 8)
		g.shows(6, "east", "2/2 after 0.000s")
		g.shows(7, "west", "0/2, waiting")
		g.shows(8, "east", "2/4, waiting")
	})
}

func TestChangeThatNoProxyGetsIsNotLive(t *testing.T) {
	leading(t, func(g *group) {
		g.step(nil, edit(6, keyOf("east")))
		g.step(map[string]uint64{west: 7}, edit(7, keyOf("west")))
		g.mu.Lock()
		delete(g.acked, west) // no report says that they have stopped counting
		g.mu.Unlock()
		time.Sleep(2 * pendingAckPollInterval)
		synctest.Wait()
		g.shows(6, "east", "nothing sent")
		g.shows(7, "west", "no proxies")
		if len(g.observed) > 0 || len(g.Lag()) > 0 {
			t.Errorf("observed %v, lag %v", g.observed, g.Lag())
		}
	})
}

func TestRejectedChangeIsNotLive(t *testing.T) {
	leading(t, func(g *group) {
		g.step(map[string]uint64{east: 6}, edit(6, keyOf("east")))
		g.step(map[string]uint64{east: 7}, edit(7, keyOf("east")))
		g.ack(east, 7, 7) // a rejection does not hold the index back
		g.rejects, g.modified = keyOf("east"), 7
		g.shows(6, "east", "2/2 after 0.000s")
		g.shows(7, "east", "rejected")

		g.rejects = record.Key{} // they get the previous version instead
		pin := func(index uint64, hash string) {
			e := edit(7, keyOf("east"))
			e.Index, e.Changes[0].Index, e.Changes[0].Pins = index, index, []store.Pin{{Hash: hash, Reason: "no"}}
			g.step(nil, e)
		}
		pin(8, "old")
		g.shows(7, "east", "2/2 after 0.000s")
		pin(9, "new")
		g.shows(7, "east", "rejected")
	})
}

func TestNewLeaderKnowsNoEarlierChangeButSeesLag(t *testing.T) {
	leading(t, func(g *group) {
		g.step(map[string]uint64{east: 6}, edit(6, keyOf("east")))
		g.EndTerm()
		g.step(map[string]uint64{east: 7}, edit(7, keyOf("east")))
		g.BeginTerm(func() map[string]uint64 { return map[string]uint64{east: 7, west: 5} })
		time.Sleep(time.Minute)
		g.shows(6, "east", "<unknown>")
		g.shows(7, "east", "<unknown>")
		if lag := g.Lag(); !reflect.DeepEqual(lag, map[string]time.Duration{"east": time.Minute}) {
			t.Errorf("the lag is %v", lag)
		}
	})
}

func TestFrozenProxyCostsBoundedMemory(t *testing.T) {
	leading(t, func(g *group) {
		endpoints, last := record.Key{Cluster: "west", Kind: record.KindEndpoints}, uint64(0)
		for i := range uint64(3 * maxTrackedEntries) {
			last = 6 + 2*i
			g.Assembled([]store.Event{edit(last, keyOf("east")), edit(last+1, endpoints)}, time.Now(),
				map[string]uint64{east: last, west: last + 1})
			if i == 0 {
				time.Sleep(time.Minute)
			}
		}
		synctest.Wait()
		if len(g.entries) > maxTrackedEntries || len(g.pendingAcks[east]) > 2*maxTrackedEntries ||
			len(g.pendingAcks[west]) > 2 {
			t.Errorf("%d entries, and %d and %d waits", len(g.entries), len(g.pendingAcks[east]), len(g.pendingAcks[west]))
		}
		if lag := g.Lag(); lag["east"] != time.Minute || lag["west"] != time.Minute {
			t.Errorf("the lag is %v", lag)
		}
		g.ack(east, math.MaxUint64)
		g.shows(6, "east", "<unknown>")
		g.shows(last, "east", "1/1 after 0.000s")
	})
}

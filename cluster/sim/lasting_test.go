// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/fleet"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestLastingHistories judges a group while one or two faults last. A majority of its replicas stays well.
func TestLastingHistories(t *testing.T) {
	var c certificates
	c.issue(t)
	runSeeds(t, lastingSeeds, func(ctx context.Context, w *world) { playLasting(ctx, w, c) })
}

// lastingSeeds is the number of histories that `make test` runs: each of the lasting faults comes first in one.
var lastingSeeds = len(groupOutages) + len(sourceOutages)

const (
	lastingTime = time.Minute
	// changeLimit is how long a change may take to reach the log and every proxy, and a new proxy to start. It counts
	// from the beginning of the last fault at the earliest.
	changeLimit = 15 * time.Second
)

// outage is a fault of one replica that lasts until the history ends it.
type outage struct {
	name  string
	begin func(f *fleets, a *replica)
}

// groupOutages take a replica out of the group.
var groupOutages = []outage{
	{"fill the disk of", func(_ *fleets, a *replica) { d := a.volume(); d.set(&d.full, true) }},
	{"hang the disk of", func(_ *fleets, a *replica) { d := a.volume(); d.set(&d.hangs, true) }},
	{"isolate", func(f *fleets, a *replica) { f.isolate(a, true) }},
	{"silence", func(f *fleets, a *replica) { f.silence(a, true) }},
	{"cut the link between the leader and", func(f *fleets, a *replica) {
		if leader := f.leading(); leader != nil && leader != a {
			f.net.cut(link{a.pod, leader.pod}, true)
			f.net.cut(link{leader.pod, a.pod}, true)
		}
	}},
	{"kill", func(_ *fleets, a *replica) { a.stop(time.Hour, false) }},
	{"shut down", func(f *fleets, a *replica) { f.shutDown(a, time.Hour) }},
	{"wipe and isolate", func(f *fleets, a *replica) {
		f.isolate(a, true)
		<-a.life
		defer func() { a.life <- struct{}{} }()
		a.end(false)
		a.wipe()
	}},
	{"drop the connections to the leader, and move the proxies, new ones to", func(f *fleets, _ *replica) {
		if leader := f.leading(); leader != nil {
			f.filterInbound(leader, drops)
		}
		for _, b := range f.replicas { // A proxy that reconnects needs the leader's index.
			f.net.filter(link{proxyHost, b.pod}, refuses)
			f.net.filter(link{proxyHost, b.pod}, admits)
		}
	}},
}

// sourceOutages make a replica's view of the member cluster fall behind.
var sourceOutages = []outage{
	{"cut off the member cluster from", func(f *fleets, a *replica) { f.uplinks[a.n].set(true, 0) }},
	{"delay by 3 s the watches of", func(f *fleets, a *replica) { f.uplinks[a.n].set(false, 3*time.Second) }},
	{"stall the watch of routes of", func(f *fleets, a *replica) {
		if !f.identifies { // a directory has no watches
			f.uplinks[a.n].stall("HTTPRoute")
		}
	}},
	{"delay by 30 s the watches of", func(f *fleets, a *replica) { f.uplinks[a.n].set(false, 30*time.Second) }},
}

// lasting is a history of lasting faults.
type lasting struct {
	*fleets
	disturbed atomic.Pointer[time.Time] // when the last fault began
}

func playLasting(ctx context.Context, w *world, c certificates) {
	f, stop := newFleets(w, c)
	defer stop()
	l := &lasting{fleets: f}
	f.identifies = w.seed%3 == 1
	w.run(ctx)
	w.rest(ctx, f.unrest)
	during, end := context.WithTimeout(ctx, lastingTime)
	defer end()
	l.disturbed.Store(new(time.Now()))
	w.clients.Go(func() { l.changeRoutes(during) })
	w.clients.Go(func() { l.watchDelays(during) })
	sick := l.disturb(during)
	for n := 0; during.Err() == nil; n++ {
		l.startProxy(ctx, fmt.Sprint("new-", n, "-"), sick)
		sleep(during, upTo(w.rand, time.Duration(2+4*n)*time.Second))
	}
	w.clients.Wait()
	for i := range f.uplinks {
		f.uplinks[i].set(false, 0)
	}
	w.rest(ctx, f.unrest)
}

// disturb begins one or two faults, of which at most one takes a replica out of the group. It returns the replica of
// that fault, or else any. An outdated view is always followed by a fault that moves shards.
func (l *lasting) disturb(ctx context.Context) *replica {
	r := l.world.rand
	begin := func(o outage, a *replica) *replica {
		sleep(ctx, time.Second+upTo(r, 3*time.Second))
		l.journal.note("%s %s %s (leader: %t)", time.Now().Format("04:05.000"), o.name, a.pod, a == l.leading())
		l.disturbed.Store(new(time.Now()))
		o.begin(l.fleets, a)
		for _, ns := range namespaces { // so that every shard has a change that the replica misses
			l.cluster.putRoute(ns, r)
		}
		return a
	}
	first := int(l.seed % uint64(lastingSeeds))
	if first >= len(groupOutages) {
		a := begin(sourceOutages[first-len(groupOutages)], l.pick(r))
		return begin(groupOutages[r.IntN(len(groupOutages))], l.replicas[(a.n+1+r.IntN(2))%len(l.replicas)])
	}
	a := begin(groupOutages[first], l.pick(r))
	if r.IntN(3) == 0 {
		begin(sourceOutages[r.IntN(len(sourceOutages))], l.pick(r))
	}
	return a
}

// changeRoutes changes, deletes and creates routes, and changes endpoints, until ctx ends.
func (l *lasting) changeRoutes(ctx context.Context) {
	r := rand.New(rand.NewPCG(l.seed, 4))
	for ; ctx.Err() == nil; sleep(ctx, upTo(r, 2*time.Second)) {
		l.cluster.putRoute(served[r.IntN(len(served))], r)
		switch ns := namespaces[r.IntN(keys)]; r.IntN(4) {
		case 0:
			l.cluster.deleteRoute(r)
		case 1:
			l.cluster.putEndpoints(ns)
		default:
			l.cluster.putRoute(ns, r)
		}
	}
}

// watchDelays checks every second that the log and all proxies have the changes that are older than changeLimit.
func (l *lasting) watchDelays(ctx context.Context) {
	for ; ctx.Err() == nil; sleep(ctx, time.Second) {
		if time.Since(*l.disturbed.Load()) < changeLimit {
			continue
		}
		if why := l.overdue(l.cluster.countAt(time.Now().Add(-changeLimit))); why != "" {
			l.journal.violation("%s: after %s, %s", time.Now().Format("04:05.000"), changeLimit, why)
			return
		}
	}
}

// overdue describes a route that the log or a proxy has in an older version than after the first n changes, or "".
func (l *lasting) overdue(n int) string {
	objects, _ := l.cluster.list(n)
	for _, e := range objects {
		if e.Kind != "HTTPRoute" || !l.cluster.kept(nameOf(e), n) {
			continue
		}
		k, _ := translate.RecordOf(cluster, e)
		want := int(e.Object.GetGeneration())
		l.shards.mu.Lock()
		logged := l.ledger.written[k].version
		l.shards.mu.Unlock()
		if logged < want {
			return fmt.Sprintf("the log has version %d of %s instead of %d", logged, k, want)
		}
		for proxy, has := range l.routeVersions(e.Namespace) {
			if has < want {
				return fmt.Sprintf("proxy %s has version %d of its route instead of %d", proxy, has, want)
			}
		}
	}
	return ""
}

// routeVersions returns the version of the route that each of the running proxies of a namespace has.
func (f *fleets) routeVersions(ns string) map[string]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := map[string]int{}
	for n := range proxiesOfEach {
		id := fmt.Sprintf("%s/p%d", ns, n)
		if uses, ok := f.uses[id]; ok {
			out[id] = routeVersion(uses)
		}
	}
	return out
}

// routeVersion returns the version of the route among the resources of a proxy, 0 if there is none.
func routeVersion(uses []*fleet.Resource) (version int) {
	for _, r := range uses {
		if r.Type == resource.Route {
			version = max(version, versionIn(r.Bytes))
		}
	}
	return version
}

// startProxy starts a proxy that first tries a given replica. It checks that the proxy gets its route in time, and in
// no older version than another proxy had before.
func (l *lasting) startProxy(ctx context.Context, prefix string, first *replica) {
	ns, known := served[l.world.rand.IntN(len(served))], 0
	for _, version := range l.routeVersions(ns) {
		known = max(known, version)
	}
	got := make(chan int, 1)
	one, err := l.connect(ns, prefix, 1, first, func(_ string, uses []*fleet.Resource) {
		if version := routeVersion(uses); version > 0 && len(got) == 0 {
			got <- version
		}
	})
	if err != nil {
		l.t.Fatal(err)
	}
	began := time.Now().Format("04:05.000")
	one.Start()
	defer one.Close()
	select {
	case version := <-got:
		if version < known {
			l.journal.violation("%s: a new proxy has started with version %d of its route, and another one had %d",
				began, version, known)
		}
	case <-time.After(changeLimit):
		l.journal.violation("%s: a new proxy has no route after %s: %+v", began, changeLimit, one.Counts())
	case <-ctx.Done():
	}
}

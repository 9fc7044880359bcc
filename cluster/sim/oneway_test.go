// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// A oneWayCut blocks the connections that some replicas dial, and spares those that they accept. begin gets the leader,
// and the followers in random order. It returns the replica to which the proxies reconnect first.
type oneWayCut struct {
	name  string
	mute  bool // that replica gets the log, and has polled the owners since its start, but cannot call the leader
	begin func(w *world, leader *replica, followers []*replica, f firewall) *replica
}

var oneWayCuts = []oneWayCut{
	{"a follower dials nobody", true, func(w *world, _ *replica, rest []*replica, f firewall) *replica {
		w.filterOutbound(rest[0], f)
		return rest[0]
	}},
	{"a follower does not dial the leader", true, func(w *world, leader *replica, rest []*replica, f firewall) *replica {
		w.net.filter(link{rest[0].pod, leader.pod}, f)
		return rest[0]
	}},
	{"no follower dials anybody", true, func(w *world, _ *replica, rest []*replica, f firewall) *replica {
		for _, a := range rest {
			w.filterOutbound(a, f)
		}
		return rest[0]
	}},
	{"a follower dials nobody, and restarts", false, func(w *world, _ *replica, rest []*replica, f firewall) *replica {
		w.filterOutbound(rest[0], f)
		rest[0].stop(0, false)
		return rest[0]
	}},
	{"nobody dials a follower", false, func(w *world, _ *replica, rest []*replica, f firewall) *replica {
		w.filterInbound(rest[0], f)
		return rest[0]
	}},
	{"the leader dials nobody", true, func(w *world, leader *replica, _ []*replica, f firewall) *replica {
		w.filterOutbound(leader, f)
		return leader
	}},
	{"nobody dials the leader", false, func(w *world, leader *replica, rest []*replica, f firewall) *replica {
		w.filterInbound(leader, f)
		return rest[0]
	}},
}

// filterOutbound sets the firewall for all connections that a replica dials to other replicas.
func (w *world) filterOutbound(a *replica, f firewall) {
	for _, b := range w.replicas {
		if b != a {
			w.net.filter(link{a.pod, b.pod}, f)
		}
	}
}

// TestOneWayHistories lets a one-way cut last for a minute, while proxies reconnect and start. Each change must reach
// each proxy in time, even if the only replica that the proxy reaches cannot call the leader.
func TestOneWayHistories(t *testing.T) {
	var c certificates
	c.issue(t)
	runSeeds(t, 2*len(oneWayCuts), func(ctx context.Context, w *world) { playOneWay(ctx, w, c) })
}

func playOneWay(ctx context.Context, w *world, c certificates) {
	for five := w.rand.IntN(3) == 0; five && len(w.replicas) < 5; {
		more := w.add()
		more.wanted.Store(true)
		w.peers = append(w.peers, more.address())
	}
	f, stop := newFleets(w, c)
	defer stop()
	l := &lasting{fleets: f}
	w.run(ctx)
	l.change()
	w.rest(ctx, f.unrest)
	sleep(ctx, 3*time.Second) // The owners tell each replica that they have compiled their shards.
	leader := w.leading()
	if leader == nil {
		return // rest has reported it.
	}
	followers := slices.DeleteFunc(slices.Clone(w.replicas), func(a *replica) bool { return a == leader })
	w.rand.Shuffle(len(followers), func(i, j int) { followers[i], followers[j] = followers[j], followers[i] })
	kinds := uint64(len(oneWayCuts))
	cut, wall := oneWayCuts[w.seed%kinds], []firewall{drops, refuses}[w.rand.IntN(2)]
	confined := cut.mute && w.seed/kinds%2 == 0
	first := cut.begin(w, leader, followers, wall)
	w.journal.note("%s (firewall %d); %s led %d; proxies go to %s, and reach no other: %t", cut.name, wall, leader.pod,
		len(w.replicas), first.pod, confined)
	f.moveProxies(ctx, first, confined)
	// A replica without the log would assume that a proxy that returns soon has found no better replica.
	later := followers[1:]
	if cut.mute {
		later = w.replicas
	}

	during, end := context.WithTimeout(ctx, lastingTime)
	defer end()
	l.disturbed.Store(new(time.Now()))
	w.clients.Go(func() { l.keepChanging(during) })
	w.clients.Go(func() { l.watchDelays(during) })
	for n := 0; during.Err() == nil; n++ {
		l.startProxy(ctx, fmt.Sprint("new-", n, "-"), first)
		sleep(during, changeLimit+upTo(w.rand, changeLimit))
		if confined { // The replica itself makes them reconnect.
			continue
		}
		if n == 0 && cut.mute && len(f.serving[first.n].Load().Server.Proxies()) > 0 {
			w.journal.violation("proxies stay with a replica that cannot tell the leader of them")
		}
		f.moveProxies(ctx, later[w.rand.IntN(len(later))], false)
	}
	w.clients.Wait()
	sleep(ctx, changeLimit)
	if why := f.outdatedProxy(); why != "" {
		w.journal.violation("%s after the last change, %s", changeLimit, why)
	}
}

// moveProxies resets the connections of all proxies. Only the given replica admits them, for two seconds or, if
// confined is set, permanently.
func (f *fleets) moveProxies(ctx context.Context, to *replica, confined bool) {
	for _, a := range f.replicas {
		f.net.filter(link{proxyHost, a.pod}, refuses)
	}
	f.net.filter(link{proxyHost, to.pod}, admits)
	if confined {
		return
	}
	sleep(ctx, 2*time.Second)
	for _, a := range f.replicas {
		f.net.filter(link{proxyHost, a.pod}, admits)
	}
}

// change changes all endpoints, and the routes that proxies serve. The routes keep their backends.
func (l *lasting) change() {
	for i, ns := range served {
		l.cluster.putRoute(ns, rand.New(rand.NewPCG(l.seed, uint64(i))))
	}
	for _, ns := range namespaces {
		l.cluster.putEndpoints(ns)
	}
}

// keepChanging makes changes each second until ctx ends, so that a proxy which reconnects often has endpoints that its
// replica does not know. It checks that no proxy's endpoints stand still for twice the changeLimit.
func (l *lasting) keepChanging(ctx context.Context) {
	const limit = 2 * changeLimit
	var versions []int // before each second's changes
	for ; ctx.Err() == nil; sleep(ctx, time.Second) {
		versions = append(versions, l.cluster.next())
		l.change()
		if due := len(versions) - 1 - int(limit/time.Second); due >= 0 && l.oldestEndpoints() < versions[due] {
			l.journal.violation("%s: a proxy has endpoints from more than %s ago", time.Now().Format("04:05.000"), limit)
			return
		}
	}
}

// oldestEndpoints returns the lowest version among the endpoints of all proxies.
func (f *fleets) oldestEndpoints() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	var versions []int
	for _, uses := range f.uses {
		for _, r := range uses {
			if r.Type == resource.Endpoints && versionIn(r.Bytes) > 0 {
				versions = append(versions, versionIn(r.Bytes))
			}
		}
	}
	if len(versions) == 0 {
		return 0
	}
	return slices.Min(versions)
}

// TestOneWayCutsAmongOtherFaults: a replica that learns the commit index from pushes never moves a proxy back in time,
// although leaders are paused, cut off and replaced meanwhile.
func TestOneWayCutsAmongOtherFaults(t *testing.T) {
	var c certificates
	c.issue(t)
	runSeeds(t, 10, func(ctx context.Context, w *world) {
		f, stop := newFleets(w, c)
		defer stop()
		w.kinds = append(w.kinds, fault{"block the calls of, and move the proxies to", 40,
			func(w *world, r *rand.Rand) string {
				a, lasts := w.pick(r), 3*time.Second+upTo(r, 10*time.Second)
				w.filterOutbound(a, []firewall{drops, refuses}[r.IntN(2)])
				w.faults.Go(func() {
					sleep(ctx, lasts)
					w.filterOutbound(a, admits)
				})
				f.moveProxies(ctx, a, false)
				return a.pod
			}})
		f.play(ctx, f.unrest)
	})
}

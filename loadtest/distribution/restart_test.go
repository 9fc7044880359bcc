package distribution

import (
	"context"
	"flag"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/fleet"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

var (
	restartRelease = flag.String("restart.release", "796809f4", "the commit with which TestMeasureRestart compares")
	restartRoutes  = flag.Int("restart.routes", 100_000, "the routes of TestMeasureRestart, in 30 clusters")
	restartRounds  = flag.Int("restart.rounds", 5, "the restarts of each group in TestMeasureRestart")
)

// restarting is a group of three replicas whose member clusters are directories.
type restarting struct {
	*installation
	t *testing.T
}

// startGroup starts a program, "" = this commit's, and waits until it has read all clusters.
func startGroup(t *testing.T, program string, routes, clusters int) restarting {
	t.Helper()
	r := restarting{t: t}
	var err error
	if program == "" {
		program, err = findProgram()
		r.must(err)
	}
	s := scale{replicas: 3, clusters: clusters, routes: routes, namespaces: routes / 10, scopedRoutes: true}
	r.installation, err = s.start(r.patience(), program)
	r.must(err)
	t.Cleanup(func() { _ = r.close() }) // A killed replica ends with an error.
	r.settle(clusters)
	return r
}

func (r restarting) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r restarting) patience() context.Context {
	limit := 3 * time.Minute
	if measuring() {
		limit = 20 * time.Minute
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), limit)
	r.t.Cleanup(cancel)
	return ctx
}

// until waits for a view of the first replica that meets a condition.
func (r restarting) until(what string, ok func(api.View) bool) api.View {
	r.t.Helper()
	for ctx := r.patience(); ; time.Sleep(100 * time.Millisecond) {
		v, err := r.view(ctx)
		if err == nil && v.Leader != "" && ok(v) {
			return v
		}
		if ctx.Err() != nil {
			r.t.Fatalf("waiting for %s: %v", what, err)
		}
	}
}

// settle waits until all replicas have read all clusters.
func (r restarting) settle(clusters int) {
	r.t.Helper()
	r.until("all clusters to be read", func(v api.View) bool {
		return len(v.Clusters) == clusters && !slices.ContainsFunc(v.Clusters, func(c api.MemberCluster) bool {
			return c.Incomplete || !c.Synced || len(c.MissingOn) > 0
		})
	})
	r.awaitIdle(nil)
}

// awaitIdle waits, in a full measurement, until all replicas but one have no work left.
func (r restarting) awaitIdle(without *local.Replica) {
	r.t.Helper()
	m := meter{usage: func() (local.Usage, error) { return usageWithout(r.Group, without) }}
	for ctx, quiet := r.patience(), 0; measuring() && quiet < 3; quiet++ {
		used, _, err := m.cpuDuring(ctx, time.Second)
		r.must(err)
		if used > 350*time.Millisecond {
			quiet = -1
		}
	}
}

// replicas returns the leader, and a follower that is not the first replica.
func (r restarting) replicas() (leader, follower *local.Replica) {
	leader = replicaOf(r.Group, r.until("a leader", func(api.View) bool { return true }).Leader)
	follower = r.Replicas[2]
	if follower == leader {
		follower = r.Replicas[1]
	}
	return leader, follower
}

// dialPatiently connects as soon as a port is open, so that no random pause of the proxy counts.
func dialPatiently(ctx context.Context, address string) (net.Conn, error) {
	for ; ; time.Sleep(5 * time.Millisecond) {
		if c, err := new(net.Dialer).DialContext(ctx, "tcp", address); err == nil || ctx.Err() != nil {
			return c, err
		}
	}
}

// restart kills a follower, changes a route, and starts the follower again. It returns the time until a new proxy
// that knows no other replica has its whole configuration. The proxy must get the change too.
func (r restarting) restart(clusters int) time.Duration {
	r.t.Helper()
	leader, victim := r.replicas()
	witness, err := r.fleet(r.patience(), "witness-", 1, 0, leader.XDS)
	r.must(err)
	victim.Kill()
	text, write := r.change()
	changed := witness.Expect(resource.Route, text)
	r.must(write())
	_, err = changed.Wait(r.patience())
	witness.Close()
	r.must(err)
	r.awaitIdle(victim)

	proxy, err := fleet.New(fleet.Config{Addresses: []string{victim.XDS}, ServerName: local.ServerName,
		Authority: r.Proxies, Size: 1, Dial: dialPatiently,
		Gateway: xds.Identity{Cluster: local.Cluster, Namespace: "default", Gateway: "gw", Proxy: "new-"}})
	r.must(err)
	changed = proxy.Expect(resource.Route, text)
	began := time.Now()
	r.must(victim.Start())
	proxy.Start()
	defer proxy.Close()
	r.must(proxy.Ready(r.patience()))
	took := time.Since(began)
	_, err = changed.Wait(r.patience())
	r.must(err)
	r.must(victim.Ready(r.patience()))
	r.t.Logf("a new proxy is configured after %v, and the replica is ready after %v", took, time.Since(began))
	r.settle(clusters)
	return took
}

// medianRestart returns the median of some restarts of a new group.
func medianRestart(t *testing.T, name, program string, routes, clusters int) (median time.Duration) {
	rounds := 1
	if measuring() {
		rounds = *restartRounds
	}
	if !t.Run(name, func(t *testing.T) {
		r := startGroup(t, program, routes, clusters)
		var all []time.Duration
		for range rounds {
			all = append(all, r.restart(clusters))
		}
		slices.Sort(all)
		median = all[rounds/2]
	}) {
		t.FailNow()
	}
	return median
}

// sideBySide lets the small form of a measurement run beside others.
func sideBySide(t *testing.T) {
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	if !measuring() {
		t.Parallel()
	}
}

// TestMeasureRestart compares the restart of a replica that has many clusters with that of one that has only the
// cluster of the new proxy, and with that of a release. Its times are only logged.
func TestMeasureRestart(t *testing.T) {
	sideBySide(t)
	if !measuring() {
		medianRestart(t, "small", "", 30, 3)
		return
	}
	t.Run("clusters", func(t *testing.T) {
		alone, all := medianRestart(t, "alone", "", *restartRoutes/30, 1), medianRestart(t, "all", "", *restartRoutes, 30)
		t.Logf("%v among %d routes in 30 clusters, and %v alone: %.2f times as long, where at most 2 are wanted", all,
			*restartRoutes, alone, all.Seconds()/alone.Seconds())
	})
	t.Run("release", func(t *testing.T) {
		old, err := build.EarlierProgram(t.Context(), *restartRelease, t.Output())
		if err != nil {
			t.Fatal(err)
		}
		was, is := medianRestart(t, "earlier", old, 20_000, 4), medianRestart(t, "now", "", 20_000, 4)
		t.Logf("%v among 20,000 routes in 4 clusters, and %v with %s", is, was, *restartRelease)
	})
}

// cpuOf returns the CPU time that all replicas use in the period that begins with an event. The event ends with the
// start of the replica that it returns, if any.
func (r restarting) cpuOf(period time.Duration, event func() *local.Replica) time.Duration {
	r.t.Helper()
	before := map[*local.Replica]local.Usage{}
	for _, replica := range running(r.Group) {
		before[replica], _ = replica.Usage()
	}
	delete(before, event())
	time.Sleep(period)
	var sum time.Duration
	for _, replica := range running(r.Group) {
		u, err := replica.Usage()
		r.must(err)
		sum += u.CPU - before[replica].CPU
	}
	return sum
}

// TestMeasureManyClusters compares the CPU time of a group at rest, after the loss of its leader, and after the start
// of that replica, with that of a group that has a tenth of the clusters. Its times are only logged.
func TestMeasureManyClusters(t *testing.T) {
	sideBySide(t)
	sizes, period := []int{4}, 100*time.Millisecond
	if measuring() {
		sizes, period = []int{30, 300}, 30*time.Second
	}
	var first []time.Duration
	for _, clusters := range sizes {
		r := startGroup(t, "", 10*clusters, clusters)
		leader, _ := r.replicas()
		used := []time.Duration{r.cpuOf(period, func() *local.Replica { return nil }),
			r.cpuOf(period, func() *local.Replica { leader.Kill(); return nil }),
			r.cpuOf(period, func() *local.Replica { r.must(leader.Start()); return leader })}
		r.must(leader.Ready(r.patience()))
		r.settle(clusters)
		r.must(r.Stop())
		if first == nil {
			first = used
		}
		for i, when := range []string{"at rest", "on a new leader", "at a start"} {
			t.Logf("%d clusters, %s: %v of CPU time in %v, %.1f times that with %d", clusters, when, used[i], period,
				used[i].Seconds()/first[i].Seconds(), sizes[0])
		}
	}
}

// TestProxiesSpreadOut connects proxies while a replica is down. It must get some once it is back, and no proxy may be
// sent its configuration again.
func TestProxiesSpreadOut(t *testing.T) {
	sideBySide(t)
	const size = 30
	r := startGroup(t, "", 10, 1)
	_, victim := r.replicas()
	victim.Kill()
	proxies, err := r.fleet(r.patience(), "proxy-", size, 0, r.XDS()...)
	r.must(err)
	defer proxies.Close()
	r.must(victim.Start())
	r.until("proxies on the restarted replica", func(v api.View) bool {
		moved := func(p xds.Report) bool { return p.Connected && p.Replica == victim.Name }
		return slices.ContainsFunc(v.Proxies, moved) && proxies.Counts().Connected == size
	})
	text, write := r.change()
	changed := proxies.Expect(resource.Route, text)
	r.must(write())
	_, err = changed.Wait(r.patience())
	r.must(err)
	if proxies.Counts().Resent > 0 {
		t.Errorf("%d bytes were sent again", proxies.Counts().Resent)
	}
}

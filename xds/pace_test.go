package xds

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

func chained(version, chains int) resource.Resource {
	r := listenerOf("l", fmt.Sprint(version), "rc", 80)
	r.Chains = chains
	return r
}

// startChained starts a proxy that has a listener with some chains, and its routes. It needs the clock of synctest.
func startChained(t *testing.T, chains int) (*Server, *peerOf) {
	s := plainServer(Config{Gate: true})
	put(s, 1, chained(1, chains), routeOf("rc", "1"))
	p := openCurrent(t, s)
	p.ask(resource.Listener)
	p.expect(resource.Listener, "l")
	p.ask(resource.Route, "rc")
	p.expect(resource.Route, "rc")
	synctest.Wait()
	return s, p
}

// TestBurstOfTenantsBecomesFewListeners changes a listener twenty times a second, for two minutes.
func TestBurstOfTenantsBecomesFewListeners(t *testing.T) {
	const changes, drain, budget = 2400, 30 * time.Second, 150 << 20 / (4 << 10)
	for chains, atOnce := range map[int]int{maxUnpacedChains: changes, 200: 120, 2000: 12, 12_000: 2} {
		synctest.Test(t, func(t *testing.T) {
			s, p := startChained(t, chains)
			var draining []time.Time
			last := ""
			for i := range changes + 600 {
				if i < changes {
					put(s, uint64(2+i), chained(2+i, chains))
				}
				synctest.Wait()
				if len(p.toClient) > 0 {
					last = p.expect(resource.Listener, "l").Resources[0].Version
					draining = append(draining, time.Now())
				} else if i < atOnce {
					t.Fatalf("%d chains: change %d was delayed", chains, i+1)
				}
				draining = slices.DeleteFunc(draining, func(since time.Time) bool { return time.Since(since) >= drain })
				if chains > maxUnpacedChains && len(draining)*chains > budget {
					t.Fatalf("%d listeners of %d chains drain", len(draining), chains)
				}
				time.Sleep(50 * time.Millisecond)
			}
			if last != fmt.Sprint(ecdsVersionPrefix, 1+changes) {
				t.Errorf("%d chains: the proxy was left with version %s", chains, last)
			}
		})
	}
}

// TestListenerWaitsForAPauseOfItsChanges: ten tenants come each second, and the proxy needs three tenths of a second to
// load their listener. It gets few versions, but none of them late.
func TestListenerWaitsForAPauseOfItsChanges(t *testing.T) {
	const changes, step = 300, 100 * time.Millisecond
	for chains, want := range map[int]int{200: 22, 2000: 4} {
		synctest.Test(t, func(t *testing.T) {
			s, p := startChained(t, chains)
			index, sent, lastSent := 1, 0, time.Now()
			change := func() {
				index++
				put(s, uint64(index), chained(index, chains))
				synctest.Wait()
				time.Sleep(step)
			}
			for index < changes {
				change()
				if time.Since(lastSent) > maxListenerWait+3*step {
					t.Fatalf("%d chains: no listener for %v", chains, time.Since(lastSent))
				}
				if len(p.toClient) > 0 {
					loading := p.next()
					sent, lastSent = sent+1, time.Now()
					change()
					change()
					p.ack(loading)
				}
			}
			if sent != want {
				t.Errorf("%d chains: %d listeners were sent, want %d", chains, sent, want)
			}
			change()
			time.Sleep(maxListenerQuietTime)
			if r := settle(s); len(p.toClient) == 0 {
				t.Errorf("%d chains: the changes have ended, but the listener waits: %+v", chains, r)
			}
		})
	}
}

// TestPacedListenerHoldsUpOnlyItsDirectory, and the report says so.
func TestPacedListenerHoldsUpOnlyItsDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := startChained(t, maxBurstFilterChains)
		directory := resource.DirectoryName("l")
		put(s, 2, chained(2, 1000), routeOf(directory, "1"))
		p.expect(resource.Listener, "l")
		p.ask(resource.Route, directory)
		p.expect(resource.Route, directory)
		settle(s)
		put(s, 3, chained(3, 1000), routeOf(directory, "2"), routeOf("rc", "2"))
		p.expect(resource.Route, "rc")
		if r := settle(s); r.Acked != 2 || len(r.Waiting) != 2 || r.Waiting[0].Name != "l" ||
			!strings.Contains(r.Waiting[0].Why, "drains") {
			t.Errorf("reported %+v", r)
		}
		p.expect(resource.Listener, "l")
		p.expect(resource.Route, directory)
		if r := settle(s); r.Acked != 3 || len(r.Waiting) > 0 {
			t.Errorf("then reported %+v", r)
		}
	})
}

// TestListenerWaitsWhileTheLastOneWarms: however slow the proxy is.
func TestListenerWaitsWhileTheLastOneWarms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := startChained(t, 100)
		put(s, 2, chained(2, 101), extensionOf("t1"), routeOf("t1", "1"))
		unanswered := p.next()
		put(s, 3, chained(3, 102))
		for _, typ := range []resource.Type{resource.Extension, resource.Route} {
			time.Sleep(time.Minute)
			p.ask(typ, "t1", "deleted-meanwhile")
			next := p.next()
			if next.TypeUrl != resource.URLs[typ] {
				t.Fatalf("got %s %v", next.TypeUrl, said(next))
			}
			p.ack(unanswered)
			unanswered = next
		}
		p.expect(resource.Route, "-deleted-meanwhile")
		time.Sleep(time.Minute)
		p.silent()
		p.ack(unanswered)
		p.expect(resource.Listener, "l")
	})
}

// TestWatermarkFollowsABurstOfTenants: the next listener and its directory always wait. A tenant counts as soon as its
// listener is in service, and no sooner.
func TestWatermarkFollowsABurstOfTenants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{Gate: true, GateTimeout: time.Hour})
		directory := resource.DirectoryName("l")
		put(s, 1, chained(1, 1000), routeOf(directory, "1"))
		p := openCurrent(t, s)
		p.ask(resource.Listener)
		p.expect(resource.Listener, "l")
		p.ask(resource.Route, directory)
		p.expect(resource.Route, directory)
		acked := func(want int) {
			t.Helper()
			if r := settle(s); r.Acked != uint64(want) {
				t.Fatalf("reported %+v, want index %d", r, want)
			}
		}
		add := func(n int) {
			put(s, uint64(n), chained(n, 1000), routeOf(directory, fmt.Sprint(n)), extensionOf(tenantName(n)),
				routeOf(tenantName(n), "1"))
		}
		acked(1)
		add(2)
		for n := 2; n < 6; n++ {
			listener := p.next()
			p.expect(resource.Route, directory)
			p.ask(resource.Extension, tenantName(n))
			extension := p.next()
			p.ack(listener)
			acked(n - 1)
			add(n + 1)
			acked(n - 1)
			p.ask(resource.Route, tenantName(n))
			route := p.next()
			p.ack(extension)
			acked(n - 1)
			p.ack(route)
			acked(n)
		}
	})
}

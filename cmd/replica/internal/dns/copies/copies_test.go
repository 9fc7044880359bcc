// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

var (
	firstSeed    = flag.Uint64("copies.seed", 1, "the seed of the first history")
	seeds        = flag.Uint64("copies.seeds", 10, "the number of histories")
	clusterNames = []string{"home", "eu", "us"}
)

// fakeCluster stands in for an API server, so that a test can cut it off and delay its answers.
type fakeCluster struct {
	mu       sync.Mutex
	objects  map[string]*endpoint.Object
	cut      bool
	delay    time.Duration
	runs     bool // whether external-dns is scaled up
	owner    string
	readOnly bool // as while its namespace is being deleted
}

func (c *fakeCluster) call(ctx context.Context, do func()) error {
	c.mu.Lock()
	delay := c.delay
	c.mu.Unlock()
	if !loop.Pause(ctx, delay) {
		return ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cut {
		return errors.New("no answer")
	}
	do()
	return nil
}

func (c *fakeCluster) change(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

// Follow lists at first and after each error, and sends changes in between.
func (c *fakeCluster) Follow(ctx context.Context, observe endpoint.Observer, report func(error)) {
	var seen, now map[string]*endpoint.Object
	for loop.Pause(ctx, 20*time.Millisecond) {
		err := c.call(ctx, func() { now = maps.Clone(c.objects) })
		report(err)
		switch {
		case err != nil:
			seen = nil
			continue
		case seen == nil:
			observe(maps.Clone(now), true)
		default:
			for _, name := range slices.Sorted(maps.Keys(union(seen, now))) {
				if seen[name] != now[name] {
					observe(map[string]*endpoint.Object{name: now[name]}, false)
				}
			}
		}
		seen = now
	}
}

func union(a, b map[string]*endpoint.Object) map[string]*endpoint.Object {
	out := maps.Clone(a)
	maps.Copy(out, b)
	return out
}

func (c *fakeCluster) Write(ctx context.Context, hostname string, o *endpoint.Object) (refused error) {
	err := c.call(ctx, func() {
		switch {
		case c.readOnly:
			refused = errors.New("the namespace is being deleted")
		case o == nil:
			delete(c.objects, endpoint.Name(hostname))
		default:
			c.objects[endpoint.Name(hostname)] = o
		}
	})
	return errors.Join(err, refused)
}

func (c *fakeCluster) RunExternalDNS(ctx context.Context, run bool) error {
	return c.call(ctx, func() { c.runs = run })
}

func (c *fakeCluster) Owner(ctx context.Context) (owner string, err error) {
	err = c.call(ctx, func() { owner = c.owner })
	return owner, err
}

// records returns the target of each hostname.
func (c *fakeCluster) records() map[string]string {
	out := map[string]string{}
	c.change(func() {
		for _, o := range c.objects {
			if len(o.Records) > 0 {
				out[o.Hostname] = o.Targets()[0]
			}
		}
	})
	return out
}

// world has three clusters with a voter each. The test plays the Publisher, and elects the leaders.
type world struct {
	*testing.T
	clusters map[string]*fakeCluster
	keepers  map[string]*Keeper
	leader   string
	endTerm  func()
	zone     map[string]string // what the Publishers have written
	writes   int
}

// newWorld starts like an installation that has so far published from its home cluster.
func newWorld(t *testing.T, hostnames int) *world {
	w := &world{T: t, clusters: map[string]*fakeCluster{}, keepers: map[string]*Keeper{}, endTerm: func() {},
		leader: "home", zone: map[string]string{}}
	for _, name := range clusterNames {
		w.clusters[name], w.keepers[name] = &fakeCluster{objects: map[string]*endpoint.Object{}, runs: true}, &Keeper{}
	}
	for i := range hostnames {
		w.publish(i, true)
	}
	t.Cleanup(func() { w.endTerm() })
	return w
}

func (w *world) elect(leader string) {
	w.endTerm()
	ctx, cancel := context.WithCancel(w.Context())
	var leading sync.WaitGroup
	w.leader, w.endTerm = leader, func() { cancel(); leading.Wait() }
	leading.Go(func() {
		w.keepers[leader].Lead(ctx, Config{Own: leader, Home: "home", Log: slog.New(slog.DiscardHandler),
			Clusters: func() []string { return slices.Clone(clusterNames) },
			Connect:  func(cluster string) (Client, error) { return w.clusters[cluster], nil },
			Confirm:  func(context.Context) error { return nil }})
	})
}

func (w *world) publish(host int, exists bool) {
	name := fmt.Sprintf("h%d.example.com", host)
	var o *endpoint.Object
	delete(w.zone, name)
	w.writes++
	if exists {
		w.zone[name] = strconv.Itoa(w.writes)
		o = &endpoint.Object{Hostname: name, Records: []endpoint.Record{{Name: name, Targets: []string{w.zone[name]}}}}
	}
	if err := w.clusters[w.leader].Write(w.Context(), name, o); err != nil {
		w.Fatal(err)
	}
}

// passes lets time pass. Meanwhile every external-dns tries to publish, even one that is cut off or should not run.
func (w *world) passes(d time.Duration) (published []string) {
	w.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		published = nil
		for name, c := range w.clusters {
			if w.keepers[w.leader].mayPublish(w.Context(), name) != nil {
				continue
			}
			published = append(published, name)
			if got := c.records(); !maps.Equal(got, w.zone) {
				w.Fatalf("%s publishes %v, want %v", name, got, w.zone)
			}
		}
	}
	return published
}

// A random cluster is cut off while records change. Another cluster is then lost, possibly just as the first returns
// with its old copy, and the first may become the leader at once.
func TestNoOldCopyIsPublished(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		synctest.Test(t, func(t *testing.T) {
			t.Log("seed", seed)
			random := rand.New(rand.NewPCG(seed, 0))
			hostnames := 1 + random.IntN(60)
			w := newWorld(t, hostnames)
			w.elect(clusterNames[random.IntN(3)])
			w.passes(8 * time.Second)
			for range 6 {
				lost := random.IntN(3)
				for i, name := range clusterNames {
					c := w.clusters[name]
					c.change(func() { c.cut, c.delay = i == lost, time.Duration(random.IntN(300))*time.Millisecond })
				}
				for n := random.IntN(3); n > 0 || w.leader == clusterNames[lost]; n-- {
					w.elect(clusterNames[(lost+1+random.IntN(2))%3])
					w.passes(time.Duration(random.IntN(4000)) * time.Millisecond) // It may end while it copies.
				}
				if published := w.passes(15 * time.Second); !slices.Equal(published, []string{w.leader}) {
					t.Fatalf("%v publish, want %s: %v", published, w.leader, w.keepers[w.leader].whyNotOwn())
				}
				for range random.IntN(30) {
					w.publish(random.IntN(hostnames), random.IntN(4) > 0)
				}
				w.passes(10 * time.Second)
				// The next fault comes as soon as external-dns has been let through to publish one more change.
				w.publish(random.IntN(hostnames), random.IntN(2) > 0)
				time.Sleep(350 * time.Millisecond) // Its watch, and the leader's, report the change.
				w.passes(time.Millisecond)
				for name, c := range w.clusters {
					c.change(func() {
						if !c.cut && c.runs != (name == w.leader) {
							t.Errorf("%s leads, and external-dns in %s runs: %v", w.leader, name, c.runs)
						}
					})
				}
			}
		})
	}
}

func TestALeaderWaitsForTheNewestCopy(t *testing.T) {
	for name, c := range map[string]struct {
		copied bool
		cut    []string
	}{"the only copy is at home": {false, []string{"home"}}, "a majority is missing": {true, []string{"home", "us"}}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3)
				if c.copied {
					w.elect("home")
					w.passes(5 * time.Second)
				}
				w.endTerm()
				for _, name := range c.cut {
					w.clusters[name].cut = true
				}
				w.elect("eu")
				err := w.keepers["eu"].AwaitOwn(t.Context())
				if published := w.passes(time.Minute); published != nil || err == nil ||
					!strings.HasSuffix(err.Error(), "in "+strings.Join(c.cut, ", ")) {
					t.Errorf("%v publish, and the leader says: %v", published, err)
				}
			})
		})
	}
}

func TestAnotherOwnerIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.clusters["home"].owner, w.clusters["eu"].owner, w.clusters["us"].owner = "prod", "prod", "us"
		w.elect("home")
		w.passes(time.Second)
		if got := w.keepers["home"].Problems(); len(got) != 1 || !strings.Contains(got[0].Message, `"us" in cluster us`) {
			t.Errorf("got the problems %v", got)
		}
	})
}

func TestADeletedNamespaceTakesNoOtherCopyWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 30)
		w.elect("eu")
		w.passes(10 * time.Second)
		eu := w.clusters["eu"]
		eu.change(func() { clear(eu.objects); eu.readOnly = true })
		time.Sleep(time.Second) // The watch reports it.
		w.passes(time.Minute)
		w.elect("us")
		if published := w.passes(10 * time.Second); !slices.Equal(published, []string{"us"}) {
			t.Errorf("%v publish, want us", published)
		}
	})
}

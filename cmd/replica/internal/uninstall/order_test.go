// SPDX-License-Identifier: Apache-2.0

package uninstall

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// heldInstallation records whether it has finalizers.
type heldInstallation struct {
	fakeInstallation
	held atomic.Bool
}

func (*heldInstallation) Prepare(context.Context) (bool, error) { return true, nil }

func (i *heldInstallation) Keep(_ context.Context, holding bool) (bool, error) {
	i.held.Store(holding)
	return true, nil
}

// lateCluster is a replica's copy of a class, which follows the class with a delay.
type lateCluster struct {
	fakeCluster
	held atomic.Bool
}

func (c *lateCluster) Holding([]string) bool { return c.held.Load() }

// TestTheRightsAreHeldWheneverAClassIs adds and removes the finalizer of a class at random moments, with slow requests
// and late watches, and changes the leader in between. If the rights were not held, an uninstall would hang.
func TestTheRightsAreHeldWheneverAClassIs(t *testing.T) {
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			pass := func(most time.Duration) {
				time.Sleep(time.Duration(random.Int64N(int64(most))))
				synctest.Wait()
			}
			rights, class := &heldInstallation{}, &lateCluster{}
			resign := func() {}
			elect := func() *Watcher {
				resign()
				w := &Watcher{Installation: rights, Log: slog.New(slog.DiscardHandler),
					Clusters: func() []Cluster { return []Cluster{class} }}
				ctx, cancel := context.WithCancel(t.Context())
				resign = cancel
				go w.Lead(ctx)
				return w
			}
			leader := elect()
			for range 10 {
				pass(time.Minute)
				if may, err := leader.MayHold(t.Context()); !may || err != nil {
					t.Fatalf("seed %d: may hold: %t (%v)", seed, may, err)
				}
				pass(kubeclient.RequestTimeout) // The class has its finalizer after this request.
				if random.IntN(3) == 0 {
					leader = elect()
				}
				pass(kubeclient.RequestTimeout)
				if !rights.held.Load() {
					t.Fatalf("seed %d: the rights were released before the watch showed the held class", seed)
				}
				class.held.Store(true)
				pass(time.Minute)
				if !rights.held.Load() {
					t.Fatalf("seed %d: the rights were released while the class was held", seed)
				}
				class.held.Store(false)
			}
			time.Sleep(maxFinalizerCacheDelay + 2*deletionCheckInterval)
			if rights.held.Load() {
				t.Errorf("seed %d: the rights stay held without a class", seed)
			}
		})
	}
}

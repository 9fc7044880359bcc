// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

func client(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}) }

func TestFloodsDelayNoOtherClient(t *testing.T) {
	for _, c := range []struct{ tenants, cores int }{{1, 2}, {40, 2}, {2, 1}, {2, 2}, {3, 4}} {
		tenants, cores := c.tenants, c.cores
		synctest.Test(t, func(t *testing.T) {
			q := newQueue(cores)
			var floods sync.WaitGroup
			for i := range 3000 {
				flooder := netip.MustParseAddr(fmt.Sprintf("2001:db8::%x", i))
				floods.Go(func() {
					q.run(t.Context(), fmt.Sprint(i%tenants), flooder, 128<<10, func() { time.Sleep(time.Minute) })
				})
				synctest.Wait()
			}
			for _, tenant := range []string{"0", "quiet"} {
				began, served := time.Now(), false
				q.run(t.Context(), tenant, client(1), 128<<10, func() { served = true })
				if !served || time.Since(began) > 0 {
					t.Errorf("with %d flooded tenants and %d cores, %s: served = %t after %v", tenants, cores, tenant, served,
						time.Since(began))
				}
			}
			floods.Wait()
		})
	}
}

func TestFloodsDelayNoOtherTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(4)
		var floods sync.WaitGroup
		var running atomic.Int32
		for i := range 10_000 {
			floods.Go(func() {
				q.run(t.Context(), fmt.Sprint(i%10), client(i), 128<<10,
					func() { running.Add(1); time.Sleep(time.Minute) })
			})
			synctest.Wait()
		}
		began, served := time.Now(), false
		q.run(t.Context(), "quiet", client(0), 128<<10, func() { served = true })
		q.mu.Lock()
		if !served || time.Since(began) > 0 || q.free < 0 {
			t.Errorf("served = %t after %v, with %d bytes free", served, time.Since(began), q.free)
		}
		q.mu.Unlock()
		floods.Wait()
		if running.Load() != 10+4 || q.free != queueBytes || len(q.shares) > 0 {
			t.Errorf("%d checks ran; %d bytes are free, and %d shares remain", running.Load(), q.free, len(q.shares))
		}
	})
}

// TestAPageIsNotBusy checks that the queue refuses no request of a page if each check takes 80 ms of simulated time.
func TestAPageIsNotBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(1)
		var page sync.WaitGroup
		var served atomic.Int32
		for range 100 {
			page.Go(func() {
				q.run(t.Context(), "blog", client(1), 6<<10, func() { time.Sleep(80 * time.Millisecond); served.Add(1) })
			})
		}
		page.Wait()
		if served.Load() != 100 {
			t.Errorf("%d of 100 requests are checked", served.Load())
		}
	})
}

// TestFloodsAreAnsweredInTime: Envoy would eject a server whose calls time out.
func TestFloodsAreAnsweredInTime(t *testing.T) {
	for size, cost := range map[int]time.Duration{smallBytes: 700 * time.Millisecond, 128 << 10: 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			q, began := newQueue(2), time.Now()
			var flood sync.WaitGroup
			for range 3000 {
				flood.Go(func() { q.run(t.Context(), "blog", client(1), size, func() { time.Sleep(cost) }) })
			}
			synctest.Wait()
			served := false
			q.run(t.Context(), "blog", client(2), size, func() { served = true })
			if !served || time.Since(began) > 0 {
				t.Errorf("beside requests of %d bytes: served = %t after %v", size, served, time.Since(began))
			}
			flood.Wait()
			if took := time.Since(began); took >= resource.AskerTimeout {
				t.Errorf("the last request of %d bytes is answered after %v", size, took)
			}
		})
	}
}

func TestManyTenantsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(1)
		var all sync.WaitGroup
		var begun atomic.Int32
		for i := range 10 * maxRunning {
			all.Go(func() {
				q.run(t.Context(), fmt.Sprint(i%(maxRunning+1)), client(i), 0,
					func() { begun.Add(1); time.Sleep(time.Second) })
			})
		}
		synctest.Wait()
		if begun.Load() != maxRunning {
			t.Errorf("%d checks run at once", begun.Load())
		}
		began := time.Now()
		q.run(t.Context(), "quiet", client(0), 0, func() {})
		if waited := time.Since(began); waited != time.Second {
			t.Errorf("a further tenant waits %v, and not for one check", waited)
		}
		all.Wait()
	})
}

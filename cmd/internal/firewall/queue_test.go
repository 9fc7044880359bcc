// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFloodsDelayNoOtherTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(4)
		var floods sync.WaitGroup
		var running atomic.Int32
		for i := range 10_000 {
			floods.Go(func() {
				q.run(t.Context(), fmt.Sprint(i%10), 128<<10, func() { running.Add(1); time.Sleep(time.Minute) })
			})
			synctest.Wait()
		}
		began, served := time.Now(), false
		q.run(t.Context(), "quiet", 128<<10, func() { served = true })
		q.mu.Lock()
		if !served || time.Since(began) > 0 || q.free < 0 {
			t.Errorf("served = %t after %v, with %d bytes free", served, time.Since(began), q.free)
		}
		q.mu.Unlock()
		floods.Wait()
		if running.Load() != 10+3 || q.free != queueBytes || len(q.tenants) > 0 {
			t.Errorf("%d checks ran; %d bytes are free, and %d tenants remain", running.Load(), q.free, len(q.tenants))
		}
	})
}

func TestManyTenantsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(1)
		var all sync.WaitGroup
		var begun atomic.Int32
		for i := range 10 * maxRunning {
			all.Go(func() {
				q.run(t.Context(), fmt.Sprint(i%(maxRunning+1)), 0, func() { begun.Add(1); time.Sleep(time.Second) })
			})
		}
		synctest.Wait()
		if begun.Load() != maxRunning {
			t.Errorf("%d checks run at once", begun.Load())
		}
		began := time.Now()
		q.run(t.Context(), "quiet", 0, func() {})
		if waited := time.Since(began); waited != time.Second {
			t.Errorf("a further tenant waits %v, and not for one check", waited)
		}
		all.Wait()
	})
}

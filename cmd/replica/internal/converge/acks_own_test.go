package converge

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/xds"
)

// TestReportsAreGathered: the ACKs of a change arrive within 50 ms. Those of a large fleet need few batches, and those
// of a small one are not delayed. The leader does not call itself.
func TestReportsAreGathered(t *testing.T) {
	for _, c := range []struct {
		leader                  string
		proxies, batches, calls int
	}{{"other", 10, 10, 10}, {"other", 1000, 3, 3}, {"self", 1000, 3, 0}} {
		synctest.Test(t, func(t *testing.T) {
			a := newAcks()
			batches, calls := 0, 0
			a.replicaID, a.hooks.Received = "self", func() { batches++ }
			ack := func(index uint64) {
				for i := range c.proxies {
					a.Local(xds.Report{Fleet: "f", Proxy: fmt.Sprint(i), Connected: true, Acked: index})
					time.Sleep(50 * time.Millisecond / time.Duration(c.proxies))
				}
				time.Sleep(maxBatchDelay)
				synctest.Wait()
			}
			go a.send(t.Context(), "self@1", func() (string, uint64, <-chan struct{}) { return c.leader, 1, nil },
				func(context.Context, []byte) error { batches++; calls++; return nil })
			ack(1)
			batches, calls = 0, 0
			ack(2)
			if batches != c.batches || calls != c.calls {
				t.Errorf("%+v: %d batches in %d calls", c, batches, calls)
			}
			if index, _ := a.minAcked("f", nil); c.leader == "self" && index != 2 {
				t.Errorf("the leader knows of index %d, want 2", index)
			}
		})
	}
}

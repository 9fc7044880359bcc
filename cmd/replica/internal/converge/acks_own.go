package converge

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/xds"
)

// ownReports buffers the reports of this replica's own xDS streams for the leader. The zero value is empty and ready
// for use.
type ownReports struct {
	mu           sync.Mutex
	byProxy      map[proxyID]*ownReport
	unsent       []*ownReport
	batchStarted bool // a report has arrived since the last take
}

type proxyID struct{ fleet, proxy string }

type ownReport struct {
	xds.Report
	unsent bool // whether the report is in ownReports.unsent
}

// Every batch, however small, costs a call to the leader and a pass of its status writer. A replica with many proxies
// therefore delays a batch to collect more reports. The delay is 20 ms for a thousand proxies, and zero for fewer than
// 50.
const (
	batchDelayPerProxy           = 20 * time.Microsecond
	minBatchDelay, maxBatchDelay = time.Millisecond, 100 * time.Millisecond
)

// put stores the newest report of a proxy. The first report of a batch also schedules a signal on the channel wake,
// after the batch delay. put does not block.
func (o *ownReports) put(r xds.Report, wake chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	id := proxyID{r.Fleet, r.Proxy}
	own := o.byProxy[id]
	if own == nil {
		if o.byProxy == nil {
			o.byProxy = map[proxyID]*ownReport{}
		}
		own = &ownReport{}
		o.byProxy[id] = own
	}
	own.Report = r
	o.markUnsent(own)
	if o.batchStarted {
		return
	}
	o.batchStarted = true
	if pause := time.Duration(len(o.byProxy)) * batchDelayPerProxy; pause < minBatchDelay {
		loop.Notify(wake)
	} else {
		time.AfterFunc(min(pause, maxBatchDelay), func() { loop.Notify(wake) })
	}
}

func (o *ownReports) markUnsent(r *ownReport) {
	if !r.unsent {
		r.unsent, o.unsent = true, append(o.unsent, r)
	}
}

// take returns all reports if full is set. Otherwise it returns the reports that have changed since the last call.
func (o *ownReports) take(full bool) []xds.Report {
	o.mu.Lock()
	defer o.mu.Unlock()
	taken := o.unsent
	if full {
		taken = slices.Collect(maps.Values(o.byProxy))
	}
	o.unsent, o.batchStarted = nil, false
	out := slices.Grow([]xds.Report(nil), len(taken))
	for _, r := range taken {
		out, r.unsent = append(out, r.Report), false
		if !r.Connected && full {
			// Keep the report of a disconnected proxy for the next call with full unset, which deletes it.
			o.markUnsent(r)
		} else if !r.Connected {
			delete(o.byProxy, proxyID{r.Fleet, r.Proxy})
		}
	}
	return out
}

// receiveOwn records the reports of the leader's own xDS streams directly, without encoding and decoding the batch.
func (a *Acks) receiveOwn(b reportBatch) {
	if len(b.Reports) > 0 || b.Full {
		a.receive(b)
		a.hooks.Received()
	}
}

package converge

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/xds"
)

// ownReports holds the reports of this replica's own streams, for the leader. The zero value has none.
type ownReports struct {
	mu        sync.Mutex
	byProxy   map[proxyID]*ownReport
	unsent    []*ownReport
	gathering bool // a report has arrived since the last take
}

type proxyID struct{ fleet, proxy string }

type ownReport struct {
	xds.Report
	unsent bool // it is in ownReports.unsent
}

// A batch costs a call to the leader and a pass of its status writer, however small it is. So a replica with many
// proxies gathers their reports before it sends them: for 20 ms if it has a thousand, not at all with fewer than 50.
const (
	gatherPerProxy       = 20 * time.Microsecond
	minGather, maxGather = time.Millisecond, 100 * time.Millisecond
)

// put stores the newest report of a proxy, and notifies wake when it is time for a batch. It does not block.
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
	if o.gathering {
		return
	}
	o.gathering = true
	if pause := time.Duration(len(o.byProxy)) * gatherPerProxy; pause < minGather {
		loop.Notify(wake)
	} else {
		time.AfterFunc(min(pause, maxGather), func() { loop.Notify(wake) })
	}
}

func (o *ownReports) markUnsent(r *ownReport) {
	if !r.unsent {
		r.unsent, o.unsent = true, append(o.unsent, r)
	}
}

// take returns all reports if full is set, and otherwise those that have changed since the last call.
func (o *ownReports) take(full bool) []xds.Report {
	o.mu.Lock()
	defer o.mu.Unlock()
	taken := o.unsent
	if full {
		taken = slices.Collect(maps.Values(o.byProxy))
	}
	o.unsent, o.gathering = nil, false
	out := slices.Grow([]xds.Report(nil), len(taken))
	for _, r := range taken {
		out, r.unsent = append(out, r.Report), false
		if !r.Connected && full {
			o.markUnsent(r) // it is deleted after the leader has received it once more
		} else if !r.Connected {
			delete(o.byProxy, proxyID{r.Fleet, r.Proxy})
		}
	}
	return out
}

// receiveOwn records a batch of this replica while it leads, which saves encoding and decoding it.
func (a *Acks) receiveOwn(b reportBatch) {
	if len(b.Reports) > 0 || b.Full {
		a.receive(b)
		a.hooks.Received()
	}
}

package view

import (
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/xds"
)

// maxAckDelay is how long a proxy may take to acknowledge a change before it counts as lagging.
const maxAckDelay = 10 * time.Second

// markLaggingProxies marks the proxies of a view that lack changes although their own reports look healthy. If a
// replica is behind, its proxies have ACKed everything that the replica sent, so only the leader can tell that those
// proxies lack changes.
func (b *Builder) markLaggingProxies(v *api.View) {
	unhealthy := map[string]string{} // the problem of each unhealthy replica, by pod
	for _, m := range v.Replicas {
		if m.Trouble != "" && v.Leader != "" {
			unhealthy[m.Pod()] = m.Trouble
		}
	}
	overdue := b.Statuses.Tracker.OverdueChanges(maxAckDelay)
	for i, p := range v.Proxies {
		switch index := overdue[p.Fleet]; {
		case !p.Connected:
		case unhealthy[p.Replica] != "":
			v.Proxies[i].Waiting = []xds.Exception{{Type: "replica", Name: p.Replica, Index: p.Acked + 1,
				Why: "it gets no changes there: " + unhealthy[p.Replica]}}
		case p.Acked < index && len(p.Waiting) == 0 && len(p.Rejected) == 0:
			v.Proxies[i].Waiting = []xds.Exception{{Type: "replica", Name: p.Replica, Index: index,
				Why: fmt.Sprintf("it has not acknowledged change %d there for more than %v", index, maxAckDelay)}}
		}
	}
}

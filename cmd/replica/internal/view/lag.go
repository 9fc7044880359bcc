package view

import (
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/xds"
)

// overdueAfter is the time after which a proxy that has not acknowledged a change is behind.
const overdueAfter = 10 * time.Second

// addLag marks the proxies of a view that are behind although their own reports do not say so. A proxy has all that
// its replica has sent it, so only the leader can tell that this is too little.
func (b *Builder) addLag(v *api.View) {
	sick := map[string]string{} // sick holds the trouble of replicas, by pod.
	for _, m := range v.Replicas {
		if m.Trouble != "" && v.Leader != "" {
			sick[m.Pod()] = m.Trouble
		}
	}
	overdue := b.Statuses.Tracker.Overdue(overdueAfter)
	for i, p := range v.Proxies {
		switch index := overdue[p.Fleet]; {
		case !p.Connected:
		case sick[p.Replica] != "":
			v.Proxies[i].Waiting = []xds.Exception{{Type: "replica", Name: p.Replica, Index: p.Acked + 1,
				Why: "it gets no changes there: " + sick[p.Replica]}}
		case p.Acked < index && len(p.Waiting) == 0 && len(p.Rejected) == 0:
			v.Proxies[i].Waiting = []xds.Exception{{Type: "replica", Name: p.Replica, Index: index,
				Why: fmt.Sprintf("it has not acknowledged change %d there for more than %v", index, overdueAfter)}}
		}
	}
}

package replica

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/crashes"
	"github.com/fleetgate/fleetgate/translate/record"
)

// recordCrashes writes the crashes of Envoys to the history and to events, until ctx is done.
func (r *replica) recordCrashes(ctx context.Context) {
	r.crashes.Run(ctx, crashes.Config{Store: r.db, Propose: r.group.Propose, Dependents: r.pipe.Dependents,
		Notify: r.warnGateway, Log: r.log})
}

// warnGateway emits a warning event on a Gateway.
func (r *replica) warnGateway(k record.Key, reason, text string) {
	to, can := r.Source(k.Cluster).(member.Notifier)
	if g, ok := r.pipe.Gateway(k); ok && can {
		to.Notify(member.Notice{Kind: "Gateway", Namespace: k.Namespace, Name: k.Name, UID: g.Object.UID,
			Warning: true, Reason: reason, Text: text})
	}
}

// lastCrash says how the Envoy of a pod has last ended, or returns "" if it has never crashed.
func (r *replica) lastCrash(fleet, pod string) string {
	if c := r.acks.Crashes(fleet, pod); c != nil {
		return api.DescribeCrash(c.Newest())
	}
	return ""
}

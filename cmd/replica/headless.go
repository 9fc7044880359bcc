package replica

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/xbackend"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// selectPods finds the pods that XBackends select, in all clusters that have an API server, while this replica leads.
// For a directory there are no pods to find: its author writes the EndpointSlices.
func (r *replica) selectPods(ctx context.Context) {
	r.registry.Each(ctx, func(ctx context.Context, c *registry.Cluster) {
		if c.Infrastructure == nil {
			return
		}
		k := xbackend.NewController(xbackend.Config{
			Cluster: c.Infrastructure, Log: r.log.With("cluster", c.Name),
			Wanted: func(namespace, xbackend string) (*xbackend.Selection, bool) {
				return r.selection(c.Name, namespace, xbackend)
			},
			All:  func() [][2]string { return r.selectionsOf(c.Name) },
			Tell: func(s xbackend.Selection, problem string) { r.notifySelection(c.Name, s, problem) },
		})
		c.Backends.Store(k)
		defer c.Backends.Store(nil)
		if err := k.Run(ctx); err != nil && ctx.Err() == nil {
			k.Log.Error("the pods of XBackends are not selected", "err", err)
		}
	})
}

// touchSelections queues changed XBackends for reconciliation, if this replica leads.
func (r *replica) touchSelections(keys []record.Key) {
	if !r.statuses.Leading() {
		return
	}
	for _, k := range keys {
		if c := r.registry.Get(k.Cluster); c != nil && c.Backends.Load() != nil {
			_, namespace, name := translate.ObjectOf(k)
			c.Backends.Load().Add(namespace, name)
		}
	}
}

func (r *replica) selectionsOf(cluster string) [][2]string {
	var out [][2]string
	for _, k := range r.pipe.Selections() {
		if _, namespace, name := translate.ObjectOf(k); k.Cluster == cluster {
			out = append(out, [2]string{namespace, name})
		}
	}
	return out
}

func (r *replica) selection(cluster, namespace, name string) (*xbackend.Selection, bool) {
	s, known := r.pipe.Selection(record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindPolicy,
		Name: record.Join(xbackend.OwnerKind, name)})
	if s == nil {
		return nil, known
	}
	return &xbackend.Selection{Namespace: namespace, Name: name, UID: s.Object.UID, Labels: s.Pods.Labels,
		Port: s.Pods.Port}, known
}

// notifySelection emits an event on an XBackend when its pods cannot be found, and when they can be found again. The
// status does not show that, since it covers only the XBackend's own content.
func (r *replica) notifySelection(cluster string, s xbackend.Selection, problem string) {
	to, ok := r.registry.Source(cluster).(member.Notifier)
	if !ok {
		return
	}
	n := member.Notice{Kind: xbackend.OwnerKind, Namespace: s.Namespace, Name: s.Name, UID: s.UID,
		Reason: "PodsSelected", Text: "a headless Service selects its pods"}
	if problem != "" {
		n.Warning, n.Reason = true, "PodsNotSelected"
		n.Text = "reconciling the headless Service that selects its pods failed, retrying: " +
			problem
	}
	to.Notify(n)
}

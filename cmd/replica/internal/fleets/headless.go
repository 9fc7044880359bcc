package fleets

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/xbackend"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// SelectPods maintains the headless Services through which XBackends select pods, in each member cluster that this
// replica writes to. It skips a cluster that is only a directory of manifests, because there the author of the
// manifests supplies the EndpointSlices.
func (m *Manager) SelectPods(ctx context.Context) {
	m.runForEachWrittenCluster(ctx, func(ctx context.Context, c *registry.Cluster) {
		if c.Infrastructure == nil {
			return
		}
		k := xbackend.NewController(xbackend.Config{
			Cluster: c.Infrastructure, Log: m.Log.With("cluster", c.Name),
			Wanted: func(namespace, xbackend string) (*xbackend.Selection, bool) {
				return m.podSelection(c.Name, namespace, xbackend)
			},
			All:  func() [][2]string { return m.xbackendsOf(c.Name) },
			Tell: func(s xbackend.Selection, problem string) { m.emitPodSelectionEvent(c.Name, s, problem) },
		})
		c.Backends.Store(k)
		defer c.Backends.Store(nil)
		if err := k.Run(ctx); err != nil && ctx.Err() == nil {
			k.Log.Error("the pods of XBackends are not selected", "err", err)
		}
	})
}

func (m *Manager) xbackendsOf(cluster string) [][2]string {
	var out [][2]string
	for _, k := range m.Pipeline.ObjectsIn(cluster) {
		if kind, namespace, name := translate.ObjectOf(k); k.Kind == record.KindPolicy && xbackend.Selects(kind) {
			out = append(out, [2]string{namespace, xbackend.ID(kind, name)})
		}
	}
	return out
}

func (m *Manager) podSelection(cluster, namespace, id string) (*xbackend.Selection, bool) {
	kind, name := xbackend.SplitID(id)
	s, known := m.Pipeline.Selection(record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindPolicy,
		Name: record.Join(kind, name)})
	if s == nil {
		return nil, known
	}
	return &xbackend.Selection{Namespace: namespace, Name: name, UID: s.Object.UID, Labels: s.Pods.Labels,
		Port: s.Pods.Port, Kind: kind, Ports: s.Pods.Ports}, known
}

// emitPodSelectionEvent emits a Kubernetes Event on an XBackend when selecting its pods fails, and when selection works
// again. An Event is needed because the XBackend's status covers only its spec.
func (m *Manager) emitPodSelectionEvent(cluster string, s xbackend.Selection, problem string) {
	to, ok := m.Registry.Source(cluster).(member.Notifier)
	if !ok {
		return
	}
	n := member.Notice{Kind: s.Kind, Namespace: s.Namespace, Name: s.Name, UID: s.UID,
		Reason: "PodsSelected", Text: "a headless Service selects its pods"}
	if problem != "" {
		n.Warning, n.Reason = true, "PodsNotSelected"
		n.Text = "reconciling the headless Service that selects its pods failed, retrying: " +
			problem
	}
	to.Notify(n)
}

package translate

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A cluster whose pod network is not connected to those of the other clusters needs an east-west Gateway: a Gateway
// with a listener of the protocol EastWest. This is an ordinary Gateway, not a setting of the cluster's registration,
// because it needs what every Gateway has: an EnvoyFleet, a load balancer with the annotations of its cloud, and a
// status.
//
// An east-west Gateway gives access to all exported Services of its cluster. It must therefore be in SystemNamespace,
// where only the cluster's operators can create one.

// EastWest is the protocol of the listener that serves other clusters.
const EastWest = "fleetgate.io/EastWest"

// SystemNamespace is Fleetgate's own namespace in each member cluster, and the only one for east-west Gateways.
const SystemNamespace = "fleetgate-system"

// LabelNetwork is the label of an east-west Gateway that names the pod network of its cluster. Clusters in the same
// network reach each other's pods directly. By default, each cluster is in a network of its own.
const LabelNetwork = record.LabelNetwork

// entranceFact is an east-west Gateway. It includes its addresses, which gatewayFact lacks.
type entranceFact struct {
	name, class, network string
	created              time.Time
	port                 int32
	addresses            []string
	programmed           metav1.ConditionStatus // "" = the status does not say
}

// entranceOf returns the entranceFact of an event's Gateway, or nil if it is not an east-west Gateway.
func entranceOf(e event.Event) any {
	g, ok := e.Object.(*gatewayv1.Gateway)
	if !ok || g == nil || g.Namespace != SystemNamespace {
		return nil
	}
	at := slices.IndexFunc(g.Spec.Listeners, func(l gatewayv1.Listener) bool { return l.Protocol == EastWest })
	if at < 0 {
		return nil
	}
	f := &entranceFact{name: g.Name, class: string(g.Spec.GatewayClassName), network: g.Labels[LabelNetwork],
		created: g.CreationTimestamp.UTC().Truncate(time.Second), port: int32(g.Spec.Listeners[at].Port)}
	for _, a := range g.Status.Addresses {
		f.addresses = append(f.addresses, a.Value)
	}
	if c := meta.FindStatusCondition(g.Status.Conditions, string(gatewayv1.GatewayConditionProgrammed)); c != nil {
		f.programmed = c.Status
	}
	return f
}

// checkEntrancePorts returns an error if a Gateway is published at node addresses where other clusters would not reach
// its east-west listener, because they connect to the listener's own port.
func checkEntrancePorts(g *gatewayFact, spec v1alpha1.EnvoyFleetSpec) error {
	if len(g.spec.Addresses) > 0 { // External IPs serve the listener's port.
		return nil
	}
	service := value(spec.Service)
	open := map[int32]bool{}
	for _, p := range service.NodePorts {
		open[p.Port] = open[p.Port] || p.NodePort == p.Port
	}
	for _, p := range value(spec.Pod).HostPorts {
		open[p.Port] = open[p.Port] || p.HostPort == p.Port
	}
	for _, l := range g.spec.Listeners {
		if l.Protocol == EastWest && value(service.Type) == corev1.ServiceTypeNodePort && !open[l.Port] {
			return fmt.Errorf("other clusters would connect to port %d of the nodes: give the listener %s a port such as "+
				"30443, and the same node port in service.nodePorts", l.Port, l.Name)
		}
	}
	return nil
}

// eastWestGateways returns the east-west Gateways of this cluster, the oldest first.
func (v *view) eastWestGateways() (ours []*entranceFact) {
	in := input{inputEntrances, "", ""}
	v.reads.Add(in)
	for _, fact := range v.c.sets[in] {
		if f := fact.(*entranceFact); v.ours(v.controller(f.class)) {
			ours = append(ours, f)
		}
	}
	slices.SortFunc(ours, func(a, b *entranceFact) int {
		return cmp.Or(a.created.Compare(b.created), cmp.Compare(a.name, b.name))
	})
	return ours
}

// entrance returns the east-west Gateway of this cluster, or nil if it has none. If there are several, it returns the
// oldest one that is ready, or else the oldest. For inUse, see isReady.
func (v *view) entrance(inUse ...string) *record.Entrance {
	ours := v.eastWestGateways()
	if len(ours) == 0 {
		return nil
	}
	best := ours[max(slices.IndexFunc(ours, func(f *entranceFact) bool { return v.isReady(f, inUse) }), 0)]
	out := v.entranceAt(best, inUse)
	out.Network = cmp.Or(best.network, v.c.cfg.Cluster)
	return &out
}

// entranceAt returns where other clusters reach one east-west Gateway.
func (v *view) entranceAt(f *entranceFact, inUse []string) record.Entrance {
	out := record.Entrance{Gateway: v.key(record.KindGateway, SystemNamespace, f.name), Port: f.port,
		Pending: !v.isReady(f, inUse)}
	all := f.addresses
	if len(all) == 0 {
		all = v.c.cfg.Addresses
	}
	for _, a := range all {
		if ip, err := netip.ParseAddr(a); err == nil && ip.Zone() == "" {
			out.Addresses = append(out.Addresses, ip.String())
		} else if hostname.MatchString(a) && a[0] != '*' {
			out.Addresses, out.Named = append(out.Addresses, a), true
		}
	}
	return out
}

// isReady reports whether other clusters may connect to an east-west Gateway. If Fleetgate writes no status into the
// Gateway, only its address counts. inUse names the Gateways that other clusters already use. They count as ready,
// because Programmed also turns False whenever one of their proxies restarts.
func (v *view) isReady(f *entranceFact, inUse []string) bool {
	return !v.c.cfg.Allows(format.PendingEntrances) || f.programmed == metav1.ConditionTrue ||
		f.programmed != metav1.ConditionFalse && len(f.addresses)+len(v.c.cfg.Addresses) > 0 ||
		slices.Contains(inUse, f.name)
}

// entranceOfExport returns the east-west Gateway for an export. If the cluster does not serve the kind Gateway, it is
// unknown whether there is one, and the committed one is kept. Everything else in the export is still updated, because
// many clusters export Services without ever having a Gateway.
func (v *view) entranceOfExport(k record.Key) *record.Entrance {
	last, inUse := v.committedExport(k)
	if e := v.entrance(inUse...); e != nil || !v.c.isUnknown(input{kind: "Gateway"}) {
		return e
	}
	return last.Entrance
}

// otherEntrances returns the east-west Gateways other than the result of entranceOfExport.
//
// Other clusters use all ready Gateways. They learn of a deletion only after the Gateway has stopped listening, so they
// must already have another one to try. They cannot simply move to the newest Gateway, whose load balancer may have an
// address before it works.
func (v *view) otherEntrances(k record.Key, first *record.Entrance) (out []record.Entrance) {
	ours := v.eastWestGateways()
	if first == nil || len(ours) == 1 || !v.c.cfg.Allows(format.SeveralEntrances) {
		return nil
	}
	last, inUse := v.committedExport(k)
	if len(ours) == 0 { // The Gateways are unknown.
		return last.OtherEntrances
	}
	for _, f := range ours {
		if f.name != first.Gateway.Name {
			out = append(out, v.entranceAt(f, inUse))
		}
	}
	return out
}

// committedExport returns the committed record of an export, which is empty if there is none, and the names of its
// east-west Gateways that are ready.
func (v *view) committedExport(k record.Key) (last record.Export, inUse []string) {
	if v.c.cfg.Committed == nil || record.Unmarshal(v.c.cfg.Committed(k), &last) != nil || last.Entrance == nil {
		return record.Export{}, nil
	}
	for _, e := range append([]record.Entrance{*last.Entrance}, last.OtherEntrances...) {
		if !e.Pending {
			inUse = append(inUse, e.Gateway.Name)
		}
	}
	return last, inUse
}

// checkEastWest returns why an east-west listener cannot be served, or nil if it can.
func checkEastWest(owner record.Object, l *gatewayv1.Listener) *record.Problem {
	why := ""
	switch {
	case owner.Kind != "Gateway" || owner.Namespace != SystemNamespace:
		why = fmt.Sprintf("protocol %s is only for Gateways in namespace %s, because it gives access to all exported "+
			"Services: create the Gateway there", EastWest, SystemNamespace)
	case l.Hostname != nil || l.TLS != nil:
		why = fmt.Sprintf("protocol %s has certificates and names of its own: remove hostname and tls", EastWest)
	default:
		return nil
	}
	return new(accepted("UnsupportedValue", why))
}

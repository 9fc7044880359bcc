// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The address of another cluster's pod means nothing in this cluster, unless both have one pod network. Otherwise a
// packet for it is lost, or reaches whoever has that address here. This file decides where pods are reached directly.

// podNetwork is what is known of a cluster's pod network. The zero value is that of a directory of manifests, and of a
// cluster that an earlier release has registered.
type podNetwork struct {
	name   string        // the value of record.LabelNetwork
	own    bool          // without a name, it is connected to no other
	ranges *netipx.IPSet // nil = unknown
}

// relation says what is known of the pod networks of two clusters.
type relation int

const (
	joined   relation = iota // they are one
	assumed                  // nothing is known, so pods are reached directly, as in earlier releases
	separate                 // pods are reached only through an east-west Gateway
)

// relation returns how the pod network of an importing cluster relates to that of an export.
func (s *State) relation(importer string, i *record.Import, e exported) relation {
	a, b := s.networks[importer], s.networks[e.key.Cluster]
	switch {
	case importer == e.key.Cluster || a.name != "" && a.name == b.name ||
		e.Entrance != nil && e.Entrance.Network == i.Network:
		return joined
	case a.name == "" && !a.own || b.name == "" && !b.own:
		return assumed
	}
	return separate
}

// firstInRange returns the first address of a load assignment that may belong to a pod of this network, or the zero
// address. One such address shows that its cluster is in another network, so none of that cluster's addresses is used.
func (n podNetwork) firstInRange(assignment []byte) netip.Addr {
	if n.ranges != nil {
		for address := range compiled.Addresses(assignment) {
			if n.ranges.Contains(address) {
				return address
			}
		}
	}
	return netip.Addr{}
}

func podNetworkOf(c *record.ClusterLabels) (out podNetwork) {
	if c == nil {
		return out
	}
	out.name, out.own = c.Labels[record.LabelNetwork], c.OwnNetwork
	if len(c.PodRanges) > 0 {
		var all netipx.IPSetBuilder
		for _, text := range c.PodRanges {
			prefix, _ := netip.ParsePrefix(text)
			all.AddPrefix(prefix)
		}
		out.ranges, _ = all.IPSet() // It has the valid ones, and replicas store no others.
	}
	return out
}

// markNetwork takes a cluster's pod network from its record, which is nil if deleted, and marks the imports concerned.
func (s *State) markNetwork(cluster string, next *entry, w *work) {
	old, now := s.networks[cluster], podNetworkOf(liveAs[record.ClusterLabels](next))
	s.networks[cluster] = now
	renamed := old.name != now.name || old.own != now.own
	if !renamed && old.ranges == nil && now.ranges == nil {
		return
	}
	for _, backends := range s.imports {
		for k := range backends.All() {
			if renamed {
				s.markBackend(k, w) // The sockets for east-west Gateways may change too.
			} else if k.Cluster != cluster {
				continue
			}
			w.backends[k] = struct{}{}
			s.markExportIn("", k, w)
		}
	}
}

// markExportIn marks the status of one cluster's export of the Service that a backend imports; "" = of all clusters.
func (s *State) markExportIn(cluster string, backend record.Key, w *work) {
	for _, e := range s.clusterset(backend).exports {
		if cluster == "" || cluster == e.key.Cluster {
			w.status[e.key] = struct{}{}
		}
	}
}

// obstacles returns the fields Unreached and Assumed of an ExportStatus.
func (s *State) obstacles(e exported) (unreached, unknown map[string]string) {
	if e.Pool != nil || e.Problem != nil {
		return nil, nil
	}
	unreached, unknown = map[string]string{}, map[string]string{}
	for k := range s.importsOf(e.key).All() {
		b := liveAs[record.Backend](s.entries[k])
		if k.Cluster == e.key.Cluster || b == nil || b.Import == nil {
			continue
		}
		relation := s.relation(k.Cluster, b.Import, e)
		if relation != joined && e.Entrance != nil && !e.Entrance.Pending {
			continue
		}
		gateway := "create an east-west Gateway in " + e.key.Cluster
		if e.Entrance != nil {
			gateway = fmt.Sprintf("see why the east-west Gateway %s of %s is not Programmed", e.Entrance.Gateway.Name,
				e.key.Cluster)
		}
		label := fmt.Sprintf("%s, or if their pods reach each other, run fleetgate cluster label NAME %s=NETWORK for both",
			gateway, record.LabelNetwork)
		switch address := s.firstInRangeOf(k.Cluster, e); {
		case relation == separate:
			unreached[k.Cluster] = fmt.Sprintf("%s does not use the pods of %s, because nothing says that they have one "+
				"pod network: %s", k.Cluster, e.key.Cluster, label)
		case address.IsValid():
			if relation == joined {
				gateway = fmt.Sprintf("give the clusters, and their east-west Gateways, different labels %s, and %s",
					record.LabelNetwork, "an east-west Gateway to "+e.key.Cluster)
			}
			unreached[k.Cluster] = fmt.Sprintf("%s does not use the pods of %s, because the address %s is also in its own "+
				"pod range: %s", k.Cluster, e.key.Cluster, address, gateway)
		case relation == assumed:
			unknown[k.Cluster] = fmt.Sprintf("%s connects directly to the pods of %s, although nothing says that they have "+
				"one pod network: %s", k.Cluster, e.key.Cluster, label)
		}
	}
	return unreached, unknown
}

// firstInRangeOf returns the first address of an export's pods that is in a cluster's pod ranges, or the zero address.
func (s *State) firstInRangeOf(cluster string, e exported) netip.Addr {
	for _, p := range e.Ports {
		if p.Backend == nil {
			continue
		}
		if v := liveAs[record.Endpoints](s.entries[endpointsKey(*p.Backend)]); v != nil {
			if address := s.networks[cluster].firstInRange(v.Bytes); address.IsValid() {
				return address
			}
		}
	}
	return netip.Addr{}
}

// strandsImporter reports whether some cluster uses the pods of an export, and those of none of the other exports.
func (s *State) strandsImporter(export record.Key, others []record.Key) bool {
	unreached := map[record.Key]map[string]string{}
	for _, e := range s.clusterset(export).exports {
		unreached[e.key], _ = s.obstacles(e)
	}
	for k := range s.importsOf(export).All() {
		uses := func(export record.Key) bool { return unreached[export][k.Cluster] == "" }
		if uses(export) && !slices.ContainsFunc(others, uses) {
			return true
		}
	}
	return false
}

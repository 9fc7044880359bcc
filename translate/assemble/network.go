// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The address of another cluster's pod is meaningless in this cluster, unless both share a pod network. Otherwise a
// packet for it is lost, or reaches whoever has that address here. This file decides where pods are reached directly.

// podNetwork is what is known of a cluster's pod network. The zero value describes a directory of manifests, or a
// cluster that an earlier release has registered.
type podNetwork struct {
	name   string        // the value of record.LabelNetwork
	own    bool          // the network is isolated unless it has a name
	ranges *netipx.IPSet // nil = unknown
}

// relation says what is known of the pod networks of two clusters.
type relation int

const (
	joined   relation = iota // they are the same network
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

// entranceFor returns the east-west Gateway through which a cluster reaches an export once that Gateway is ready, or
// nil. Cluster labels never bypass a Gateway, so setting a label cannot break a working path.
func (e exported) entranceFor(importer string, i *record.Import) *record.Entrance {
	if e.Entrance != nil && (e.Pool != nil || importer != e.key.Cluster && e.Entrance.Network != i.Network) {
		return e.Entrance
	}
	return nil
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
		out.ranges, _ = all.IPSet() // The set has the valid ranges, and replicas store no others.
	}
	return out
}

// markNetwork reads a cluster's pod network from its record, which is nil if deleted, and marks the affected imports.
// Nodes come and go often, so a change of ranges marks only the imports that have an address in the difference.
func (s *State) markNetwork(cluster string, next *entry, w *work) {
	old, now := s.networks[cluster], podNetworkOf(liveAs[record.ClusterLabels](next))
	s.networks[cluster] = now
	renamed, changed := old.name != now.name || old.own != now.own, podNetwork{ranges: difference(old.ranges, now.ranges)}
	if !renamed && changed.ranges == nil {
		return
	}
	for service, backends := range s.imports {
		for k := range backends.All() {
			if !renamed && k.Cluster != cluster {
				continue
			}
			for _, e := range s.clustersets[service].exports {
				if e.key.Cluster != k.Cluster && (renamed && (k.Cluster == cluster || e.key.Cluster == cluster) ||
					k.Cluster == cluster && s.firstInRangeOf(changed, e).IsValid()) {
					w.backends[k], w.status[e.key] = struct{}{}, struct{}{}
				}
			}
		}
	}
}

// difference returns the addresses that are in exactly one of two sets. nil is the empty set.
func difference(a, b *netipx.IPSet) *netipx.IPSet {
	var either, both netipx.IPSetBuilder
	either.AddSet(a)
	either.AddSet(b)
	if a != nil && b != nil {
		both.AddSet(a)
		both.Intersect(b)
	}
	common, _ := both.IPSet() // Sets have no invalid ranges.
	either.RemoveSet(common)
	if out, _ := either.IPSet(); len(out.Ranges()) > 0 {
		return out
	}
	return nil
}

// markExportIn marks the status of one cluster's export of the Service that a backend imports. If cluster is "", it
// marks the exports of all clusters.
func (s *State) markExportIn(cluster string, backend record.Key, w *work) {
	for _, e := range s.clusterset(backend).exports {
		if cluster == "" || cluster == e.key.Cluster {
			w.status[e.key] = struct{}{}
		}
	}
}

// waysTo returns an ExportStatus that has only the fields about importing clusters.
func (s *State) waysTo(e exported) ExportStatus {
	out := ExportStatus{Unreached: map[string]string{}, Assumed: map[string]string{}, Through: map[string][]record.Key{}}
	if e.Pool != nil || e.Problem != nil {
		return out
	}
	for k := range s.importsOf(e.key).All() {
		b := liveAs[record.Backend](s.entries[k])
		if k.Cluster == e.key.Cluster || b == nil || b.Import == nil {
			continue
		}
		if gateway := e.entranceFor(k.Cluster, b.Import); gateway != nil && !gateway.Pending {
			out.Through[k.Cluster] = []record.Key{gateway.Gateway}
			for _, other := range filter(e.OtherEntrances, func(g record.Entrance) bool { return !g.Pending }) {
				out.Through[k.Cluster] = append(out.Through[k.Cluster], other.Gateway)
			}
		} else if why, isFatal := s.obstacle(k.Cluster, b.Import, e); isFatal {
			out.Unreached[k.Cluster] = min(why, cmp.Or(out.Unreached[k.Cluster], why)) // Imports have no fixed order.
		} else if why != "" {
			out.Assumed[k.Cluster] = why
		}
	}
	return out
}

// obstacle says what prevents a cluster from connecting directly to the pods of an export, or returns "".
func (s *State) obstacle(importer string, i *record.Import, e exported) (why string, isFatal bool) {
	exporter, gateway := e.key.Cluster, e.entranceFor(importer, i)
	relation, address := s.relation(importer, i, e), s.firstInRangeOf(s.networks[importer], e)
	if relation == joined && !address.IsValid() {
		return "", false
	}
	cure := "create an east-west Gateway in " + exporter
	if gateway != nil {
		cure = "see why the east-west Gateway " + gateway.Gateway.Name + " of " + exporter + " is not Programmed"
	} else if e.Entrance != nil {
		cure = "give their east-west Gateways different labels " + record.LabelNetwork
	}
	const label = ": %s, or if their pods reach each other, run fleetgate cluster label NAME " + record.LabelNetwork +
		"=NETWORK for both"
	const unknown = " nothing says that they have one pod network" + label
	switch a, b := s.networks[importer].name, s.networks[exporter].name; {
	case relation == separate && a != "" && b != "":
		return fmt.Sprintf("%s does not use the pods of %s, because their pod networks are %s and %s"+label, importer,
			exporter, a, b, cure), true
	case relation == separate:
		return fmt.Sprintf("%s does not use the pods of %s, because"+unknown, importer, exporter, cure), true
	case address.IsValid():
		return fmt.Sprintf("%s does not use the pods of %s, because the address %s is also in its own pod range: %s",
			importer, exporter, address, cure), true
	}
	return fmt.Sprintf("%s connects directly to the pods of %s, although"+unknown, importer, exporter, cure), false
}

// firstInRangeOf is podNetwork.firstInRange for the pods of all ports of an export.
func (s *State) firstInRangeOf(n podNetwork, e exported) netip.Addr {
	for _, p := range e.Ports {
		if p.Backend == nil {
			continue
		}
		if v := liveAs[record.Endpoints](s.entries[endpointsKey(*p.Backend)]); v != nil {
			if address := n.firstInRange(v.Bytes); address.IsValid() {
				return address
			}
		}
	}
	return netip.Addr{}
}

// strandsImporter reports whether some cluster can use the pods of export, but not the pods of any export in others.
func (s *State) strandsImporter(export record.Key, others []record.Key) bool {
	unreached := map[record.Key]map[string]string{}
	for _, e := range s.clusterset(export).exports {
		unreached[e.key] = s.waysTo(e).Unreached
	}
	for k := range s.importsOf(export).All() {
		uses := func(export record.Key) bool { return unreached[export][k.Cluster] == "" }
		if uses(export) && !slices.ContainsFunc(others, uses) {
			return true
		}
	}
	return false
}

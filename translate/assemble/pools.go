// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	inferencev1 "sigs.k8s.io/gateway-api-inference-extension/api/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// exportedPools holds the InferencePools that an east-west Gateway serves to importers. It has a route to each, so
// their backends reach its fleet like those of any other route.
type exportedPools struct {
	exports  map[record.Key]*entry // by the pool's backend
	parts    map[string]string     // the forms of the exports, by PartID
	backends map[record.Key]int    // the pools and their pickers, with the number of exports that use each
	uses     map[string]bool       // the Envoy clusters of those backends that exist
}

func poolRoutesName(fleet string) string { return fleet + "/exported-pools" }

// flushPools updates the routes of an east-west Gateway to the exported pools. It adds the backends that they gain or
// lose to the changes.
func (g *gateway) flushPools(d *changeSet, s *State) {
	if !g.entrance || !g.applies(format.Processing) {
		return
	}
	candidates, changed := slices.Collect(maps.Keys(d.backends)), d.all
	if d.all {
		g.pools = exportedPools{exports: map[record.Key]*entry{}, backends: map[record.Key]int{},
			parts: map[string]string{}, uses: map[string]bool{}}
		for k := range s.exports[g.key.Cluster].All() {
			candidates = append(candidates, backendsOfPoolExport(s.entries[k])...)
		}
	}
	for _, k := range candidates {
		if export, _ := s.exportedPort(k, g); k.IsPool() && export != g.pools.exports[k] {
			g.pools.replace(k, export, d)
			changed = true
		}
	}
	for k := range d.backends {
		name, used := g.cluster(s)(k)
		used = used && g.pools.backends[k] > 0
		changed = changed || used != g.pools.uses[name]
		if used {
			g.pools.uses[name] = true
		} else {
			delete(g.pools.uses, name)
		}
	}
	if changed {
		g.offer(g.poolRoutes())
	}
}

// replace sets the export of a pool, or removes it if export is nil.
func (p *exportedPools) replace(pool record.Key, export *entry, d *changeSet) {
	count := func(e *entry, delta int) {
		for _, k := range backendsOfPoolExport(e) {
			tally(p.backends, k, delta)
			d.backends[k] = true
		}
	}
	if old := p.exports[pool]; old != nil {
		count(old, -1)
		delete(p.exports, pool)
		delete(p.parts, PartID(old.key))
	}
	if export != nil {
		count(export, 1)
		p.exports[pool], p.parts[PartID(export.key)] = export, export.live.form
	}
}

// backendsOfPoolExport returns the pool and the picker of an export. It returns nil for the export of a Service.
func backendsOfPoolExport(e *entry) []record.Key {
	x := liveAs[record.Export](e)
	switch {
	case x == nil || x.Pool == nil:
		return nil
	case x.Pool.Picker == nil:
		return []record.Key{*x.Ports[0].Backend}
	}
	return []record.Key{*x.Ports[0].Backend, *x.Pool.Picker}
}

func (g *gateway) poolRoutes() resource.Resource {
	out := resource.Resource{Type: resource.Route, Name: poolRoutesName(g.fleet), Index: g.live.Index,
		Parts: resource.Parts{maps.Clone(g.pools.parts)}, Uses: slices.Sorted(maps.Keys(g.pools.uses))}
	var hosts [][]byte
	for _, k := range slices.SortedFunc(maps.Keys(g.pools.exports), record.Key.Compare) {
		e := g.pools.exports[k]
		hosts = append(hosts, liveAs[record.Export](e).Pool.Host)
		out.Index = max(out.Index, e.live.Index)
	}
	bytes := envoy.PoolRoutes(out.Name, hosts)
	out.Bytes, out.Version = [][]byte{bytes}, record.Hash(bytes)
	return out
}

// copyOverTLS returns a TLS copy of a picker's plaintext cluster, and nil for any other cluster. llm-d's chart declares
// the port as kubernetes.io/h2c even if the picker serves TLS, so Envoy must try both.
func copyOverTLS(d clusterDraft) []resource.Resource {
	if d.Role != upstream.Picker || d.TLS != nil {
		return nil
	}
	// Only the stored cluster tells whether the compiler has set SelfSigned.
	if stored, err := upstream.Decode(d.Stored); err != nil || stored.TransportSocket != nil {
		return nil
	}
	d.Alias, d.SelfSigned = resource.OverTLS+d.Name, true
	d.resource.Name = d.Alias
	return d.build()
}

// exportEntryOf returns the status entry that says whether a pool is exported, or nil if it does not ask for that.
func (s *State) exportEntryOf(p *record.Policy) *UnservedPolicy {
	if !p.Exported || len(s.config.ControllerNames) == 0 {
		return nil
	}
	kind := string(inferencev1.InferencePoolConditionExported)
	reason, message, bad := summary(p.Problems, kind)
	if !bad {
		reason = string(inferencev1.InferencePoolReasonExported)
		message = "routes of all member clusters can use it as an InferencePoolImport"
	}
	return &UnservedPolicy{Controller: s.config.ControllerNames[0], Problems: p.Problems,
		Conditions: []metav1.Condition{condition(kind, !bad, reason, message, p.Object.Generation)},
		Ref: gatewayv1.ParentReference{Group: new(gatewayv1.Group(backendref.InferencePoolImport.Group)),
			Kind: new(gatewayv1.Kind(record.InferencePoolImport)), Name: gatewayv1.ObjectName(p.Object.Name),
			Namespace: new(gatewayv1.Namespace(p.Object.Namespace))}}
}

package assemble

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// SetDrains replaces the drains of all member clusters, and returns the resulting changes. A drain moves traffic away
// from a cluster, and affects only the endpoints of ServiceImports. The result does not depend on whether drains or
// records arrive first.
func (s *State) SetDrains(all []record.Drain) Delta {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, w := s.drains, newWork()
	s.drains = make(map[string]record.Drain, len(all))
	for _, d := range all {
		s.drains[d.Cluster] = d
	}
	for cluster := range s.exports {
		if s.drains[cluster] != old[cluster] {
			maps.Copy(w.backends, s.backendsImportingFrom(cluster))
		}
	}
	d, crash := s.try(nil, w)
	if crash != "" {
		return s.repair(nil, w.gone)
	}
	return d
}

// backendsImportingFrom returns the backends, in all clusters, that import a Service from the given cluster.
func (s *State) backendsImportingFrom(cluster string) set {
	out := set{}
	for export := range s.exports[cluster].All() {
		for k := range s.importsOf(export).All() {
			out[k] = struct{}{}
		}
	}
	return out
}

// Importers returns the sorted names of the fleets that are affected when a cluster is drained.
func (s *State) Importers(cluster string) []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	fleets := map[string]bool{}
	for k := range s.backendsImportingFrom(cluster) {
		for f := range s.usersOf(k) {
			fleets[f.name] = true
		}
	}
	return slices.Sorted(maps.Keys(fleets))
}

// SharesOf returns the highest percentage of a fleet's requests that a drained member cluster should get. The result
// has one entry for each ServiceImport that the fleet uses, keyed by the name of its Envoy cluster.
func (s *State) SharesOf(cluster, fleet string) map[string]int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	in, namespace, name := record.SplitName(fleet)
	f := s.fleets[record.Key{Cluster: in, Namespace: namespace, Kind: record.KindGateway, Name: name}]
	if f == nil {
		return nil
	}
	out := map[string]int{}
	for k := range f.imports {
		if b := liveAs[record.Backend](s.entries[k].forFleet(fleet)); b != nil && b.Import != nil {
			unused := resource.Resource{Parts: []map[string]string{{}}}
			out[b.Name] = envoy.ShareOf(cluster, s.importMembers(k, b.Import, fleet, s.endpoints(fleet), &unused))
		}
	}
	return out
}

// OnlyIn returns the hostnames and Services whose traffic cannot move away when a cluster is drained. hosts lists the
// hostnames that no other cluster serves. services lists, as NAMESPACE/NAME, the exported Services with a port for
// which no other cluster has a ready pod that the importing clusters can use. Both lists are sorted. Fully drained
// clusters do not count as alternatives.
func (s *State) OnlyIn(cluster string) (hosts, services []string) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	other := func(k record.Key) bool { return k.Cluster != cluster && s.drains[k.Cluster].Percent < 100 }
	here := s.servedHostnames(func(k record.Key) bool { return k.Cluster == cluster })
	elsewhere := s.servedHostnames(other)
	maps.DeleteFunc(here, func(host string, _ bool) bool { return elsewhere[host] })
	for k := range s.exports[cluster].All() {
		for _, exports := range s.readyExportsByPort(k) {
			rest := filter(exports, other)
			if slices.Contains(exports, k) && (len(rest) == 0 || s.strandsImporter(k, rest)) {
				services = append(services, k.Namespace+"/"+k.Name)
				break
			}
		}
	}
	slices.Sort(services)
	return slices.Sorted(maps.Keys(here)), services
}

// servedHostnames returns the hostnames of the served routes for which wanted returns true. "*" stands for any
// hostname.
func (s *State) servedHostnames(wanted func(route record.Key) bool) map[string]bool {
	out := map[string]bool{}
	for k, r := range s.routes {
		if !wanted(k) {
			continue
		}
		for _, a := range r.attachments {
			for _, b := range a.bindings {
				if !b.claims {
					out[domain(anyHost(b.domain))] = true
				}
			}
		}
	}
	return out
}

// readyExportsByPort returns, for each port of an exported Service, the Service's exports in all clusters that have a
// ready pod for that port. The map key is the port's name and protocol.
func (s *State) readyExportsByPort(export record.Key) map[[2]string][]record.Key {
	out := map[[2]string][]record.Key{}
	for _, e := range s.clusterset(export).exports {
		for _, p := range e.Ports {
			if p.Backend == nil {
				continue
			}
			if b := liveAs[record.Backend](s.entries[*p.Backend]); b == nil || !reaches(&record.Import{Stream: true}, b) {
				continue // No ServiceImport can use these pods.
			}
			v := liveAs[record.Endpoints](s.entries[endpointsKey(*p.Backend)])
			if port := [2]string{p.Name, p.Protocol}; v != nil && !v.Terminating && envoy.HasEndpoints(v.Bytes) {
				out[port] = append(out[port], e.key)
			}
		}
	}
	return out
}

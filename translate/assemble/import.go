package assemble

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/translate/smallset"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// All member clusters form one clusterset (KEP-1645): Services with the same namespace and name are the same Service in
// each cluster that exports it. A backend that refers to a ServiceImport is resolved here, whenever one of these
// exports changes. From then on, it is a backend like any other, except that its endpoints come from several records.

// globalService identifies a Service or an InferencePool in all member clusters, by the name of its export records.
type globalService struct{ namespace, name string }

// serviceOf returns the Service that an export, or the backend or the endpoints of a Service, belongs to. It returns
// false for other records.
func serviceOf(k record.Key) (globalService, bool) {
	switch k.Kind {
	case record.KindExport:
		return globalService{k.Namespace, k.Name}, true
	case record.KindBackend, record.KindEndpoints:
		kind, _ := k.BackendObject()
		return globalService{k.Namespace, k.ExportName()}, backendref.Named(kind).HasOwnEndpoints()
	}
	return globalService{}, false
}

// importedBy returns the Service that a backend imports, and false if it is no import.
func importedBy(backend record.Key) (globalService, bool) {
	kind, _ := backend.BackendObject()
	return globalService{backend.Namespace, backend.ExportName()}, backendref.Named(kind).IsImport()
}

// importsOf returns the backends, in all clusters, that import the Service that a record belongs to.
func (s *State) importsOf(k record.Key) smallset.Set[record.Key] {
	service, ok := serviceOf(k)
	if !ok {
		return smallset.Set[record.Key]{}
	}
	return s.imports[service]
}

// markImports marks the backends that import the Service of a changed record. It merges a changed export first.
func (s *State) markImports(k record.Key, w *work) {
	if k.Kind == record.KindExport {
		s.mergeExport(k, w)
	}
	for b := range s.importsOf(k).All() {
		if k.Kind != record.KindEndpoints {
			s.markBackend(b, w)
			continue
		}
		w.backends[b] = struct{}{}
		if b.Cluster != k.Cluster && s.networks[b.Cluster].ranges != nil {
			s.markExportIn(k.Cluster, b, w)
		}
	}
	if _, imports := importedBy(k); imports && k.Kind == record.KindBackend {
		s.markExportIn("", k, w)
	}
}

// chooseBackend chooses the live content of a backend. If that is an import, it is resolved.
func (s *State) chooseBackend(e *entry) {
	e.choose(s.exists)
	e.live = s.resolved(e.key, e.live)
	for fleet, l := range e.own {
		e.own[fleet] = s.resolved(e.key, l)
	}
}

// resolved returns a version of a backend, and marks it as missing if it imports a port that cannot be served.
func (s *State) resolved(k record.Key, l live) live {
	if l.decoded == nil {
		return l
	}
	b, ok := l.value.(*record.Backend)
	if !ok || b.Import == nil {
		return l
	}
	out, d := *b, decoded{Content: l.Content}
	port, problem := s.clusterset(k).port(k, b.Import)
	if problem == nil && !b.Import.Stream && b.Import.HTTP2 && port.WebSocket {
		problem = unresolvedImport(gatewayv1.RouteReasonUnsupportedProtocol, fmt.Sprintf(
			"port %d of %s has appProtocol %s, which cannot carry gRPC: correct the appProtocol, or use another port",
			port.Port, describe(k), port.AppProtocol))
	}
	out.Missing, out.Problem = problem != nil, problem
	out.WebSockets = port.WebSocket
	d.value, l.decoded = &out, &d
	return l
}

// importedProtocol returns the protocol of an imported port. appProtocol has the same meaning as for a Service; whether
// the endpoints speak TLS is decided by the policies of each exporting cluster.
func (s *State) importedProtocol(k record.Key, i *record.Import) upstream.Protocol {
	switch port, _ := s.clusterset(k).port(k, i); {
	case i.Stream:
		return upstream.Pending
	case i.HTTP2 || port.HTTP2:
		return upstream.HTTP2
	}
	return upstream.HTTP1
}

func unresolvedImport(reason gatewayv1.RouteConditionReason, message string) *record.Problem {
	return &record.Problem{Condition: string(gatewayv1.RouteConditionResolvedRefs), Reason: string(reason), Rule: -1,
		Message: message}
}

// clusterset is the result of merging all exports of one Service.
type clusterset struct {
	exports []exported // those that can be served, the oldest first
	ports   []record.ExportedPort
	// reasons and conflict describe how the exports differ; see conflicts.
	reasons, conflict string
}

type exported struct {
	key record.Key
	*record.Export
	properties []string // in the order of exportedProperties
}

// clusterset returns the merged exports of the Service that an export or an import refers to.
func (s *State) clusterset(k record.Key) clusterset {
	service := globalService{k.Namespace, k.Name}
	if k.Kind != record.KindExport {
		service, _ = importedBy(k)
	}
	return s.clustersets[service]
}

// mergeExport updates the clusterset of an export that changed. It marks the status of the export, and those of the
// others if their conflict changed.
func (s *State) mergeExport(k record.Key, w *work) {
	service := globalService{k.Namespace, k.Name}
	old := s.clustersets[service]
	exports := slices.DeleteFunc(old.exports, func(e exported) bool { return e.key == k })
	if v := liveAs[record.Export](s.entries[k]); v != nil && v.Problem == nil {
		e := exported{k, v, propertiesOf(v)}
		at, _ := slices.BinarySearchFunc(exports, e, func(a, b exported) int {
			return cmp.Or(a.Created.Compare(b.Created), strings.Compare(a.key.Cluster, b.key.Cluster))
		})
		exports = slices.Insert(exports, at, e)
	}
	next := newClusterset(exports)
	if s.clustersets[service] = next; len(exports) == 0 {
		delete(s.clustersets, service)
	}
	w.status[k] = struct{}{}
	if next.conflict != old.conflict {
		for _, e := range exports {
			w.status[e.key] = struct{}{}
		}
	}
}

func newClusterset(exports []exported) clusterset {
	out := clusterset{exports: exports}
	out.reasons, out.conflict = out.conflicts()
	for _, e := range exports {
		for _, p := range e.Ports {
			if !slices.ContainsFunc(out.ports, func(q record.ExportedPort) bool { return clash(p, q) }) {
				out.ports = append(out.ports, p)
			}
		}
	}
	return out
}

// clash reports whether a Service cannot have both ports (KEP-1645): they have the same name, or the same protocol and
// number.
func clash(a, b record.ExportedPort) bool {
	return a.Name == b.Name || a.Protocol == b.Protocol && a.Port == b.Port
}

// port returns the port that an import refers to, or why it cannot be used.
func (c clusterset) port(k record.Key, i *record.Import) (record.ExportedPort, *record.Problem) {
	fits := filter(c.ports, func(p record.ExportedPort) bool {
		return p.Protocol == i.Protocol && (p.Port == i.Port || i.Port == 0)
	})
	why, code, cause := "", record.CodeReferentInvalid, backendCause(k, fmt.Sprint(i.Port))
	if i.Protocol == "UDP" {
		cause.Part += "/UDP"
	}
	switch {
	case len(c.exports) == 0 && k.IsPool():
		code, cause.Part = record.CodeReferentNotFound, ""
		why = "does not exist, because no cluster exports an InferencePool of that name: give one the annotation " +
			record.AnnotationExport + ": " + record.ExportToClusterSet + ", and its cluster an east-west Gateway"
	case len(c.exports) == 0:
		code, cause.Part = record.CodeReferentNotFound, ""
		why = fmt.Sprintf("does not exist, because no cluster exports Service %s/%s: create a ServiceExport of that "+
			"name beside it", k.Namespace, i.Service)
	case len(fits) == 0 && i.Port == 0:
		why = fmt.Sprintf("has no %s port: use another", i.Protocol)
	case len(fits) == 0:
		why = fmt.Sprintf("has no %s port %d: use one that it has", i.Protocol, i.Port)
	case len(fits) > 1:
		why = "has several ports: set port in the backendRef"
	default:
		return fits[0], nil
	}
	p := unresolvedImport(gatewayv1.RouteReasonBackendNotFound, describe(k)+" "+why)
	return record.ExportedPort{}, new(p.CausedBy(code, cause))
}

// exporter is a port of a Service in one of the clusters that export it, or a backend that is no import.
type exporter struct {
	record.Key // of its backend
	port       int32
	through    *record.Entrance // the east-west Gateway that leads to it, nil = its pods are reached directly
	prepared   *record.Entrance // like through, but also while that Gateway is pending
	apart      bool             // its pods must not be reached directly
	export     *entry
}

// members returns the members of an import, one for each cluster that has its port, sorted by cluster. Ports of
// different clusters belong together if they have the same name.
func (s *State) members(k record.Key, i *record.Import) []exporter {
	set := s.clusterset(k)
	port, problem := set.port(k, i)
	if problem != nil {
		return nil
	}
	var out []exporter
	for _, e := range set.exports {
		for _, p := range e.Ports {
			if p.Name == port.Name && p.Protocol == port.Protocol && p.Backend != nil {
				m := exporter{Key: *p.Backend, port: p.Port, export: s.entries[e.key],
					prepared: e.entranceFor(k.Cluster, i), apart: s.relation(k.Cluster, i, e) == separate}
				if m.prepared != nil && !m.prepared.Pending {
					m.through = m.prepared
				}
				out = append(out, m)
			}
		}
	}
	slices.SortFunc(out, func(a, b exporter) int { return a.Compare(b.Key) })
	return out
}

// Exporters returns the other member clusters whose endpoints a fleet imports, sorted.
func (s *State) Exporters(fleet string) []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f := s.fleet(fleet)
	if f == nil {
		return nil
	}
	clusters := map[string]bool{}
	for k := range f.imports {
		for _, e := range s.clusterset(k).exports {
			clusters[e.key.Cluster] = true
		}
	}
	delete(clusters, f.key.Cluster)
	return slices.Sorted(maps.Keys(clusters))
}

// importedEndpoints returns the endpoints of an import, with one locality for each member cluster.
func (s *State) importedEndpoints(k record.Key, b *record.Backend, fleet string, of endpointsOf) resource.Resource {
	out := resource.Resource{Type: resource.Endpoints, Name: b.Name, Parts: []map[string]string{{}}}
	assign := envoy.ImportAssignment
	if f := s.fleet(fleet); f != nil && f.gateway.hashes(k, b) {
		assign = envoy.HashedImportAssignment
	}
	bytes := assign(b.Name, s.importMembers(k, b.Import, fleet, of, &out))
	out.Bytes, out.Version = [][]byte{bytes}, record.Hash(bytes)
	return out
}

// hashes reports whether the Gateway's proxies choose the endpoints of a backend by consistent hashing.
func (g *gateway) hashes(k record.Key, b *record.Backend) bool {
	patches, _ := g.patchesFor(k, b, false)
	patch := patches[record.FieldLoadBalancing]
	return patch != nil && envoy.Hashes(patch)
}

// importMembers returns the endpoints of each member of an import, and records in the resource what they were built
// from. Terminating endpoints are left out if any member has ready ones.
func (s *State) importMembers(k record.Key, i *record.Import, fleet string, of endpointsOf,
	out *resource.Resource) (members []envoy.ImportMember) {
	var terminating []int
	ready := false
	for _, m := range s.members(k, i) {
		endpoints := endpointsKey(m.Key)
		v, hash := of(endpoints)
		if v == nil {
			continue
		}
		out.Parts[0][PartID(endpoints)] = hash
		if e := s.entries[endpoints].forFleet(fleet); e != nil && e.live.decoded != nil {
			out.Index = max(out.Index, e.live.Index)
		}
		drain := s.drains[m.Cluster]
		out.Index = max(out.Index, drain.Index)
		made := envoy.ImportMember{Cluster: m.Cluster, Name: record.ClusterName(m.Key), Own: m.Cluster == k.Cluster,
			Drained: drain.Percent, NotReady: v.NotReady}
		if b := liveAs[record.Backend](s.entries[m.Key].forFleet(fleet)); b != nil && reaches(i, b) {
			made.Assignment, made.TLS = v.Bytes, b.TLS != nil
		}
		if m.through != nil {
			made.Name, made.Assignment, made.TLS = m.detourName(), m.detour(i, made.Assignment), true
		} else if k.IsPool() { // Only the east-west Gateway asks the picker.
			made.Assignment = nil
		} else if !made.Own && (m.apart || s.networks[k.Cluster].firstInRange(made.Assignment).IsValid()) {
			made.Assignment = nil
		}
		if m.prepared != nil {
			out.Index = max(out.Index, m.export.live.Index)
		}
		if v.Terminating {
			terminating = append(terminating, len(members))
		} else {
			ready = ready || envoy.HasEndpoints(made.Assignment)
		}
		members = append(members, made)
	}
	for _, at := range terminating {
		if ready {
			members[at].Assignment = nil
		}
	}
	return members
}

// withImported returns backends with the members of imports in place of the imports.
func (s *State) withImported(backends []record.Key) []exporter {
	out := make([]exporter, 0, len(backends))
	seen := map[exporter]bool{}
	for _, k := range backends {
		all := []exporter{{Key: k}}
		if b := liveAs[record.Backend](s.entries[k]); b != nil && b.Import != nil {
			all = s.members(k, b.Import)
		}
		for _, m := range all {
			if id := (exporter{Key: m.Key, prepared: m.prepared}); !seen[id] {
				out, seen[id] = append(out, m), true
			}
		}
	}
	return out
}

// reaches reports whether an import sends to the backend of a member. A member whose TLS is unverified is never
// reached, because the owner of another cluster's Gateway has not agreed to that.
func reaches(i *record.Import, member *record.Backend) bool {
	return !member.Unverified() && (!member.Missing || i.Stream && servesOnlyStreams(member))
}

// servesOnlyStreams reports whether a backend is missing only because its appProtocol prevents it from serving HTTP.
func servesOnlyStreams(b *record.Backend) bool {
	return b.Problem != nil && b.Problem.Reason == string(gatewayv1.RouteReasonUnsupportedProtocol)
}

// addMembers adds the TLS settings for the endpoints of each member to the draft of an import's cluster.
func (s *State) addMembers(d *clusterDraft, k record.Key, i *record.Import, g *gateway) {
	for _, e := range s.clusterset(k).exports {
		d.resource.Index = max(d.resource.Index, s.entries[e.key].live.Index)
	}
	for _, m := range s.members(k, i) {
		e := s.entries[m.Key].forFleet(g.fleet)
		of := liveAs[record.Backend](e)
		if of == nil {
			continue
		}
		var direct *envoy.BackendTLS
		if of.TLS != nil && !of.Unverified() {
			direct = new(g.tlsTo(of.TLS))
			if i.HTTP2 {
				direct.Protocols = []string{"h2"}
			}
		}
		m.addSockets(d, e, g, direct, false)
	}
}

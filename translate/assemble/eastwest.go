package assemble

import (
	"net/netip"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// If the pod networks of two clusters are not connected, requests to imported Services go through the east-west Gateway
// of the exporting cluster. Its fleet has an Envoy cluster for each exported port, and nothing else can be reached
// through it. The importing fleets use the Gateway's addresses in place of the pods' addresses, as long as there are
// pods behind it.
//
// Both sides authenticate with certificates that the replicas issue to these fleets. The certificate that a proxy uses
// for xDS is not suitable, because it is a client certificate, and comes from the authority that replicas trust.

// identityName and trustName return the SDS names of a fleet's certificate, and of the authority that issues those of
// all fleets.
func identityName(fleet string) string { return fleet + "/identity" }
func trustName(fleet string) string    { return fleet + "/authority" }

// identity returns the secrets with which the fleet's proxies authenticate to those of other clusters, if they need
// any.
func (f *fleet) identity() []resource.Resource {
	g := f.gateway
	if !g.entrance && !f.usesImport() {
		return nil
	}
	issued := func(name string, what resource.Issue) resource.Resource {
		return resource.Resource{Type: resource.Secret, Name: name, Issue: what, Bytes: [][]byte{{}}}
	}
	return []resource.Resource{issued(identityName(g.fleet), resource.Identity),
		issued(trustName(g.fleet), resource.Authority)}
}

// usesImport reports whether some resource of the fleet depends on an import.
func (f *fleet) usesImport() bool {
	for k := range f.imports {
		if f.gateway.uses(k) {
			return true
		}
	}
	return false
}

// importsAny reports whether some of the backends are imports.
func importsAny(backends map[record.Key]bool) bool {
	for k := range backends {
		if _, ok := importedBy(k); ok {
			return true
		}
	}
	return false
}

// refreshIdentity updates the secrets of identity.
func (f *fleet) refreshIdentity() []resource.Resource {
	var out []resource.Resource
	want := f.identity()
	for _, r := range want {
		out = append(out, f.put(r)...)
	}
	if len(want) == 0 {
		for _, name := range []string{identityName(f.name), trustName(f.name)} {
			out = append(out, f.remove(resourceKey{resource.Secret, name})...)
		}
	}
	return out
}

// gateways returns all east-west Gateways of a member that is prepared for one.
func (m exporter) gateways() []record.Entrance {
	return append([]record.Entrance{*m.prepared}, liveAs[record.Export](m.export).OtherEntrances...)
}

// readyGateways returns the east-west Gateways through which proxies reach a member.
func (m exporter) readyGateways() []record.Entrance {
	if m.through == nil {
		return nil
	}
	return filter(m.gateways(), func(g record.Entrance) bool { return !g.Pending })
}

// detour returns the addresses of the east-west Gateways that lead to a member's endpoints, as a load assignment. It
// is empty if there are no endpoints. UDP cannot pass through the Gateway.
func (m exporter) detour(i *record.Import, endpoints []byte) []byte {
	if i.Protocol == protocolUDP {
		return nil
	}
	var at []envoy.Endpoint
	for _, g := range m.readyGateways() {
		for _, a := range g.Addresses {
			e := envoy.Endpoint{Address: a, Port: uint32(g.Port)}
			if _, err := netip.ParseAddr(a); err != nil {
				e = envoy.HostEndpoint(a, e.Port)
			}
			if !slices.Contains(at, e) { // Gateways without a status have the address of their cluster.
				at = append(at, e)
			}
		}
	}
	b, err := envoy.Through(at, endpoints)
	if err != nil {
		return nil // not expected: the compiler validated the addresses
	}
	return b
}

// detourNamed reports whether proxies must resolve the address of an east-west Gateway to reach a member of an import.
func (s *State) detourNamed(k record.Key, i *record.Import) bool {
	return slices.ContainsFunc(s.members(k, i), func(m exporter) bool {
		return slices.ContainsFunc(m.readyGateways(), func(g record.Entrance) bool { return g.Named })
	})
}

// detourName distinguishes the addresses of the east-west Gateway that leads to a member from those of its pods.
func (m exporter) detourName() string { return record.ClusterName(m.Key) + "/east-west" }

// addSockets adds to a draft the TLS settings for a member's pods, unless direct is nil, and for its east-west Gateway.
// Proxies get both while that Gateway is still pending, so that only the endpoints change when they switch over.
// backend is the member's record. For plain, see peer.
func (m exporter) addSockets(d *clusterDraft, backend *entry, g *gateway, direct *envoy.BackendTLS, plain bool) {
	add := func(name string, tls envoy.BackendTLS) {
		d.Members = append(d.Members, upstream.Member{Name: name, TLS: d.socket(tls)})
		d.dependOn(backend)
	}
	if direct != nil {
		add(record.ClusterName(m.Key), *direct)
	}
	if m.prepared != nil {
		add(m.detourName(), m.peer(g, plain))
	}
}

// peer configures mutual TLS between a Gateway and the east-west Gateways that lead to a member. If plain is true, the
// latter do not use TLS towards the pods.
func (m exporter) peer(g *gateway, plain bool) envoy.BackendTLS {
	var peers []envoy.SubjectName
	for _, e := range m.gateways() {
		fleet := record.FleetName(e.Gateway.Cluster, e.Gateway.Namespace, e.Gateway.Name)
		peers = append(peers, envoy.SubjectName{URI: true, Value: record.FleetID(fleet)})
	}
	_, service := m.BackendObject()
	name := envoy.ExportName(m.Namespace, service, m.port, plain)
	if m.IsPool() {
		name = envoy.PoolExportName(m.Namespace, service)
	}
	return envoy.BackendTLS{ServerName: name, Names: peers, TrustName: trustName(g.fleet), Client: identityName(g.fleet)}
}

// setEntrance records whether a Gateway serves other clusters; nil = it is gone.
func (s *State) setEntrance(k record.Key, g *gateway) {
	switch all := s.entrances[k.Cluster]; {
	case g == nil || !g.entrance:
		delete(all, k)
	case all == nil:
		s.entrances[k.Cluster] = set{k: {}}
	default:
		all[k] = struct{}{}
	}
}

// markExported marks the backends of an exported Service, because an east-west Gateway may have to start or stop
// serving them.
func markExported(e *entry, w *work) {
	if x := liveAs[record.Export](e); x != nil {
		for _, p := range x.Ports {
			if p.Backend != nil {
				w.backends[*p.Backend] = struct{}{}
			}
		}
	}
}

// exportedPort returns the export that makes a backend available through an east-west Gateway, with its port. It
// returns nil if there is none. Every east-west Gateway of a cluster serves its exports, so that it can take over.
func (s *State) exportedPort(k record.Key, g *gateway) (*entry, record.ExportedPort) {
	service, _ := serviceOf(k)
	e := s.entries[record.Key{Cluster: k.Cluster, Namespace: k.Namespace, Kind: record.KindExport, Name: service.name}]
	x := liveAs[record.Export](e)
	if !g.entrance || x == nil || x.Problem != nil || x.Entrance == nil {
		return nil, record.ExportedPort{}
	}
	at := slices.IndexFunc(x.Ports, func(p record.ExportedPort) bool {
		return p.Protocol == protocolTCP && p.Backend != nil && *p.Backend == k
	})
	if at < 0 {
		return nil, record.ExportedPort{}
	}
	return e, x.Ports[at]
}

// exportNames returns the names of the clusters by which an east-west Gateway serves a backend. If the pods speak TLS,
// there is a second cluster for clients that speak TLS to the pods themselves.
func (s *State) exportNames(k record.Key, g *gateway) (export *entry, names []string) {
	e, port := s.exportedPort(k, g)
	b := liveAs[record.Backend](s.entries[k].forFleet(g.fleet))
	if e == nil || k.IsPool() || b == nil || b.Missing && !servesOnlyStreams(b) || b.Unverified() {
		return nil, nil
	}
	names = []string{envoy.ExportName(k.Namespace, e.key.Name, port.Port, false)}
	if b.TLS != nil {
		names = append(names, envoy.ExportName(k.Namespace, e.key.Name, port.Port, true))
	}
	return e, names
}

// exported returns the clusters and endpoints by which an east-west Gateway serves a backend, if it does.
func (s *State) exported(k record.Key, g *gateway) []resource.Resource {
	export, names := s.exportNames(k, g)
	var out []resource.Resource
	for i, name := range names {
		e := s.entries[k].forFleet(g.fleet)
		d := newDraft(upstream.Cluster{Name: name, Path: upstream.EastWest, Protocol: upstream.AsClient}, k, e.live)
		d.resource.Index = max(d.resource.Index, export.live.Index)
		if own := liveAs[record.Backend](e).TLS; own != nil && i == 0 {
			d.Stored, d.err = envoy.BuildCluster(d.Cluster) // Keep TLS last in the bytes, as earlier releases did.
			tls := g.tlsTo(own)
			tls.Protocols = nil // the client's request decides the protocol
			d.TLS = d.socket(tls)
		}
		out = append(out, d.build()...)
	}
	return append(out, s.exportedEndpoints(k, g, s.endpoints(g.fleet))...)
}

// exportedEndpoints returns the endpoints of the clusters that exported returns.
func (s *State) exportedEndpoints(k record.Key, g *gateway, of endpointsOf) (out []resource.Resource) {
	endpoints := endpointsKey(k)
	v, hash := of(endpoints)
	if v == nil {
		return nil
	}
	_, names := s.exportNames(k, g)
	for _, name := range names {
		b := envoy.Renamed(name, v.Bytes)
		r := resource.Resource{Type: resource.Endpoints, Name: name, Version: record.Hash(b), Bytes: [][]byte{b},
			Parts: []map[string]string{{PartID(endpoints): hash}}}
		if e := s.entries[endpoints].forFleet(g.fleet); e != nil && e.live.decoded != nil {
			r.Index = e.live.Index
		}
		out = append(out, r)
	}
	return out
}

// allExported returns the resources of all exported Services that the fleet serves to other clusters.
func (f *fleet) allExported(s *State) (out []resource.Resource) {
	f.exported = map[record.Key][]resourceKey{}
	if !f.gateway.entrance {
		return nil
	}
	for k := range s.exports[f.key.Cluster].All() {
		x := liveAs[record.Export](s.entries[k])
		if x == nil {
			continue
		}
		for _, p := range x.Ports {
			if p.Backend != nil {
				made := s.exported(*p.Backend, f.gateway)
				f.exported[*p.Backend] = keysOf(made)
				out = append(out, made...)
			}
		}
	}
	return out
}

// refreshExported updates the resources by which the fleet serves a backend to other clusters.
func (f *fleet) refreshExported(k record.Key, s *State) []resource.Resource {
	var out []resource.Resource
	want := s.exported(k, f.gateway)
	for _, r := range want {
		out = append(out, f.put(r)...)
	}
	now := keysOf(want)
	for _, old := range f.exported[k] {
		if !slices.Contains(now, old) {
			out = append(out, f.remove(old)...)
		}
	}
	if f.exported[k] = now; len(now) == 0 {
		delete(f.exported, k)
	}
	return out
}

func keysOf(resources []resource.Resource) (out []resourceKey) {
	for _, r := range resources {
		out = append(out, resourceKey{r.Type, r.Name})
	}
	return out
}

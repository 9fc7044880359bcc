package assemble

import (
	"cmp"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"

	"github.com/fleetgate/fleetgate/translate/parallel"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// fleet holds the resources that the proxies of one Gateway are served.
type fleet struct {
	key       record.Key
	name      string
	gateway   *gateway // nil = no longer managed
	resources map[resourceKey]resource.Resource
	backends  map[record.Key]*record.Key   // that the Gateway refers to, each with its client certificate or nil
	imports   set                          // those of backends that are imports
	servers   set                          // those of backends that Envoy calls by itself
	secrets   map[record.Key]int           // number of backends that have each client certificate
	exported  map[record.Key][]resourceKey // by backend: what serves it to other clusters
	announced bool                         // it has been part of a Delta
	filtered  bool                         // requests may wait in a filter: see withLingering
}

func newFleet(g *gateway) *fleet {
	return &fleet{key: g.key, name: g.fleet, gateway: g, resources: map[resourceKey]resource.Resource{},
		backends: map[record.Key]*record.Key{}, imports: set{}, servers: set{}, secrets: map[record.Key]int{}}
}

type resourceKey struct {
	Type resource.Type
	Name string
}

// changeSet is what one Apply changed for a fleet.
type changeSet struct {
	all      bool // the Gateway was rebuilt
	backends map[record.Key]bool
	servers  bool // one of backends is or was a server
}

// refresh updates the resources of a fleet and returns those that changed, sorted.
func (f *fleet) refresh(d *changeSet, s *State) (out []resource.Resource) {
	g := f.gateway
	if d.all { // changing the forms later would build the configurations twice
		f.adaptForms(s)
	}
	for k := range d.backends {
		g.touch(k, s)
	}
	g.flushPools(d, s)
	g.flushGlobals(s)
	if g.flushConfigs(s); f.adaptForms(s) {
		g.flushConfigs(s)
	}
	g.flushStreams(s)
	g.flushUpgrades()
	g.flushPorts()
	if f.noteBackends(d, s); d.all {
		out = f.replace(f.desired(s))
	} else {
		out = f.refreshChanged(d, s)
	}
	out = f.withLingering(out, d)
	g.dirtyMade, g.dirtySecrets, g.streamsMoved = map[resourceKey]struct{}{}, set{}, false
	slices.SortFunc(out, compareResources)
	return out
}

// refreshChanged updates the resources that the Gateway has marked, and those of some backends.
func (f *fleet) refreshChanged(d *changeSet, s *State) (out []resource.Resource) {
	g := f.gateway
	for k := range g.dirtyMade {
		if r, there := g.made[k]; there {
			out = append(out, f.put(r)...)
		} else {
			out = append(out, f.remove(k)...)
		}
	}
	for k := range g.dirtySecrets {
		if r, ok := s.secret(k, f.name); ok && g.secrets[k]+f.secrets[k] > 0 {
			out = append(out, f.put(r)...)
		} else {
			out = append(out, f.remove(resourceKey{resource.Secret, record.Join(k.Cluster, k.Namespace, k.Name)})...)
		}
	}
	for k := range d.backends {
		out = append(out, f.refreshBackend(k, s)...)
	}
	if g.streamsMoved || importsAny(d.backends) {
		out = append(out, f.refreshIdentity()...)
	}
	return out
}

func compareResources(a, b resource.Resource) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name))
}

// touch marks what depends on a backend that changed: its streams, and the configurations for which its cluster
// appeared or disappeared since they were built.
func (g *gateway) touch(backend record.Key, s *State) {
	for _, st := range g.streamBackends[backend] {
		g.dirtyStreams[st] = struct{}{}
	}
	name, there := g.cluster(s)(backend)
	for _, c := range g.backends[backend] {
		if _, was := slices.BinarySearch(c.resource.Uses, name); there != was {
			c.markUse(backend)
		}
	}
}

// adaptForms changes the forms of the listeners if the number of hosts calls for it, and reports whether it did.
func (f *fleet) adaptForms(s *State) bool {
	next := f.gateway.formsFor(s.scopedFrom)
	if next == f.gateway.forms {
		return false
	}
	f.gateway.changeForms(next, s)
	return true
}

// flushConfigs updates the RouteConfigurations that changed.
func (g *gateway) flushConfigs(s *State) {
	g.settleCopies()
	changed := slices.Collect(maps.Keys(g.dirtyConfigs))
	g.dirtyConfigs = map[*config]struct{}{}
	parallel.For(len(changed), func(i int) { changed[i].flush(g.cluster(s)) })
	for _, c := range changed {
		g.offer(c.withGlobals())
		g.overruling, c.overrulingChanged = append(g.overruling, c.overrulingChanged...), nil
	}
}

// desired returns all resources that the fleet should run.
func (f *fleet) desired(s *State) map[resourceKey]resource.Resource {
	out := maps.Clone(f.gateway.made)
	put := func(r resource.Resource) { out[resourceKey{r.Type, r.Name}] = r }
	for _, k := range slices.AppendSeq(slices.Collect(maps.Keys(f.secrets)), maps.Keys(f.gateway.secrets)) {
		if r, ok := s.secret(k, f.name); ok {
			put(r)
		}
	}
	if k := f.gateway.collector; k != nil {
		for _, r := range s.backend(*k, f.gateway) {
			put(r)
		}
	}
	for _, r := range append(f.identity(), f.gateway.rateLimitCluster()...) {
		put(r)
	}
	for _, r := range f.allExported(s) {
		put(r)
	}
	routed := slices.Collect(maps.Keys(f.gateway.backends))
	for _, k := range slices.AppendSeq(routed, maps.Keys(f.gateway.pools.backends)) {
		for _, r := range s.backend(k, f.gateway) {
			put(r)
		}
	}
	return out
}

// replace replaces all resources of the fleet, and returns those that changed.
func (f *fleet) replace(want map[resourceKey]resource.Resource) []resource.Resource {
	var out []resource.Resource
	for k := range f.resources {
		if _, ok := want[k]; !ok {
			out = append(out, f.remove(k)...)
		}
	}
	for _, r := range want {
		out = append(out, f.put(r)...)
	}
	return out
}

// refreshBackend updates the cluster and the endpoints of a backend, or removes them.
func (f *fleet) refreshBackend(k record.Key, s *State) []resource.Resource {
	var out []resource.Resource
	var want []resource.Resource
	if f.gateway.routesTo(k) {
		want = s.backend(k, f.gateway)
	}
	for _, r := range want {
		out = append(out, f.put(r)...)
	}
	for _, t := range []resource.Type{resource.Cluster, resource.Endpoints} {
		if !slices.ContainsFunc(want, func(r resource.Resource) bool { return r.Type == t }) {
			out = append(out, f.remove(resourceKey{t, record.ClusterName(k)})...)
		}
	}
	if k.Role() == record.RolePicker {
		name := resource.OverTLS + record.ClusterName(k)
		if !slices.ContainsFunc(want, func(r resource.Resource) bool { return r.Name == name }) {
			out = append(out, f.remove(resourceKey{resource.Cluster, name})...)
		}
	}
	if len(want) == 0 && k.Role().Processes() {
		for _, name := range calledNames(record.ClusterName(k)) {
			out = append(out, f.remove(resourceKey{resource.Cluster, resource.FrontName(name)})...)
		}
	}
	if f.gateway.entrance {
		out = append(out, f.refreshExported(k, s)...)
	}
	return out
}

// put stores a resource, and returns it if it differs in any way from the previous one.
func (f *fleet) put(r resource.Resource) []resource.Resource {
	k := resourceKey{r.Type, r.Name}
	old, ok := f.resources[k]
	if ok && old.Version == r.Version && old.Index == r.Index && slices.Equal(old.Uses, r.Uses) &&
		old.Initial == r.Initial &&
		(old.After == r.After || old.After != nil && r.After != nil && *old.After == *r.After) &&
		slices.EqualFunc(old.Parts, r.Parts, maps.Equal) {
		return nil
	}
	f.resources[k] = r
	return []resource.Resource{r}
}

func (f *fleet) remove(k resourceKey) []resource.Resource {
	if _, ok := f.resources[k]; !ok {
		return nil
	}
	delete(f.resources, k)
	return []resource.Resource{{Type: k.Type, Name: k.Name}}
}

// cluster returns a function that returns the name of a backend's Envoy cluster, and whether a fleet is served that
// cluster. A cluster that needs a client certificate of its own is not served without it.
func (s *State) cluster(fleet string) func(record.Key) (string, bool) {
	return func(k record.Key) (string, bool) {
		b := liveAs[record.Backend](s.entries[k].forFleet(fleet))
		if b == nil || b.Missing {
			return record.ClusterName(k), false
		}
		if key := b.ClientKey(); key != nil {
			secret := liveAs[record.Secret](s.entries[*key].forFleet(fleet))
			return record.ClusterName(k), secret != nil && secret.Problem == nil
		}
		return record.ClusterName(k), true
	}
}

// backend returns the cluster of a backend and its endpoints, or nothing if the Service is missing: its routes then
// answer 500.
func (s *State) backend(k record.Key, g *gateway) []resource.Resource {
	name, ok := g.cluster(s)(k)
	if !ok {
		return nil
	}
	e := s.entries[k].forFleet(g.fleet)
	b, d := liveAs[record.Backend](e), s.backendDraft(name, e, g)
	if b.Import != nil {
		endpoints := s.importedEndpoints(k, b, g.fleet, s.endpoints(g.fleet))
		if !s.detourNamed(k, b.Import) {
			return d.build(endpoints)
		}
		d.include(endpoints)
		return d.build()
	}
	out := d.build()
	if out == nil {
		return nil
	}
	out = append(append(out, frontsOf(k, out[0])...), copyOverTLS(d)...)
	if e := s.entries[endpointsKey(k)].forFleet(g.fleet); liveAs[record.Endpoints](e) != nil &&
		len(liveAs[record.Endpoints](e).Bytes) > 0 {
		out = append(out, s.resource(resource.Endpoints, name, e, liveAs[record.Endpoints](e).Direct()))
	}
	return out
}

// UncommittedEndpoints returns, by fleet, the endpoints resources that depend on an endpoints record, computed from
// contents that are not committed yet. If a stream is spread over several backends, its resource depends on other
// records too. ahead returns the uncommitted payload of an endpoints record; ok is false if the committed one applies.
// The State does not change.
func (s *State) UncommittedEndpoints(k record.Key,
	ahead func(record.Key) (payload []byte, ok bool)) (out map[string][]resource.Resource, failed error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	defer func() {
		if p := recover(); p != nil { // nothing was changed: the committed endpoints stay in use
			out, failed = nil, fmt.Errorf("assemble: endpoints %s/%s ahead of the log: %v\n%s", k.Namespace, k.Name, p,
				debug.Stack())
		}
	}()
	of := func(fleet string) endpointsOf { return s.endpointsAhead(fleet, ahead, &failed) }
	out = map[string][]resource.Resource{}
	backend := backendKey(k)
	name, served := s.cluster("")(backend)
	v, hash := of("")(k)
	var own []resource.Resource // for the fleets whose routes lead to the backend
	if served && v != nil && len(v.Bytes) > 0 {
		own = []resource.Resource{{Type: resource.Endpoints, Name: name, Version: record.Hash(v.Direct()),
			Bytes: [][]byte{v.Direct()}, Parts: []map[string]string{{PartID(k): hash}}}}
	}
	for k := range s.importsOf(k).All() {
		for f := range s.usersOf(k) {
			if _, served := s.cluster(f.name)(k); served && f.gateway.routesTo(k) {
				b := liveAs[record.Backend](s.entries[k].forFleet(f.name))
				if !s.detourNamed(k, b.Import) { // else the endpoints are part of the cluster, and wait for the log
					out[f.name] = append(out[f.name], s.importedEndpoints(k, b, f.name, of(f.name)))
				}
			}
			if made := f.gateway.streamsTo(k, s, of(f.name)); len(made) > 0 {
				out[f.name] = append(out[f.name], made...)
			}
		}
	}
	for g := range s.entrances[k.Cluster] {
		f := s.fleets[g]
		if made := s.exportedEndpoints(backend, f.gateway, of(f.name)); len(made) > 0 {
			out[f.name] = append(out[f.name], made...)
		}
	}
	for f := range s.usersOf(backend) {
		refused := f.gateway.refuses(backend, liveAs[record.Backend](s.entries[backend].forFleet(f.name)))
		if own != nil && !refused && !s.entries[k].rejectedBy(f.name) && f.gateway.routesTo(backend) {
			out[f.name] = append(out[f.name], own...)
		}
		if made := f.gateway.streamsTo(backend, s, of(f.name)); len(made) > 0 {
			out[f.name] = append(out[f.name], made...)
		}
	}
	return out, failed
}

// endpointsAhead returns the endpoints of a fleet, uncommitted where ahead has them. It sets failed if these cannot be
// read; the committed ones apply then.
func (s *State) endpointsAhead(fleet string, ahead func(record.Key) ([]byte, bool), failed *error) endpointsOf {
	return func(k record.Key) (*record.Endpoints, string) {
		e := s.entries[k].forFleet(fleet)
		payload, ok := ahead(k)
		if !ok || e != nil && e.live.rejected {
			// proxies that rejected the committed content get the next one only once it is committed
			return committed(e)
		}
		d := decode(record.KindEndpoints, &Content{Content: record.Content{Payload: payload}})
		if d.err != nil {
			*failed = fmt.Errorf("assemble: endpoints %s/%s ahead of the log: %w", k.Namespace, k.Name, d.err)
			return committed(e)
		}
		if s.before != nil {
			s.before(k, d)
		}
		return d.value.(*record.Endpoints), record.Hash(payload)
	}
}

// endpointsOf returns the content of an endpoints record, nil if there is none, and the hash of its payload.
type endpointsOf func(record.Key) (*record.Endpoints, string)

// committed returns the committed content of an endpoints record, as an endpointsOf does.
func committed(e *entry) (*record.Endpoints, string) {
	v := liveAs[record.Endpoints](e)
	if v == nil {
		return nil, ""
	}
	return v, e.live.Hash
}

func (s *State) secret(k record.Key, fleet string) (resource.Resource, bool) {
	e := s.entries[k].forFleet(fleet)
	v := liveAs[record.Secret](e)
	if v == nil || v.Problem != nil {
		return resource.Resource{}, false
	}
	r := s.resource(resource.Secret, v.Name, e, v.Sealed)
	r.Version, r.Sealed = v.Version, true
	return r, true
}

// resource returns a resource that is built from one record.
func (s *State) resource(t resource.Type, name string, e *entry, bytes []byte) resource.Resource {
	return resource.Resource{Type: t, Name: name, Version: record.Hash(bytes), Bytes: [][]byte{bytes},
		Index: e.live.Index, Parts: []map[string]string{{PartID(e.key): e.live.form}}}
}

func endpointsKey(backend record.Key) record.Key {
	backend.Kind = record.KindEndpoints
	return backend
}

func backendKey(endpoints record.Key) record.Key {
	endpoints.Kind = record.KindBackend
	return endpoints
}

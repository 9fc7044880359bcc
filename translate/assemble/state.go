package assemble

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/fleetgate/fleetgate/translate/parallel"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/translate/smallset"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Config is the input of assembly besides records. It must be the same on every replica.
type Config struct {
	ControllerNames []string // GatewayClasses with these names are managed
	ListenAddress   string   // of Envoy listeners, "" = all
	AccessLog       string   // of Envoy: a file such as "/dev/stdout", "" = none
	MaxCertificates int      // per Gateway, 0 = DefaultCertificates
	// KeepsScopes reports whether some proxy of a fleet runs scoped listeners, which are then served however few hosts
	// are left; nil = none does. It must not call the State. Call Reform when its answer changes.
	KeepsScopes func(fleet string) bool
}

// State holds a set of records, and the resources and statuses that result from them. It is safe for concurrent use.
// The values that its methods return are shared and must not be modified.
type State struct {
	config Config
	// See the constants; tests change them.
	scopedFrom, listedUpTo, http3UpTo int

	mu sync.RWMutex
	tables
	drains   map[string]record.Drain    // by cluster; it is replaced, never changed
	before   func(record.Key, *decoded) // called for each content that is served; tests make it panic
	unusable map[version]string         // contents that make assembly panic, with the panic's message
}

// tables holds the records and all that is derived from them. It is replaced as a whole after a panic.
type tables struct {
	entries   map[record.Key]*entry
	clusters  map[string]int     // how many records each member cluster has
	referrers index              // by record: the records that refer to it
	children  index              // by Gateway or ListenerSet: routes with a parentRef to it
	sets      index              // by Gateway: ListenerSets that name it
	policies  spaceIndex         // by namespace: its policies on backends
	spaces    spaceIndex         // by namespace: its routes and ListenerSets
	exports   clusterIndex       // ServiceExports
	imports   serviceIndex       // backends that refer to a ServiceImport
	entrances map[string]set     // by cluster: east-west Gateways, which serve other clusters
	scopes    map[string]*scoped // by cluster: default Gateways, and the routes that ask for them
	gateways  clusterIndex       // records of Gateways
	objects   clusterIndex       // records whose objects have a status
	fleets    map[record.Key]*fleet
	routes    map[record.Key]*routeState
	attached  index                // by Gateway: routes whose status mentions it, or whose traffic it serves
	held      set                  // Gateways without usable content
	aside     map[record.Key]error // records whose newest content cannot be used

	clustersets map[globalService]clusterset // the merged exports of each Service
	users       index                        // by backend: the Gateways that refer to it
	used        index                        // by backendTargetKey: the backends that have users
	targeting   index                        // by record or backendTargetKey: the policies that target it
	carriers    index                        // by policy: the records of which some content lists it
	networks    map[string]podNetwork        // by cluster
	globals     set                          // the rollouts of global policies
	classUses   map[record.Key]int           // by class: the number of its fleets
}

type (
	set        map[record.Key]struct{}
	index      = smallset.Index[record.Key, record.Key]
	spaceIndex = smallset.Index[space, record.Key]
	// clusterIndex has the records of each member cluster.
	clusterIndex = smallset.Index[string, record.Key]
	// serviceIndex has Services of all member clusters.
	serviceIndex = smallset.Index[globalService, record.Key]
)

type space struct{ cluster, namespace string }

// routeState is the evaluated state of a route.
type routeState struct {
	before      func(record.Key, *decoded)
	cur         *decoded
	live        live
	own         map[string]live // by fleet, as in entry
	index       uint64
	behind      map[string]uint64 // by fleet, as in own: index since which its content is live
	labels      map[string]string
	shown       attachments // of the newest content, for status
	attachments attachments // of the live content, for traffic
}

// work collects what one Apply must update.
type work struct {
	routes, gateways, backends, status set
	sets                               map[record.Key]set // by Gateway
	fleets                             map[record.Key]*changeSet
	gone                               map[record.Key]string // deleted fleets, with their names
	withheld                           set                   // Gateways without usable content
	unreadable                         []Unusable
}

func newWork() *work {
	return &work{routes: set{}, gateways: set{}, backends: set{}, status: set{}, fleets: map[record.Key]*changeSet{},
		gone: map[record.Key]string{}, withheld: set{}, sets: map[record.Key]set{}}
}

// New returns a State without records.
func New(c Config) *State {
	c.MaxCertificates = cmp.Or(c.MaxCertificates, DefaultCertificates)
	return &State{config: c, scopedFrom: scopedFrom, listedUpTo: listedUpTo, http3UpTo: http3UpTo,
		unusable: map[version]string{}, tables: newTables()}
}

func newTables() tables {
	return tables{
		entries:   map[record.Key]*entry{},
		clusters:  map[string]int{},
		referrers: index{},
		children:  index{},
		sets:      index{},
		policies:  spaceIndex{},
		spaces:    spaceIndex{},
		exports:   clusterIndex{},
		imports:   serviceIndex{},
		entrances: map[string]set{},
		scopes:    map[string]*scoped{},
		gateways:  clusterIndex{},
		objects:   clusterIndex{},
		fleets:    map[record.Key]*fleet{},
		routes:    map[record.Key]*routeState{},
		attached:  index{},
		held:      set{},
		aside:     map[record.Key]error{},

		clustersets: map[globalService]clusterset{},
		users:       index{},
		used:        index{},
		targeting:   index{},
		carriers:    index{},
		networks:    map[string]podNetwork{},
		globals:     set{},
		classUses:   map[record.Key]int{},
	}
}

// Apply applies committed changes and returns their effects. The State depends only on the last change of each record,
// not on the order of changes or on how they are split into calls.
func (s *State) Apply(changes []Change) Delta {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applyOrRepair(changes)
}

// applyOrRepair is Apply for callers that hold mu.
func (s *State) applyOrRepair(changes []Change) Delta {
	w := newWork()
	d, crash := s.try(changes, w)
	if crash != "" {
		return s.repair(changes, w.gone)
	}
	return d
}

func (s *State) apply(changes []Change, w *work) Delta {
	for _, c := range s.decodeAll(changes) {
		s.store(c, w)
	}
	for k := range w.gateways {
		s.updateGateway(k, true, w)
	}
	for k := range w.sets {
		if _, done := w.gateways[k]; !done {
			s.updateGateway(k, false, w)
		}
	}
	s.markPolicies(w.status, w) // not afterwards, when it has the Gateways that only count other routes
	s.evaluateAll(w)
	s.markPolicies(w.routes, w)
	for k := range w.backends {
		for g := range s.users[k].All() {
			w.backend(g, k)
		}
		for g := range s.entrances[k.Cluster] {
			w.backend(g, k)
		}
	}
	return s.delta(w)
}

// fleet returns the fleet with a name, or nil if there is none.
func (s *State) fleet(name string) *fleet {
	cluster, namespace, gateway := record.SplitName(name)
	return s.fleets[record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindGateway, Name: gateway}]
}

// store applies a change to the records and marks what depends on it.
func (s *State) store(c Change, w *work) {
	c.Key = c.Key.Canonical()
	old := s.entries[c.Key]
	next := s.entryOf(c, old)
	s.updateAside(c.Key, next, w)
	if old == nil && next == nil {
		return
	}
	if old != nil {
		s.markPoliciesOf(c.Key, w)
		s.unindex(old)
		s.markSet(old, w)
		s.count(c.Key.Cluster, -1)
		markExported(old, w)
	}
	if next != nil {
		s.entries[c.Key] = next
		s.count(c.Key.Cluster, 1)
		s.index(next)
		s.markPoliciesOf(c.Key, w)
		if c.Key.Kind == record.KindBackend {
			s.chooseBackend(next)
		}
		s.markSet(next, w)
		markExported(next, w)
	} else {
		delete(s.entries, c.Key)
	}
	switch c.Key.Kind {
	case record.KindBackend, record.KindSecret, record.KindTrust:
		s.markReferrers(s.referrers[c.Key], w)
	default:
		if (old == nil) != (next == nil) ||
			liveAs[record.Endpoints](old).Trouble() != liveAs[record.Endpoints](next).Trouble() {
			s.markReferrers(s.referrers[c.Key], w)
		}
	}
	s.mark(c.Key, next, w)
}

// count adds to the number of a member cluster's records.
func (s *State) count(cluster string, more int) {
	if cluster != "" {
		tally(s.clusters, cluster, more)
	}
}

// entryOf decodes a change, and reuses contents that were decoded before.
func (s *State) entryOf(c Change, old *entry) *entry {
	if c.Cur == nil {
		return nil
	}
	e := &entry{key: c.Key, cur: s.reuse(c.Key, c.Cur, old), prev: s.reuse(c.Key, c.Prev, old), pins: c.Pins}
	if c.Rollback != nil {
		e.rollback, e.back = c.Rollback, s.reuse(c.Key, c.Rollback.Content, old)
	}
	switch c.Key.Kind {
	case record.KindRoute, record.KindGateway, record.KindListenerSet, record.KindBackend:
		// their live content depends on references, and is chosen later
	default:
		e.choose(func(record.Key) bool { return true })
	}
	return e
}

func (s *State) reuse(k record.Key, c *Content, old *entry) *decoded {
	if c != nil && old != nil {
		for _, d := range []*decoded{old.cur, old.prev, old.back} {
			if d != nil && d.Hash == c.Hash && d.Index == c.Index {
				return d
			}
		}
	}
	d := decode(k.Kind, c)
	if d != nil && d.err == nil && s.unusable[version{k, c.Hash}] != "" {
		d.err = errUnusable
	}
	return d
}

// mark marks what a changed record affects directly.
func (s *State) mark(k record.Key, next *entry, w *work) {
	switch k.Kind {
	case record.KindRoute:
		w.routes[k] = struct{}{}
	case record.KindGateway:
		w.gateways[k] = struct{}{}
	case record.KindPolicy:
		w.status[k] = struct{}{}
	case record.KindBackend:
		w.backends[k] = struct{}{}
		s.markImports(k, w)
	case record.KindEndpoints:
		w.backends[backendKey(k)] = struct{}{}
		s.markImports(k, w)
	case record.KindExport:
		s.markImports(k, w)
	case record.KindGlobal:
		s.markGlobal(k, next, w)
	case record.KindCluster:
		s.markGlobal(k, next, w)
		s.markNetwork(k.Name, next, w)
	case record.KindNamespace:
		s.markReferrers(s.spaces[space{k.Cluster, k.Namespace}], w)
	case record.KindClass:
		w.status[k] = struct{}{}
		s.markReferrers(s.gateways[k.Cluster], w)
	}
}

func (s *State) markReferrers(all smallset.Set[record.Key], w *work) {
	for k := range all.All() {
		switch k.Kind {
		case record.KindRoute:
			w.routes[k] = struct{}{}
		case record.KindGateway:
			w.gateways[k] = struct{}{}
		case record.KindListenerSet:
			s.markSet(s.entries[k], w)
		case record.KindBackend:
			s.markBackend(k, w)
		case record.KindPolicy:
			w.status[k] = struct{}{}
		}
	}
}

// markBackend chooses the live content of a backend again, because something that the backend depends on has changed.
// It marks the backend and everything that refers to it.
func (s *State) markBackend(k record.Key, w *work) {
	e := s.entries[k]
	s.chooseBackend(e)
	s.markPoliciesOf(k, w)
	w.backends[k] = struct{}{}
	s.markReferrers(s.referrers[k], w)
}

// markSet marks what a ListenerSet affects: its Gateway, and the routes that name it, because they may have lost their
// only connection to a Gateway.
func (s *State) markSet(e *entry, w *work) {
	if e == nil || e.key.Kind != record.KindListenerSet {
		return
	}
	w.status[e.key] = struct{}{}
	for _, g := range setParents(e) {
		if w.sets[g] == nil {
			w.sets[g] = set{}
		}
		w.sets[g][e.key] = struct{}{}
	}
	for r := range s.children[e.key].All() {
		w.routes[r] = struct{}{}
	}
}

func (w *work) fleet(k record.Key) *changeSet {
	d := w.fleets[k]
	if d == nil {
		d = &changeSet{backends: map[record.Key]bool{}}
		w.fleets[k] = d
	}
	return d
}

// merge adds the work that another goroutine found.
func (w *work) merge(o *work) {
	maps.Copy(w.status, o.status)
	for k, d := range o.fleets {
		into := w.fleet(k)
		into.all = into.all || d.all
		maps.Copy(into.backends, d.backends)
	}
}

func (w *work) backend(fleet, k record.Key) { w.fleet(fleet).backends[k] = true }

// index adds a record to the indexes; unindex removes it.
func (s *State) index(e *entry) {
	if hasStatus(e.key.Kind) {
		s.objects.Add(e.key.Cluster, e.key)
	}
	for _, r := range e.refs() {
		s.referrers.Add(r, e.key)
	}
	for _, p := range e.listedPolicies() {
		s.carriers.Add(p, e.key)
	}
	switch e.key.Kind {
	case record.KindGateway:
		s.gateways.Add(e.key.Cluster, e.key)
		s.indexScope(e)
	case record.KindPolicy:
		s.policies.Add(space{e.key.Cluster, e.key.Namespace}, e.key)
		for _, k := range e.policyRefs() {
			s.referrers.Add(k, e.key)
		}
		for _, k := range e.targets() {
			s.targeting.Add(k, e.key)
		}
	case record.KindExport:
		s.exports.Add(e.key.Cluster, e.key)
	case record.KindBackend:
		if service, ok := importedBy(e.key); ok {
			s.imports.Add(service, e.key)
		}
	case record.KindListenerSet:
		s.spaces.Add(space{e.key.Cluster, e.key.Namespace}, e.key)
		for _, g := range setParents(e) {
			s.sets.Add(g, e.key)
		}
	case record.KindRoute:
		s.spaces.Add(space{e.key.Cluster, e.key.Namespace}, e.key)
		s.indexScope(e)
		for _, g := range e.parents() {
			s.children.Add(g, e.key)
		}
	}
}

func (s *State) unindex(e *entry) {
	s.objects.Remove(e.key.Cluster, e.key)
	for _, r := range e.refs() {
		s.referrers.Remove(r, e.key)
	}
	for _, p := range e.listedPolicies() {
		s.carriers.Remove(p, e.key)
	}
	switch e.key.Kind {
	case record.KindGateway:
		s.gateways.Remove(e.key.Cluster, e.key)
		s.unindexScope(e)
	case record.KindPolicy:
		s.policies.Remove(space{e.key.Cluster, e.key.Namespace}, e.key)
		for _, k := range e.policyRefs() {
			s.referrers.Remove(k, e.key)
		}
		for _, k := range e.targets() {
			s.targeting.Remove(k, e.key)
		}
	case record.KindExport:
		s.exports.Remove(e.key.Cluster, e.key)
	case record.KindBackend:
		if service, ok := importedBy(e.key); ok {
			s.imports.Remove(service, e.key)
		}
	case record.KindListenerSet:
		s.spaces.Remove(space{e.key.Cluster, e.key.Namespace}, e.key)
		for _, g := range setParents(e) {
			s.sets.Remove(g, e.key)
		}
	case record.KindRoute:
		s.spaces.Remove(space{e.key.Cluster, e.key.Namespace}, e.key)
		s.unindexScope(e)
		for _, g := range e.parents() {
			s.children.Remove(g, e.key)
		}
	}
}

// policyRefs returns the records whose problems a policy reports as its own.
func (e *entry) policyRefs() (out []record.Key) {
	p := liveAs[record.Policy](e)
	if p == nil {
		return nil
	}
	for _, k := range []*record.Key{p.Secret, p.Collector} {
		if k != nil {
			out = append(out, *k)
		}
	}
	return out
}

// parents returns the Gateways and ListenerSets that any content of a route names.
func (e *entry) parents() []record.Key {
	return slices.Concat(parentsOf(e.key, e.cur), parentsOf(e.key, e.prev), parentsOf(e.key, e.back))
}

func parentsOf(k record.Key, d *decoded) []record.Key {
	if d == nil || d.err != nil {
		return nil
	}
	var out []record.Key
	for _, p := range d.value.(*record.Route).Parents {
		if parent, ok := parentKey(k.Cluster, p); ok {
			out = append(out, parent)
		}
	}
	return out
}

// gatewaysOf returns the Gateways that a content of a route names, directly or by their ListenerSets, and those that
// may accept it by default.
func (s *State) gatewaysOf(k record.Key, d *decoded) []record.Key {
	out := s.defaultsFor(k, d)
	for _, p := range parentsOf(k, d) {
		if p.Kind == record.KindGateway {
			out = append(out, p)
		} else if e := s.entries[p]; e != nil {
			out = append(out, setParents(e)...)
		}
	}
	return out
}

// exists reports whether a record exists. A backend without a previous version counts only if the client certificate
// that it needs exists too, so that nothing leads to a backend that cannot be served yet.
func (s *State) exists(k record.Key) bool {
	e := s.entries[k]
	if e == nil || k.Kind != record.KindBackend || e.prev != nil {
		return e != nil
	}
	return !slices.ContainsFunc(e.cur.Refs, func(r record.Key) bool { return s.entries[r] == nil })
}

// classOf returns the class of a Gateway, or nil if Fleetgate does not manage that class.
func (s *State) classOf(cluster, class string) *record.Class {
	c := liveAs[record.Class](s.entries[record.Key{Cluster: cluster, Kind: record.KindClass, Name: class}])
	if c == nil || !slices.Contains(s.config.ControllerNames, c.ControllerName) {
		return nil
	}
	return c
}

// updateGateway updates the marked ListenerSets of a Gateway and, if own is set, what follows from its own record,
// class and secrets.
func (s *State) updateGateway(k record.Key, own bool, w *work) {
	w.status[k] = struct{}{}
	f := s.fleets[k]
	inPlace := f != nil
	if inPlace && own {
		next := s.gatewayOf(k)
		inPlace = next != nil && f.gateway.adopt(s, next, w)
	}
	if inPlace && f.gateway.update(s, w, own, w.sets[k]) {
		w.fleet(k)
		return
	}
	s.rebuild(k, w)
}

// rebuild builds a Gateway anew, and marks all its routes.
func (s *State) rebuild(k record.Key, w *work) {
	next := s.gatewayOf(k)
	if next != nil {
		sets := set{}
		for key := range s.sets[k].All() {
			sets[key] = struct{}{}
		}
		next.update(s, w, true, sets)
	}
	f := s.fleets[k]
	var before *gateway
	if f != nil {
		before = f.gateway
		s.unindexUsers(f, w)
	}
	s.countClass(before, -1, w)
	s.countClass(next, 1, w)
	s.setEntrance(k, next)
	s.markDependents(k, w)
	name := record.FleetName(k.Cluster, k.Namespace, k.Name)
	_, held := s.held[k]
	delete(s.held, k)
	switch {
	case next == nil && s.withheld(k):
		delete(s.fleets, k)
		delete(w.fleets, k)
		s.held[k], w.withheld[k] = struct{}{}, struct{}{}
	case next == nil && f == nil && held:
		w.gone[k] = name
	case next == nil && f == nil:
	case next == nil:
		delete(s.fleets, k)
		delete(w.fleets, k)
		w.gone[k] = name
	case f == nil:
		s.fleets[k] = newFleet(next)
	default:
		f.gateway = next
	}
	if next != nil {
		w.fleet(k).all = true
	}
	for r := range s.children[k].All() {
		w.routes[r] = struct{}{}
	}
	for _, g := range []*gateway{before, next} {
		s.touchOwners(g, w)
	}
}

// countClass adds to the number of fleets of a Gateway's class, which may become used or unused.
func (s *State) countClass(g *gateway, more int, w *work) {
	if g != nil {
		class := record.Key{Cluster: g.key.Cluster, Kind: record.KindClass, Name: g.record.Class}
		tally(s.classUses, class, more)
		w.status[class] = struct{}{}
	}
}

// markDependents marks the objects whose status depends on whether a Gateway exists: policies, which gain or lose an
// ancestor, and its ListenerSets, including those of which only the previous version names it.
func (s *State) markDependents(gateway record.Key, w *work) {
	for p := range s.targeting[gateway].All() {
		w.status[p] = struct{}{}
	}
	for set := range s.sets[gateway].All() {
		w.status[set] = struct{}{}
	}
}

// touchOwners marks a Gateway, its ListenerSets, and the routes that may attach to them.
func (s *State) touchOwners(g *gateway, w *work) {
	if g == nil {
		return
	}
	for _, owner := range append(slices.Clip(g.sets), nil) {
		w.status[g.keyOf(owner)] = struct{}{}
		for r := range s.childrenOf(g, owner) {
			w.routes[r] = struct{}{}
		}
	}
}

// gatewayOf returns the Gateway of a record without listeners, or nil if it is not managed.
func (s *State) gatewayOf(k record.Key) *gateway {
	e := s.entries[k]
	if e == nil {
		return nil
	}
	withheld := s.chooseLive(e)
	r := liveAs[record.Gateway](e)
	if r == nil {
		return nil
	}
	class := s.classOf(k.Cluster, r.Class)
	if class == nil {
		return nil
	}
	return newGateway(k, e.live, class, withheld, s)
}

// delta updates the fleets and returns everything that changed.
func (s *State) delta(w *work) Delta {
	out := Delta{Unreadable: w.unreadable}
	keys := slices.Collect(maps.Keys(w.fleets))
	refreshed := make([][]resource.Resource, len(keys))
	parallel.For(len(keys), func(i int) { refreshed[i] = s.fleets[keys[i]].refresh(w.fleets[keys[i]], s) })
	for i, k := range keys {
		f := s.fleets[k]
		s.indexUsers(f, w.fleets[k], w)
		if changed := refreshed[i]; len(changed) > 0 || !f.announced {
			out.Fleets = append(out.Fleets, FleetDelta{Fleet: f.name, Gateway: k, Whole: !f.announced,
				Resources: changed})
			f.announced = true
		}
		for _, r := range f.gateway.overruling {
			w.status[r] = struct{}{}
			s.markPoliciesOf(r, w)
		}
		f.gateway.overruling = nil
	}
	for k, name := range w.gone {
		out.Fleets = append(out.Fleets, FleetDelta{Fleet: name, Gateway: k, Gone: true})
	}
	for k := range w.withheld {
		out.Fleets = append(out.Fleets, FleetDelta{Fleet: record.FleetName(k.Cluster, k.Namespace, k.Name), Gateway: k,
			Withheld: true})
	}
	slices.SortFunc(out.Fleets, func(a, b FleetDelta) int { return strings.Compare(a.Fleet, b.Fleet) })
	out.Status = slices.SortedFunc(maps.Keys(w.status), record.Key.Compare)
	out.Selections = s.selections(w)
	out.Backends = slices.SortedFunc(maps.Keys(w.backends), record.Key.Compare)
	return out
}

// sortedRecords returns the records of all sets of an index, sorted.
func sortedRecords[K comparable](x smallset.Index[K, record.Key]) []record.Key {
	var out []record.Key
	for _, all := range x {
		out = slices.AppendSeq(out, all.All())
	}
	slices.SortFunc(out, record.Key.Compare)
	return out
}

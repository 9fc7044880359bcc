package assemble

import (
	"crypto/sha256"
	"encoding/hex"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/querymark"
	"github.com/fleetgate/fleetgate/translate/internal/ruledefaults"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// served is a version of a route as a RouteConfiguration contains it.
type served struct {
	key   record.Key
	route *record.Route
	live  live
	index uint64 // index of the content, or of the backend that it waited for
	part  string // PartID
	// asksServer means that some of the route's requests are checked by an authorization server.
	asksServer bool
	routeFacts
}

// hash returns the ID of this form of the record in Resource.Parts.
func (s *served) hash() string { return s.live.form }

// backends returns the records of the clusters that the route sends to.
func (s *served) backends() []record.Key {
	if s.live.degraded {
		return nil
	}
	return filter(s.live.Refs, func(k record.Key) bool { return k.Kind == record.KindBackend })
}

// pieces is the number of pieces of a configuration. A change rebuilds one piece and lists all of them, so the cheapest
// number is the square root of the number of virtual hosts. The RouteConfiguration of a scope has few virtual hosts. So
// has, as a rule, that of a ListenerSet's HTTPS listener, of which there can be thousands.
const (
	pieces    = 256
	fewPieces = 8
)

// config is one RouteConfiguration. Its virtual hosts are divided into pieces by a hash of the domain, and its routes
// into shares by a hash of the part ID. A change rebuilds only the pieces and shares that it affects. Resources that
// were handed out earlier keep the old ones, and share all others with the new resource. The version is a hash over the
// hashes of the pieces.
type config struct {
	name      string
	scoped    bool   // it belongs to a scope
	variant   string // the listener variant that its routes use
	altSvc    []byte // advertises HTTP/3, nil = its listener has none
	hosts     map[string]*host
	wildcards map[string]*host // those of hosts that are in all scopes
	members   map[record.Key]*member
	pieces    []piece
	shares    []share
	backends  map[record.Key]int // number of routes and listener filters that use each
	large     int                // number of matches with a large direct response
	gateway   *gateway
	directory string // the cluster of the directory that it leads to, "" = none
	// owners holds, by part ID, the content of the Gateway and of the ListenerSets whose listeners have filters.
	owners   map[string]live
	resource resource.Resource // as of the last flush

	guard   *listenerFilters                     // filters of all hosts that do not override them
	guardOf func(domain string) *listenerFilters // nil = no listener has filters

	withPolicies int  // number of members that have any
	hasGlobals   bool // see listener.hasGlobalsInRoutes

	dirtyHosts  []*host
	dirtyShares []*share
	dirtyUses   map[record.Key]bool // backends whose use, or whose cluster's existence, changed
	usesMoved   bool                // directory has changed

	overrulingChanged []record.Key // routes whose overruling route changed; the fleet's flush clears it
}

// piece is a part of a configuration's virtual hosts. Its bytes are replaced, never modified.
type piece struct {
	hosts []*host // sorted by domain
	bytes []byte
	hash  [sha256.Size]byte
	dirty bool
}

// share is a part of a configuration's routes. Its parts are replaced, never modified.
type share struct {
	owners  []string // part IDs of the configuration's owners that belong to this share
	members map[*member]struct{}
	parts   map[string]string
	index   uint64 // highest index of its owners and members
	dirty   bool
}

// member is a route in a configuration, with the domains that it belongs to.
type member struct {
	*served
	hosts []string
	items [][]*item // by index in hosts
	// latest is the current index of the route. The route itself is shared with other configurations and never
	// modified.
	latest uint64
}

func newConfig(g *gateway, l *listener, name string, scoped bool) *config {
	size := pieces
	if scoped || !l.scopable() {
		size = fewPieces
	}
	return &config{
		name:      name,
		scoped:    scoped,
		pieces:    make([]piece, size),
		shares:    make([]share, size),
		variant:   variantKey(l),
		altSvc:    g.altSvc(l),
		hosts:     map[string]*host{},
		wildcards: map[string]*host{},
		members:   map[record.Key]*member{},
		backends:  map[record.Key]int{},
		gateway:   g,
		owners:    map[string]live{},

		hasGlobals: l.hasGlobalsInRoutes(),
	}
}

// own records that the configuration itself is built from a record.
func (c *config) own(part string, content live) {
	if _, there := c.owners[part]; !there {
		s := c.share(part)
		s.owners = append(s.owners, part)
	}
	c.owners[part] = content
}

// pieceOf returns the piece that a name belongs to. It depends only on the name, so that all replicas divide alike.
func pieceOf(name string, of int) int {
	h := fnv.New32a()
	_, _ = h.Write([]byte(name)) // never fails
	return int(h.Sum32()) % of
}

func (c *config) host(domain string) *host {
	h := c.hosts[domain]
	if h == nil {
		h = &host{domain: domain, piece: pieceOf(domain, len(c.pieces))}
		c.guards(h)
		c.hosts[domain] = h
		if inAllScopes(domain) {
			c.wildcards[domain] = h
		}
		c.markDirty(h)
	}
	return h
}

// markDirty marks a host as changed.
func (c *config) markDirty(h *host) {
	if !h.dirty {
		h.dirty = true
		c.dirtyHosts = append(c.dirtyHosts, h)
		c.gateway.dirtyConfigs[c] = struct{}{}
	}
}

// markUse marks a backend whose use, or whose cluster's existence, changed.
func (c *config) markUse(backend record.Key) {
	if c.dirtyUses == nil {
		c.dirtyUses = map[record.Key]bool{}
	}
	c.dirtyUses[backend], c.gateway.dirtyConfigs[c] = true, struct{}{}
}

// share returns the share that a part belongs to, marked as changed.
func (c *config) share(part string) *share {
	s := &c.shares[pieceOf(part, len(c.shares))]
	if !s.dirty {
		s.dirty = true
		c.dirtyShares = append(c.dirtyShares, s)
		c.gateway.dirtyConfigs[c] = struct{}{}
	}
	return s
}

// set adds a route to the configuration, or replaces the one with the same key; a nil route removes it. It returns the
// backends that came into use or are no longer used.
func (c *config) set(k record.Key, s *served, bindings []binding) (touched []record.Key) {
	if c.dropped() {
		return nil
	}
	old := c.members[k]
	if s != nil {
		touched = c.add(s, bindings)
	}
	if old == nil {
		return touched
	}
	for _, d := range old.hosts {
		if h := c.hosts[d]; h != nil { // a host is not kept if its routes have no rules
			h.drop(old.served)
			c.markDirty(h)
		}
	}
	if s == nil {
		delete(c.members, k)
	}
	c.large -= old.largeResponses
	delete(c.share(old.part).members, old)
	return append(touched, c.release(old.served)...)
}

func (c *config) add(s *served, bindings []binding) (touched []record.Key) {
	m := &member{served: s, latest: s.index}
	for _, b := range bindings {
		m.hosts = append(m.hosts, b.domain)
		h, items := c.host(b.domain), c.items(s, b)
		m.items = append(m.items, items)
		h.added = append(h.added, items...)
		c.markDirty(h)
	}
	c.members[s.key] = m
	c.large += s.largeResponses
	in := c.share(s.part)
	if in.members == nil {
		in.members = map[*member]struct{}{}
	}
	in.members[m] = struct{}{}
	c.countPolicies(s, 1)
	for _, b := range s.backends() {
		if c.use(b) {
			touched = append(touched, b)
			c.markUse(b)
		}
	}
	return touched
}

// use counts a use of a backend, and reports whether it is the first.
func (c *config) use(backend record.Key) bool {
	c.backends[backend]++
	first := c.backends[backend] == 1
	if first {
		c.gateway.backends[backend] = append(c.gateway.backends[backend], c)
	}
	return first
}

func (c *config) release(s *served) (touched []record.Key) {
	c.countPolicies(s, -1)
	for _, b := range s.backends() {
		if c.backends[b]--; c.backends[b] == 0 {
			delete(c.backends, b)
			unlist(c.gateway.backends, b, c)
			touched = append(touched, b)
			c.markUse(b)
		}
	}
	return touched
}

// unlist removes a value from the list of a backend.
func unlist[T comparable](lists map[record.Key][]T, backend record.Key, v T) {
	list := lists[backend]
	at := slices.Index(list, v)
	if list[at] = list[len(list)-1]; len(list) == 1 {
		delete(lists, backend)
		return
	}
	lists[backend] = slices.Delete(list, len(list)-1, len(list))
}

// dropConfig removes a configuration from its Gateway, and returns the backends that it used.
func (g *gateway) dropConfig(c *config) (touched []record.Key) {
	for b := range c.backends {
		unlist(g.backends, b, c)
		touched = append(touched, b)
	}
	for _, m := range c.members {
		c.countPolicies(m.served, -1)
	}
	delete(g.configs, c.name)
	delete(g.dirtyConfigs, c)
	g.withdraw(resource.Route, c.name)
	g.withdraw(resource.Scope, c.name)
	return touched
}

func (c *config) dropped() bool { return c.gateway.configs[c.name] != c }

// refresh updates the index of a route whose bytes are unchanged.
func (c *config) refresh(k record.Key, index uint64) {
	if m := c.members[k]; m != nil && m.latest != index {
		m.latest = index
		c.share(m.part)
	}
}

// flush updates the resource with everything that changed.
func (c *config) flush(cluster func(record.Key) (string, bool)) {
	c.resource.Type, c.resource.Name = resource.Route, c.name
	if len(c.dirtyHosts) > 0 {
		c.flushHosts()
		c.resource.Bytes, c.resource.Version = c.joined()
	}
	if len(c.dirtyShares) > 0 {
		c.resource.Parts, c.resource.Index = c.flushShares()
	}
	if len(c.dirtyUses) > 0 || c.usesMoved {
		c.resource.Uses = c.flushUses(cluster)
		c.dirtyUses, c.usesMoved = nil, false
	}
}

// flushHosts rebuilds the hosts that changed and the pieces that contain them.
func (c *config) flushHosts() {
	var dirty []*piece
	for _, h := range c.dirtyHosts {
		p := &c.pieces[h.piece]
		at, there := slices.BinarySearchFunc(p.hosts, h.domain,
			func(h *host, d string) int { return strings.Compare(h.domain, d) })
		gone, passed := h.flush(c.gateway)
		c.overrulingChanged = append(c.overrulingChanged, passed...)
		if gone {
			delete(c.hosts, h.domain)
			delete(c.wildcards, h.domain)
			if there {
				p.hosts = slices.Delete(p.hosts, at, at+1)
			}
		} else if !there {
			p.hosts = slices.Insert(p.hosts, at, h)
		}
		if !p.dirty {
			p.dirty = true
			dirty = append(dirty, p)
		}
	}
	for _, p := range dirty {
		p.flush()
	}
	c.dirtyHosts = nil
}

func (p *piece) flush() {
	vhosts, hashes := make([][]byte, len(p.hosts)), sha256.New()
	for i, h := range p.hosts {
		vhosts[i] = h.bytes
		hashes.Write(h.hash[:])
	}
	p.bytes, p.dirty = envoy.VirtualHostsBytes(vhosts), false
	for i, h := range p.hosts {
		h.bytes = vhosts[i]
	}
	hashes.Sum(p.hash[:0])
}

// joined returns the pieces that form the message, and a hash over their hashes.
func (c *config) joined() (bytes [][]byte, version string) {
	head := envoy.RouteConfigurationHead(c.name)
	if c.scoped {
		head = envoy.ScopedConfigurationHead(c.name)
	}
	if c.large > 0 {
		head = envoy.AllowLargeResponses(head)
	}
	if !c.gateway.applies(format.UnsentRetries) {
		head = append(head, ruledefaults.WithoutSafeRetries...)
	} else if !c.gateway.applies(format.SafeRetries) {
		head = append(head, envoy.RetrySafeMethods...)
	}
	if c.gateway.marksQueries() {
		head = append(head, querymark.OffInConfiguration...)
	}
	head = append(head, c.altSvc...)
	bytes, hashes := append([][]byte{head}, c.guard.runs().PiecesOfConfiguration()...), sha256.New()
	for _, b := range bytes { // the configurations of all tenants share the pieces of the Gateway's policies
		hashes.Write(b)
	}
	bytes = slices.Grow(bytes, len(c.pieces))
	var id [1 + sha256.Size]byte
	for i := range c.pieces {
		if p := &c.pieces[i]; len(p.hosts) > 0 {
			bytes, id[0] = append(bytes, p.bytes), byte(i)
			copy(id[1:], p.hash[:])
			hashes.Write(id[:])
		}
	}
	return bytes, hex.EncodeToString(hashes.Sum(nil)[:8])
}

// flushShares rebuilds the shares that changed. It returns the parts of all shares and their highest index.
func (c *config) flushShares() (parts []map[string]string, index uint64) {
	for _, s := range c.dirtyShares {
		s.flush(c.owners)
	}
	c.dirtyShares = nil
	for i := range c.shares {
		if s := &c.shares[i]; len(s.parts) > 0 {
			parts, index = append(parts, s.parts), max(index, s.index)
		}
	}
	return parts, index
}

func (s *share) flush(owners map[string]live) {
	s.parts, s.index, s.dirty = make(map[string]string, len(s.members)+len(s.owners)), 0, false
	for _, part := range s.owners {
		s.parts[part], s.index = owners[part].form, max(s.index, owners[part].Index)
	}
	for m := range s.members {
		s.parts[m.part], s.index = m.hash(), max(s.index, m.latest)
	}
}

// flushUses returns the names of the clusters that are served, sorted. It updates the previous list if few names
// changed, and sorts a new one if many did.
func (c *config) flushUses(cluster func(record.Key) (string, bool)) []string {
	if len(c.dirtyUses)*16 > len(c.resource.Uses) || c.usesMoved {
		return c.uses(cluster)
	}
	out := slices.Clone(c.resource.Uses)
	for k := range c.dirtyUses {
		name, served := cluster(k)
		at, named := slices.BinarySearch(out, name)
		switch use := served && c.backends[k] > 0; {
		case use && !named:
			out = slices.Insert(out, at, name)
		case !use && named:
			out = slices.Delete(out, at, at+1)
		}
	}
	return out
}

// uses returns the names of the clusters that are served, sorted.
func (c *config) uses(cluster func(record.Key) (string, bool)) []string {
	var out []string
	if c.directory != "" {
		out = append(out, c.directory)
	}
	for k := range c.backends {
		if name, ok := cluster(k); ok {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

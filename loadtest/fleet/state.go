// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync"
	"weak"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// state contains a proxy's resources and subscriptions. It is immutable, and shared by all proxies in the same state.
type state struct {
	types   [resource.NumTypes]table
	started bool // the initial clusters are warm, and the proxy has subscribed to listeners
	scoped  bool // a listener selects routes by scope, and the proxy has subscribed to scopes

	// Derived from the above.
	pool     *pool
	hash     uint64
	warming  []string // clusters that wait for endpoints or secrets
	dangling []string // references to clusters that the proxy does not have
	waiting  []string // what the proxy waits for, as messages
	initial  func() [][]byte

	mu          sync.Mutex
	transitions map[uint64]*transition // by response.key
}

// table holds the resources of one type.
type table struct {
	records    map[string]record // by name
	subscribed map[string]bool   // nil for wildcard subscriptions
}

// record is the state of one resource name.
type record struct {
	active    *Resource // in use; nil = none yet
	warming   *Resource // the next version of a cluster, until its endpoints and secrets have arrived
	endpoints bool      // the endpoints for warming have arrived
	version   string    // for initial_resource_versions; "" = none
}

// newest returns the latest version that was accepted.
func (r record) newest() *Resource {
	if r.warming != nil {
		return r.warming
	}
	return r.active
}

func (r record) hash(name string) uint64 {
	sum := mix(hashString(name), hashString(r.version))
	if r.endpoints {
		sum++
	}
	for _, resource := range []*Resource{r.active, r.warming} {
		if sum = mix(sum, 1); resource != nil {
			sum = mix(sum, resource.hash)
		}
	}
	return sum
}

// transition is the effect of a response on a state.
type transition struct {
	next     weak.Pointer[state] // weak, so that a proxy that falls behind does not keep all later states alive
	requests []request           // subscription changes that result from the response
	reason   string              // of a NACK; "" = ACK
	resent   int                 // bytes of resources of which the proxy already had that version
}

func wildcard(t resource.Type) bool {
	return t == resource.Cluster || t == resource.Listener || t == resource.Scope
}

// byName lists the types with subscriptions by name.
var byName = []resource.Type{resource.Endpoints, resource.Extension, resource.Route, resource.Secret}

// handle returns the effect of a response and the state after it.
func (s *state) handle(r response) (*transition, *state) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.transitions[r.key]; known != nil {
		if next := known.next.Value(); next != nil {
			return known, next
		}
	}
	effect, next := s.apply(r)
	effect.next = weak.Make(next)
	if s.transitions == nil {
		s.transitions = map[uint64]*transition{}
	}
	s.transitions[r.key] = effect
	return effect, next
}

func (s *state) apply(r response) (*transition, *state) {
	effect := &transition{}
	next := &state{types: s.types, started: s.started, scoped: s.scoped}
	t := &next.types[r.typ]
	t.copy()
	resources := make([]*Resource, len(r.resources))
	for i, entry := range r.resources {
		resources[i] = s.pool.resource(r.typ, entry)
		if had := t.records[resources[i].Name].version; had != "" && had == resources[i].Version {
			effect.resent += len(entry)
		}
	}
	effect.reason = t.accept(r.typ, resources)
	if effect.reason == "" {
		t.setVersions(resources, r.removed)
	}
	if wildcard(r.typ) { // Envoy ignores the removal of other resources while it uses them
		for _, name := range r.removed {
			delete(t.records, name)
		}
	}
	next.warm(r, resources)
	effect.requests = next.subscribe()
	return effect, s.pool.state(next)
}

// copy replaces the map of records, which other states share, with a writable copy.
func (t *table) copy() {
	if t.records = maps.Clone(t.records); t.records == nil {
		t.records = map[string]record{}
	}
}

// accept applies resources as Envoy does. If one violates a constraint of its proto, the whole response is rejected.
// Otherwise, valid clusters and listeners are applied even if others are rejected. Resources of the other types are
// applied up to the first rejected one.
func (t *table) accept(typ resource.Type, resources []*Resource) (reason string) {
	for _, r := range resources {
		if r.malformed != "" {
			return r.malformed
		}
	}
	var reasons []string
	for _, r := range resources {
		if r.rejected != "" {
			reasons = append(reasons, r.rejected)
			if wildcard(typ) {
				continue
			}
			break
		}
		if wildcard(typ) || t.subscribed[r.Name] {
			t.put(typ, r)
		}
	}
	return strings.Join(reasons, "\n")
}

func (t *table) put(typ resource.Type, r *Resource) {
	record := t.records[r.Name]
	if typ != resource.Cluster {
		record.active = r
	} else if now := record.newest(); now == nil || !bytes.Equal(now.Bytes, r.Bytes) {
		record.warming, record.endpoints = r, false
	}
	t.records[r.Name] = record
}

// setVersions records the versions of a response that was accepted in full.
func (t *table) setVersions(resources []*Resource, removed []string) {
	set := func(name, version string) {
		if record, ok := t.records[name]; ok {
			record.version = version
			t.records[name] = record
		}
	}
	for _, r := range resources {
		set(r.Name, r.Version)
	}
	for _, name := range removed {
		set(name, "")
	}
}

// warm activates clusters whose endpoints have arrived since the cluster did, and whose secrets are present.
func (s *state) warm(r response, resources []*Resource) {
	arrived := map[string]bool{}
	if r.typ == resource.Endpoints {
		for _, e := range resources {
			arrived[e.Name] = true
		}
		for _, name := range r.removed {
			arrived[name] = true // these endpoints do not exist; the cluster is warm without them
		}
	}
	clusters := &s.types[resource.Cluster]
	changed := map[string]record{}
	for name, c := range clusters.records {
		if c.warming == nil {
			continue
		}
		c.endpoints = c.endpoints ||
			!slices.ContainsFunc(c.warming.refers[resource.Endpoints], func(n string) bool { return !arrived[n] })
		if c.endpoints && s.hasSecrets(c.warming) {
			c = record{active: c.warming, version: c.version}
		} else {
			s.warming = append(s.warming, name)
		}
		changed[name] = c
	}
	slices.Sort(s.warming)
	if len(changed) > 0 {
		clusters.copy()
		maps.Copy(clusters.records, changed)
	}
}

func (s *state) hasSecrets(cluster *Resource) bool {
	for _, name := range cluster.refers[resource.Secret] {
		if s.types[resource.Secret].records[name].active == nil {
			return false
		}
	}
	return true
}

// subscribe updates the subscriptions to match the references of clusters and listeners, and returns the requests that
// tell the server.
func (s *state) subscribe() (out []request) {
	if !s.started && len(s.warming) == 0 {
		s.started = true
		out = append(out, request{typ: resource.Listener})
	}
	wanted := s.references()
	if !s.scoped && len(wanted[resource.Scope]) > 0 {
		s.scoped = true
		out = append(out, request{typ: resource.Scope})
	}
	for _, t := range byName {
		had := s.types[t].subscribed
		r := request{typ: t, subscribe: without(wanted[t], had), unsubscribe: without(had, wanted[t])}
		if len(r.subscribe)+len(r.unsubscribe) == 0 {
			continue
		}
		out = append(out, r.asSent()...)
		s.types[t].subscribed = wanted[t]
		s.types[t].copy()
		for _, name := range r.unsubscribe {
			delete(s.types[t].records, name)
		}
	}
	return out
}

// references returns the names to which clusters, listeners, extensions and scopes refer, by type.
func (s *state) references() (names [resource.NumTypes]map[string]bool) {
	for t := range names {
		names[t] = map[string]bool{}
	}
	for _, t := range []resource.Type{resource.Cluster, resource.Listener, resource.Extension, resource.Scope} {
		for name, record := range s.types[t].records {
			for _, r := range []*Resource{record.active, record.warming} {
				if r == nil || t == resource.Extension && !names[t][name] { // it goes with its filter chain
					continue
				}
				for to := range r.refers {
					for _, name := range r.refers[to] {
						names[to][name] = true
					}
				}
			}
		}
	}
	return names
}

// without returns the names that are in a but not in b, sorted.
func without(a, b map[string]bool) (out []string) {
	for name := range a {
		if !b[name] {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// derive computes the derived fields.
func (s *state) derive() {
	clusters := s.types[resource.Cluster].records
	for _, t := range []resource.Type{resource.Listener, resource.Extension, resource.Route} {
		for _, record := range s.types[t].records {
			if record.active == nil {
				continue
			}
			for _, name := range record.active.refers[resource.Cluster] {
				if clusters[name].active == nil {
					s.dangling = append(s.dangling, record.active.Name+" -> "+name)
				}
			}
		}
	}
	for _, name := range s.warming {
		s.waiting = append(s.waiting, "cluster "+name+" waits for its endpoints or secrets")
	}
	for _, t := range []resource.Type{resource.Extension, resource.Route, resource.Secret} {
		for name := range s.types[t].subscribed {
			if s.types[t].records[name].active == nil {
				s.waiting = append(s.waiting, resource.URLs[t]+" "+name+" has not arrived")
			}
		}
	}
	slices.Sort(s.dangling)
	slices.Sort(s.waiting)
	s.initial = sync.OnceValue(s.initialRequests)
}

// isWaiting reports whether a proxy in this state waits for a resource.
func (s *state) isWaiting() bool { return !s.started || len(s.waiting) > 0 }

// initialRequests returns the first requests of a new stream: all subscriptions, with the versions that the proxy has.
func (s *state) initialRequests() (out [][]byte) {
	for _, t := range []resource.Type{resource.Cluster, resource.Endpoints, resource.Listener, resource.Scope,
		resource.Extension, resource.Route, resource.Secret} {
		r := request{typ: t, subscribe: without(s.types[t].subscribed, nil), versions: map[string]string{}}
		if t == resource.Listener && !s.started || t == resource.Scope && !s.scoped ||
			!wildcard(t) && len(r.subscribe) == 0 {
			continue
		}
		for name, record := range s.types[t].records {
			if record.version != "" {
				r.versions[name] = record.version
			}
		}
		out = append(out, r.marshal())
	}
	return out
}

// sum returns a hash of the tables that does not depend on the order of names.
func (s *state) sum() uint64 {
	sum := uint64(1)
	if s.started {
		sum++
	}
	if s.scoped {
		sum += 2
	}
	for _, t := range s.types {
		var names uint64
		for name, record := range t.records {
			names += record.hash(name)
		}
		for name := range t.subscribed {
			names += mix(hashString(name), 1)
		}
		sum = mix(sum, names)
	}
	return sum
}

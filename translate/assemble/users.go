package assemble

import (
	"iter"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Each fleet tracks the backends that its Gateway refers to, and the State tracks the fleets that use each backend. So
// handling a changed backend, or computing the status of its policy, visits no other fleets and no other backends.

// refersTo reports whether a route, a listener filter or the tracer of a Gateway refers to a backend. A reference
// counts even if no resource uses the backend, because the status of the backend's policies may explain why.
func (g *gateway) refersTo(backend record.Key) bool {
	t := g.record.Tracing
	return len(g.backends[backend]) > 0 || g.named[backend] > 0 || t != nil && t.Collector == backend
}

// allBackends returns the backends that a Gateway refers to. The result may have duplicates.
func (g *gateway) allBackends() []record.Key {
	out := slices.AppendSeq(slices.Collect(maps.Keys(g.backends)), maps.Keys(g.named))
	if t := g.record.Tracing; t != nil {
		out = append(out, t.Collector)
	}
	return out
}

// countNamed adds more to each backend's count of the listener filters and L4 routes that name it.
func (g *gateway) countNamed(backends []record.Key, more int) {
	for _, b := range backends {
		tally(g.named, b, more)
	}
}

// noteBackends updates a fleet's sets of backends, imports and servers, and the client certificates of these backends.
func (f *fleet) noteBackends(d *changeSet, s *State) {
	if d.all {
		for _, k := range slices.AppendSeq(f.gateway.allBackends(), maps.Keys(f.backends)) {
			d.backends[k] = true
		}
	}
	for k := range d.backends {
		f.countClientCert(f.backends[k], -1)
		delete(f.backends, k)
		delete(f.imports, k)
		if _, was := f.servers[k]; was {
			delete(f.servers, k)
			d.servers = true
		}
		if !f.gateway.refersTo(k) {
			continue
		}
		f.backends[k] = liveAs[record.Backend](s.entries[k].forFleet(f.name)).ClientKey()
		f.countClientCert(f.backends[k], 1)
		if isImport(k) {
			f.imports[k] = struct{}{}
		}
		if f.gateway.roleOf(k) != "" {
			f.servers[k], d.servers = struct{}{}, true
		}
	}
}

func (f *fleet) countClientCert(secret *record.Key, more int) {
	if secret != nil {
		tally(f.secrets, *secret, more)
		f.gateway.dirtySecrets[*secret] = struct{}{}
	}
}

// indexUsers brings State.users up to date with a fleet that has been refreshed.
func (s *State) indexUsers(f *fleet, d *changeSet, w *work) {
	for k := range d.backends {
		if _, now := f.backends[k]; now != s.users[k].Has(f.key) {
			s.setUser(k, f.key, now, w)
		}
	}
	if d.servers { // The statuses of the Gateway's policies depend on its servers: see withheldSettings.
		s.markPoliciesOf(f.key, w)
	}
}

// unindexUsers removes a fleet from State.users.
func (s *State) unindexUsers(f *fleet, w *work) {
	for k := range f.backends {
		s.setUser(k, f.key, false, w)
	}
}

// setUser records whether a Gateway refers to a backend, and marks the policies that gain or lose an ancestor.
func (s *State) setUser(backend, gateway record.Key, refers bool, w *work) {
	target := targetOf(backend)
	if refers {
		s.users.Add(backend, gateway)
		s.used.Add(target, backend)
	} else {
		s.users.Remove(backend, gateway)
		if s.users[backend].Len() == 0 {
			s.used.Remove(target, backend)
		}
	}
	s.markReferrers(s.targeting[target], w)
}

// usersOf returns the fleets that refer to a backend.
func (s *State) usersOf(backend record.Key) iter.Seq[*fleet] {
	return func(yield func(*fleet) bool) {
		for g := range s.users[backend].All() {
			if !yield(s.fleets[g]) {
				return
			}
		}
	}
}

// targetOf returns the key that stands for all backends of the same object. Policies target that key.
func targetOf(backend record.Key) record.Key {
	backend.Name = backendref.TargetOf(backend.Name)
	return backend
}

package assemble

import (
	"iter"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Each fleet keeps the backends that its Gateway refers to, and the State keeps the fleets of each backend. A change of
// a backend, or the status of its policy, therefore looks neither at other fleets nor at other backends.

// refersTo reports whether a route, a listener filter or the tracer of a Gateway refers to a backend. That counts even
// if no resource uses the backend: its policies may say why not.
func (g *gateway) refersTo(backend record.Key) bool {
	t := g.record.Tracing
	return len(g.backends[backend]) > 0 || g.named[backend] > 0 || t != nil && t.Collector == backend
}

// allBackends returns the backends that a Gateway refers to, some of them twice.
func (g *gateway) allBackends() []record.Key {
	out := slices.AppendSeq(slices.Collect(maps.Keys(g.backends)), maps.Keys(g.named))
	if t := g.record.Tracing; t != nil {
		out = append(out, t.Collector)
	}
	return out
}

// countNamed adds to the numbers of listener filters and routes of streams that name some backends.
func (g *gateway) countNamed(backends []record.Key, more int) {
	for _, b := range backends {
		tally(g.named, b, more)
	}
}

// noteBackends updates the backends of a fleet, its imports and servers, and the client certificates of these backends.
func (f *fleet) noteBackends(d *changeSet, s *State) {
	if d.all {
		for _, k := range slices.AppendSeq(f.gateway.allBackends(), maps.Keys(f.backends)) {
			d.backends[k] = true
		}
	}
	for k := range d.backends {
		f.countClient(f.backends[k], -1)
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
		f.countClient(f.backends[k], 1)
		if isImport(k) {
			f.imports[k] = struct{}{}
		}
		if f.gateway.roleOf(k) != "" {
			f.servers[k], d.servers = struct{}{}, true
		}
	}
}

func (f *fleet) countClient(secret *record.Key, more int) {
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
	if d.servers { // see withheldSettings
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

// targetOf returns the key that stands for all backends of the same object, which is what policies target.
func targetOf(backend record.Key) record.Key {
	backend.Name = backendref.TargetOf(backend.Name)
	return backend
}

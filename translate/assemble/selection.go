package assemble

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/recordname"
	"github.com/fleetgate/fleetgate/translate/record"
)

// selectsPods reports whether objects of a kind are backends that may select pods.
func selectsPods(kind string) bool {
	return backendref.Named(kind).Endpoints == backendref.FromSelector
}

// Selection is an XBackend or an InferencePool that selects pods, which the caller has to look up.
type Selection struct {
	Object record.Object
	Pods   record.Pods
}

// Selection returns the pods that an XBackend selects, by the key of its policy record; nil = none. known is false if
// there is no such record, or if no route, filter or tracer of a managed Gateway refers to the XBackend: other
// controllers may have XBackends in the same cluster. A route counts as soon as it could be attached, because it is
// served only after the pods were looked up.
func (s *State) Selection(k record.Key) (_ *Selection, known bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	p := liveAs[record.Policy](s.entries[k])
	if p == nil || !selectsPods(p.Object.Kind) {
		return nil, false
	}
	if p.Pods == nil {
		return nil, true
	}
	for _, name := range p.Pods.Backends {
		if s.isReferenced(record.Key{Cluster: k.Cluster, Namespace: k.Namespace, Kind: record.KindBackend,
			Name: name}) {
			return &Selection{p.Object, *p.Pods}, true
		}
	}
	return nil, false
}

// isReferenced reports whether an export, a managed Gateway, or a route or a ListenerSet of one, refers to a backend.
func (s *State) isReferenced(backend record.Key) bool {
	for k := range s.referrers[backend].All() {
		if s.fleets[k] != nil || k.Kind == record.KindExport ||
			slices.ContainsFunc(s.namedBy(k), func(g record.Key) bool { return s.fleets[g] != nil }) {
			return true
		}
	}
	return false
}

// namedBy returns the Gateways that a route or a ListenerSet names.
func (s *State) namedBy(k record.Key) []record.Key {
	if k.Kind == record.KindListenerSet {
		return setParents(s.entries[k])
	}
	if r := s.routes[k]; r != nil {
		return r.shown.gateways()
	}
	return nil
}

// Selections returns the policy records of all XBackends, sorted.
func (s *State) Selections() []record.Key {
	return slices.DeleteFunc(s.Policies(), func(k record.Key) bool { return !isSelection(k) })
}

func isSelection(policy record.Key) bool {
	kind, _ := recordname.Split(policy.Name)
	return selectsPods(kind)
}

// selections returns the XBackends that changed, and those that changed objects refer to.
func (s *State) selections(w *work) []record.Key {
	out := set{}
	for k := range w.status {
		if k.Kind == record.KindPolicy && isSelection(k) {
			out[k] = struct{}{}
		}
		e := s.entries[k]
		if e == nil || k.Kind != record.KindRoute && k.Kind != record.KindExport && !hasListeners(k) {
			continue
		}
		for _, r := range e.refs() {
			if p, ok := policyOf(r); ok {
				out[p] = struct{}{}
			}
		}
	}
	return slices.SortedFunc(maps.Keys(out), record.Key.Compare)
}

// policyOf returns the policy record of the XBackend that a backend is compiled from, and false if there is none.
func policyOf(backend record.Key) (record.Key, bool) {
	kind, name := backend.BackendObject()
	if backend.Kind != record.KindBackend || !selectsPods(kind) {
		return record.Key{}, false
	}
	backend.Kind, backend.Name = record.KindPolicy, record.Join(kind, name)
	return backend, true
}

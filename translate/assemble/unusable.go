package assemble

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"sort"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A record that makes assembly panic is already committed: it would crash every replica at the same index, and again at
// each start. So the panic is recovered, the content that caused it is set aside, and the State is rebuilt from all
// other records. The object is served from its previous content if there is one, and its status says what happened. A
// new content of the record is tried again.
//
// A Gateway without usable content is withheld, not deleted: its proxies keep their current configuration.

// version identifies one content of a record.
type version struct {
	key  record.Key
	hash string
}

// Unusable is a content that was set aside.
type Unusable struct {
	Key    record.Key
	Reason string // the panic with its stack, or why the content cannot be decoded
}

// SetAside returns the records whose newest content cannot be used, sorted, with the reasons.
func (s *State) SetAside() []Unusable {
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := make([]Unusable, 0, len(s.aside))
	for _, k := range slices.SortedFunc(maps.Keys(s.aside), record.Key.Compare) {
		out = append(out, Unusable{k, s.aside[k].Error()})
	}
	return out
}

// updateAside updates the list of records that are set aside, and reports new contents that cannot be decoded.
func (s *State) updateAside(k record.Key, next *entry, w *work) {
	if next == nil || next.cur.err == nil {
		delete(s.aside, k)
		return
	}
	if err := next.cur.err; s.aside[k] != err {
		s.aside[k] = err
		if !errors.Is(err, errUnusable) {
			w.unreadable = append(w.unreadable, Unusable{k, err.Error()})
		}
	}
}

// try applies changes, and collects in w what they affect. crash is the message of a panic, after which the State must
// not be used any more.
func (s *State) try(changes []Change, w *work) (d Delta, crash string) {
	defer func() {
		if p := recover(); p != nil {
			crash = fmt.Sprintf("%v\n%s", p, debug.Stack())
		}
	}()
	return s.apply(changes, w), ""
}

// repair rebuilds the State after a panic, without the contents that cause one. gone has the names of the fleets that
// were deleted before the panic.
func (s *State) repair(changes []Change, gone map[record.Key]string) Delta {
	all := map[record.Key]Change{}
	for k, e := range s.entries {
		all[k] = e.change()
	}
	suspects := map[record.Key]bool{}
	for _, c := range changes {
		delete(all, c.Key)
		if c.Cur != nil {
			all[c.Key], suspects[c.Key] = c, true
		}
	}
	before := maps.Clone(gone)
	for k, f := range s.fleets {
		before[k] = f.name
	}
	var found []Unusable
	for {
		fresh := s.empty()
		d, crash := fresh.try(slices.Collect(maps.Values(all)), newWork())
		if crash == "" {
			s.tables = fresh.tables
			d.Unusable = found
			for k, name := range before {
				if s.fleets[k] == nil && !s.withheld(k) {
					d.Fleets = append(d.Fleets, FleetDelta{Fleet: name, Gateway: k, Gone: true})
				}
			}
			return d
		}
		k := s.culprit(all, suspects)
		if !s.setAside(all[k], crash) {
			delete(all, k)
		}
		found = append(found, Unusable{k, crash})
	}
}

// culprit returns the record whose addition makes assembly panic. It searches only the suspects, if all other records
// can be assembled without them.
func (s *State) culprit(all map[record.Key]Change, suspects map[record.Key]bool) record.Key {
	var base, added []Change
	for _, k := range slices.SortedFunc(maps.Keys(all), byDependency) {
		if suspects[k] {
			added = append(added, all[k])
		} else {
			base = append(base, all[k])
		}
	}
	panics := func(n int) bool {
		_, crash := s.empty().try(slices.Concat(base, added[:n]), newWork())
		return crash != ""
	}
	if len(added) == 0 || panics(0) {
		base, added = nil, base
	}
	n := sort.Search(len(added), panics)
	return added[max(n, 1)-1].Key
}

// byDependency orders records before those that are attached to them, so that a route is set aside, and not the Gateway
// that it breaks.
func byDependency(a, b record.Key) int {
	rank := func(k record.Key) int {
		return slices.Index([]record.Kind{record.KindClass, record.KindNamespace, record.KindGateway, record.KindSecret,
			record.KindTrust, record.KindBackend,
			record.KindEndpoints, record.KindExport, record.KindListenerSet, record.KindPolicy, record.KindRoute}, k.Kind)
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), a.Compare(b))
}

// setAside marks the newest content of a record that is not marked yet, and returns false if all are marked. The
// content of a rollback is as new as the rollback.
func (s *State) setAside(c Change, crash string) bool {
	contents := []*Content{c.Cur, c.Prev}
	if c.Rollback != nil {
		contents = append(contents, c.Rollback.Content)
	}
	slices.SortFunc(contents, func(a, b *Content) int { return cmp.Compare(indexOf(b), indexOf(a)) })
	for _, content := range contents {
		if content == nil {
			continue
		}
		if v := (version{c.Key, content.Hash}); s.unusable[v] == "" {
			s.unusable[v] = crash
			return true
		}
	}
	return false
}

func indexOf(c *Content) uint64 {
	if c == nil {
		return 0
	}
	return c.Index
}

// empty returns a State without records that knows the same unusable contents.
func (s *State) empty() *State {
	fresh := New(s.config)
	fresh.unusable, fresh.before, fresh.scopedFrom = s.unusable, s.before, s.scopedFrom
	fresh.listedUpTo, fresh.drains = s.listedUpTo, s.drains
	return fresh
}

// withheld reports whether a Gateway exists, but has no usable content.
func (s *State) withheld(k record.Key) bool {
	e := s.entries[k]
	return e != nil && e.cur.err != nil && e.live.decoded == nil
}

const reasonUnusable = "Unusable"

func unusableMessage(why string) string { return why + "; everything else is served" }

// unusableRoute returns the status of a route without usable content.
func (s *State) unusableRoute(k record.Key, r *routeState) RouteStatus {
	out := RouteStatus{Index: r.index, Pending: r.live.pending}
	route, ok := r.cur.value.(*record.Route)
	if !ok || route == nil {
		return out
	}
	out.Object, out.Hostnames = route.Object, route.Hostnames
	for _, p := range route.Parents {
		parent, known := parentKey(k.Cluster, p)
		if f := s.fleets[parent]; known && f != nil {
			out.Parents = append(out.Parents, ParentStatus{Ref: reference(p),
				Controller: f.gateway.class.ControllerName, Conditions: []metav1.Condition{
					condition(string(gatewayv1.RouteConditionAccepted), false, reasonUnusable,
						unusableMessage(r.live.pending), route.Object.Generation)}})
		}
	}
	return out
}

// unusableGateway returns the status of a managed Gateway without usable content.
func (s *State) unusableGateway(k record.Key) (GatewayStatus, bool) {
	if !s.withheld(k) {
		return GatewayStatus{}, false
	}
	e := s.entries[k]
	g, ok := e.cur.value.(*record.Gateway)
	if !ok || g == nil || s.classOf(k.Cluster, g.Class) == nil {
		return GatewayStatus{}, false
	}
	return GatewayStatus{Object: g.Object, Class: g.Class, Index: e.cur.Index, Pending: e.live.pending,
		Listeners: []gatewayv1.ListenerStatus{},
		Conditions: []metav1.Condition{condition(string(gatewayv1.GatewayConditionAccepted), false, reasonUnusable,
			e.live.pending+"; its proxies keep their current configuration", g.Object.Generation)}}, true
}

package assemble

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// listenerSet is a ListenerSet that names a Gateway (GEP-1713). Its listeners are merged into the Gateway's before
// anything else is evaluated.
type listenerSet struct {
	key      record.Key
	record   *record.ListenerSet
	live     live
	refused  *record.Problem // why the Gateway does not accept it, nil = it does
	withheld string          // why none of its listeners may be served, "" = they may
	allowed  allowance       // the hostnames that its namespace may use
	part     string          // PartID
	name     string          // "namespace/name"

	listeners []*listener // none if it is refused
	index     uint64      // highest of its record, its secrets and its Gateway's record
	accepted  bool
}

// same reports whether two versions of a ListenerSet are equivalent for routes.
func (s *listenerSet) same(t *listenerSet) bool {
	return s.key == t.key && s.live.same(t.live) && (s.refused == nil) == (t.refused == nil) &&
		slices.Equal(s.allowed, t.allowed)
}

// setParents returns the Gateways that the current and the previous content of a ListenerSet name.
func setParents(e *entry) []record.Key {
	var out []record.Key
	for _, d := range []*decoded{e.cur, e.prev} {
		if d == nil || d.err != nil {
			continue
		}
		p := d.value.(*record.ListenerSet).Parent
		out = append(out, record.Key{Cluster: e.key.Cluster, Namespace: p.Namespace, Kind: record.KindGateway,
			Name: p.Name})
	}
	return out
}

// chooseLive chooses the live content of a Gateway or ListenerSet. If none qualifies, the newest content becomes live
// without the secrets that it waits for, so that its other listeners need not wait. Content that proxies rejected
// becomes live with all its listeners withheld, so that its status can say why.
func (s *State) chooseLive(e *entry) (withheld string) {
	e.choose(s.exists)
	if e.live.decoded == nil && e.cur.err == nil {
		e.live.decoded, e.live.form = e.cur, e.cur.Hash
		withheld = obstacle(e.cur, e.commonPin(), func(record.Key) bool { return true })
	}
	return withheld
}

// setOf returns a ListenerSet without listeners, or nil if the record is not that of one of a Gateway's.
func (s *State) setOf(g *gateway, k record.Key) *listenerSet {
	if !s.sets[g.key].Has(k) {
		return nil
	}
	e := s.entries[k]
	l := &listenerSet{key: k, withheld: s.chooseLive(e), live: e.live, part: PartID(k), name: k.Namespace + "/" + k.Name}
	l.record = liveAs[record.ListenerSet](e)
	if l.record == nil || l.record.Parent.Namespace != g.key.Namespace || l.record.Parent.Name != g.key.Name {
		return nil
	}
	l.allowed = g.allowanceOf(k.Namespace, s.labels(k))
	if allowed := g.record.AllowedListeners; allowed != nil && allowed.Selector == record.BrokenSelector {
		// It may be one that the selector is meant for, so its listeners keep their hostnames.
		l.withheld = "the selector in allowedListeners of its Gateway is missing or invalid; ask its owner to correct it"
		return l
	}
	l.refused = s.refuseSet(g.key, g.record, k)
	return l
}

// compareSets orders the owners of listeners by precedence: the Gateway (nil), then its ListenerSets, oldest first.
func compareSets(a, b *listenerSet) int {
	switch {
	case a == b:
		return 0
	case a == nil:
		return -1
	case b == nil:
		return 1
	}
	return cmp.Or(a.record.Created.Compare(b.record.Created), cmp.Compare(a.name, b.name))
}

// sortIn adds new ListenerSets to the ordered ones.
func (g *gateway) sortIn(sets []*listenerSet) { g.sets = merge(g.sets, sets, compareSets) }

func (g *gateway) removeSet(set *listenerSet) {
	at, _ := slices.BinarySearchFunc(g.sets, set, compareSets)
	g.sets = slices.Delete(g.sets, at, at+1)
	delete(g.setsByKey, set.key)
}

// refuseSet returns why a Gateway does not accept a ListenerSet, nil = it does.
func (s *State) refuseSet(k record.Key, g *record.Gateway, set record.Key) *record.Problem {
	var allowed record.Allowed
	if g.AllowedListeners != nil {
		allowed = *g.AllowedListeners
	}
	ok := false
	switch gatewayv1.FromNamespaces(allowed.From) {
	case gatewayv1.NamespacesFromAll:
		ok = true
	case gatewayv1.NamespacesFromSame:
		ok = set.Namespace == k.Namespace
	case gatewayv1.NamespacesFromSelector:
		space, selector := s.labels(set), selectorOf(allowed.Selector)
		ok = selector != nil && space != nil && selector.Matches(labels.Set(space))
	}
	if ok {
		return nil
	}
	return &record.Problem{
		Condition: string(gatewayv1.ListenerSetConditionAccepted),
		Reason:    string(gatewayv1.ListenerSetReasonNotAllowed), Rule: -1,
		Message: fmt.Sprintf(
			"Gateway %s/%s does not allow ListenerSets from namespace %s; ask its owner to widen allowedListeners",
			k.Namespace, k.Name, set.Namespace),
		Code: record.CodeListenerSetNotAllowed, Cause: record.Cause{Kind: "Gateway", Namespace: k.Namespace, Name: k.Name},
	}
}

// labels returns the labels of a record's namespace, or nil if they are not known.
func (s *State) labels(k record.Key) map[string]string {
	n := liveAs[record.Namespace](s.entries[namespaceOf(k)])
	switch {
	case n == nil:
		return nil
	case n.Labels == nil:
		return map[string]string{}
	}
	return n.Labels
}

// of returns the listeners of a ListenerSet, or the Gateway's own if s is nil.
func (g *gateway) of(s *listenerSet) []*listener {
	if s == nil {
		return g.listeners
	}
	return s.listeners
}

// recordsOf returns the records of the listeners that an owner adds to the Gateway.
func (g *gateway) recordsOf(s *listenerSet) []record.Listener {
	switch {
	case s == nil:
		return g.live.withClaims(g.record.Listeners)
	case s.refused != nil:
		return nil
	}
	return g.refuseListeners(s, s.live.withClaims(s.record.Listeners))
}

// keyOf returns the record of an owner of listeners.
func (g *gateway) keyOf(s *listenerSet) record.Key {
	if s == nil {
		return g.key
	}
	return s.key
}

// childrenOf returns the routes that may attach to an owner of listeners: those that name it, and for a default Gateway
// those that ask for one.
func (s *State) childrenOf(g *gateway, owner *listenerSet) iter.Seq[record.Key] {
	return func(yield func(record.Key) bool) {
		for k := range s.children[g.keyOf(owner)].All() {
			if !yield(k) {
				return
			}
		}
		if all := s.scopes[g.key.Cluster]; all != nil && owner == nil && g.record.Scope != "" {
			for k := range all.routes {
				if !yield(k) {
					return
				}
			}
		}
	}
}

// owner returns what a parentRef refers to: the Gateway itself (nil) or one of its ListenerSets. ok is false if it
// refers to neither.
func (g *gateway) owner(cluster string, p record.Parent) (set *listenerSet, ok bool) {
	k, ok := parentKey(cluster, p)
	if !ok || k == g.key {
		return nil, ok
	}
	set = g.setsByKey[k]
	return set, set != nil
}

// parentKey returns the record that a parentRef names, and whether that is a Gateway or a ListenerSet.
func parentKey(cluster string, p record.Parent) (record.Key, bool) {
	k := record.Key{Cluster: cluster, Namespace: p.Namespace, Name: p.Name}
	switch {
	case p.Group != gatewayv1.GroupName:
		return k, false
	case p.Kind == "Gateway":
		k.Kind = record.KindGateway
	case p.Kind == "ListenerSet":
		k.Kind = record.KindListenerSet
	}
	return k, k.Kind != ""
}

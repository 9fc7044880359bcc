package assemble

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unique"

	"github.com/fleetgate/fleetgate/translate/internal/restrict"
	"github.com/fleetgate/fleetgate/translate/parallel"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// decoded is a content whose payload has been replaced by the decoded value.
type decoded struct {
	Content
	value any // *record.Route etc., by the kind of the key
	err   error

	metered   sync.Once // for routeCost: see cost
	routeCost *cost

	checksRead, pathsSpelled sync.Once // for the fields of protection
	protection               *protection
}

// entry is the last committed change of one record, with the content that is live.
type entry struct {
	key       record.Key
	cur, prev *decoded
	pins      []Pin
	back      *decoded // content of rollback, nil = none
	rollback  *Rollback
	live      live
	own       map[string]live // by fleet: what is live there instead, because that fleet alone rejected live
}

// live is the content of a record that is in effect.
type live struct {
	*decoded        // nil = none
	form     string // ID in Resource.Parts: a hash, with a suffix if a pin requires a fallback form
	degraded bool   // its matches answer 500
	claims   bool   // it is degraded, and reduced to its claims: see restrict.Close
	pending  string // why the newest content is not fully live, "" = it is
	rejected bool   // proxies rejected the newest content, or it was rolled back
	// rolledBack means that an operator rolled the newest content back.
	rolledBack bool
	held       string // see RouteStatus.Held
	// stricter is the newest content of a Gateway or ListenerSet, if it may restrict access otherwise than the one
	// in effect.
	stricter *decoded
}

// same reports whether l and m serve the same content in the same form.
func (l live) same(m live) bool { return l.decoded == m.decoded && l.form == m.form }

// decode decodes a payload according to the kind of its key.
func decode(kind record.Kind, c *Content) (d *decoded) {
	if c == nil {
		return nil
	}
	if c.known != nil { // a copy, since the State may set another error
		return &decoded{Content: c.known.Content, value: c.known.value, err: c.known.err}
	}
	d = &decoded{Content: *c}
	d.Payload, d.Refs = nil, make([]record.Key, len(c.Refs))
	for i, k := range c.Refs {
		d.Refs[i] = k.Canonical()
	}
	defer func() {
		if p := recover(); p != nil {
			d.value, d.err = nil, fmt.Errorf("decoding it panicked: %v", p)
		}
	}()
	if kind == record.KindRoute {
		d.value, d.err = readRoute(c.Payload)
	} else {
		d.value, d.err = record.Decode(kind, c.Payload)
	}
	if slices.ContainsFunc(c.Refs, func(k record.Key) bool { return !k.Kind.Known() }) {
		d.err = record.ErrNewer
	}
	return d
}

var errUnusable = errors.New("Fleetgate fails to process it, which is a bug in Fleetgate: its log has the details")

// decodeAll returns the changes with decoded contents. It decodes them in parallel, because decoding takes a third of
// the startup time.
func (s *State) decodeAll(changes []Change) []Change {
	if len(changes) < 2 {
		return changes
	}
	out := slices.Clone(changes)
	parallel.For(len(out), func(i int) {
		c := &out[i]
		for _, content := range []**Content{&c.Cur, &c.Prev} {
			if *content != nil {
				*content = s.reuse(c.Key, *content, s.entries[c.Key]).content()
			}
		}
	})
	return out
}

// readRoute decodes a route, and drops its spec and what assembly reads from elsewhere: the name of each match is also
// in its bytes, and the backends are also in the references of the record. Routes take up most of a replica's memory,
// so the strings that many of them have in common are shared.
func readRoute(payload []byte) (*record.Route, error) {
	r := new(record.Route)
	err := record.UnmarshalWhole(payload, r)
	for i := range r.Rules {
		for j := range r.Rules[i].Matches {
			m := &r.Rules[i].Matches[j]
			m.Name, m.Backends = "", nil
		}
	}
	for i, p := range r.Parents {
		r.Parents[i] = unique.Make(p).Value()
	}
	r.Spec = nil
	r.Object.Kind = unique.Make(r.Object.Kind).Value()
	r.Object.Namespace = unique.Make(r.Object.Namespace).Value()
	return r, err
}

// choose selects the live content of a record, for all fleets and for those with rejections of their own.
func (e *entry) choose(exists func(record.Key) bool) {
	common := e.commonPin()
	e.live, e.own = choose(e, common, exists), nil
	for _, p := range e.pins {
		if own := e.stronger(common, p); own.Form != common.Form {
			if e.own == nil {
				e.own = map[string]live{}
			}
			e.own[p.Fleet] = choose(e, own, exists)
		}
	}
}

// rejectedBy reports whether a fleet runs different content from all other fleets, because it rejected theirs.
func (e *entry) rejectedBy(fleet string) bool {
	if e == nil {
		return false
	}
	_, own := e.own[fleet]
	return own
}

// forFleet returns the record as the given fleet gets it.
func (e *entry) forFleet(fleet string) *entry {
	if e == nil {
		return nil
	}
	own, ok := e.own[fleet]
	if !ok {
		return e
	}
	out := *e
	out.live = own
	return &out
}

// only reports whether the given fleet is the only one that runs the record: its Gateway, or a ListenerSet of that
// Gateway. It is also true for "", which stands for all fleets.
func (e *entry) only(fleet string) bool {
	gateways := []record.Key{e.key}
	switch e.key.Kind {
	case record.KindGateway:
	case record.KindListenerSet:
		gateways = setParents(e)
	default:
		return fleet == ""
	}
	return fleet == "" ||
		slices.ContainsFunc(gateways, func(k record.Key) bool {
			return record.FleetName(k.Cluster, k.Namespace,
				k.Name) == fleet
		})
}

// commonPin returns the pin that counts for all fleets: the strongest one that two fleets agree on, or that of the only
// fleet that runs the record.
func (e *entry) commonPin() (common Pin) {
	first := map[string]Pin{} // by content hash: the strongest pin so far
	for _, p := range e.pins {
		if e.only(p.Fleet) {
			common = e.stronger(common, p)
			continue
		}
		hash, _, _ := strings.Cut(p.Form, "/")
		other, agreed := first[hash]
		strongest := e.stronger(other, p)
		if first[hash] = strongest; agreed {
			common = e.stronger(common, weaker(other, p))
		}
	}
	return common
}

// stronger returns the pin that excludes more: a pin of the newest content before one of another content, then the one
// of the higher Rank.
func (e *entry) stronger(a, b Pin) Pin {
	switch x, y := a.rejects(e.cur), b.rejects(e.cur); {
	case a.Form == "" || y && !x:
		return b
	case x == y && Rank(b.Form) > Rank(a.Form):
		return b
	}
	return a
}

func weaker(a, b Pin) Pin {
	if Rank(b.Form) < Rank(a.Form) {
		return b
	}
	return a
}

// rollsBack reports whether an operator has rolled back the version of the object that the newest content is from.
func (e *entry) rollsBack() bool {
	if e.back == nil || e.cur.err != nil {
		return false
	}
	r, ok := e.cur.value.(*record.Route)
	return ok && r.Object.Version() == e.rollback.Replaces
}

// rolledBackTo returns the contents that a rollback may serve, the better one first: its own, and the previous content
// if that is from the same version of the route, as while a backend that the rollback has gained is compiled.
func (e *entry) rolledBackTo() []*decoded {
	switch {
	case !e.rollsBack():
		return nil
	case e.prev != nil && e.prev.route().Object == e.back.route().Object:
		return []*decoded{e.back, e.prev}
	}
	return []*decoded{e.back}
}

// route returns the route that was decoded, or an empty one.
func (d *decoded) route() *record.Route {
	if r, ok := d.value.(*record.Route); ok && r != nil {
		return r
	}
	return &record.Route{}
}

// choose selects the live content, and is the only place where rollbacks and pins do that. It takes the first content
// that no proxy rejected and whose references exist: that of a rollback, the newest, or the previous one. If there is
// none, and proxies rejected the newest content of a route, its matches answer 500. The store protects the records that
// all of them refer to, and the owner of the shard takes from them what a ReferenceGrant no longer allows. An earlier
// content never serves what the newest one protects with other AccessPolicies.
func choose(e *entry, pin Pin, exists func(record.Key) bool) live {
	for _, d := range e.rolledBackTo() {
		if obstacle(d, pin, exists) == "" && !d.weaker(e.cur) {
			return live{decoded: d, form: d.Hash, rejected: true, rolledBack: true, pending: e.rollback.Reason,
				held: e.rollback.Held}
		}
	}
	why := obstacle(e.cur, pin, exists)
	if why == "" {
		return live{decoded: e.cur, form: e.cur.Hash}
	}
	if errors.Is(e.cur.err, record.ErrNewer) { // the previous content may lack a restriction that this one adds
		return live{pending: why}
	}
	rejected := pin.rejects(e.cur)
	route, guarded := e.key.Kind == record.KindRoute, e.prev.weaker(e.cur) || rejected && e.prev.lacksClaims(e.cur)
	if e.prev != nil && !pin.rejectsPrevious(e.cur) && obstacle(e.prev, pin, exists) == "" && (!route || !guarded) {
		out := live{decoded: e.prev, form: e.prev.Hash, rejected: rejected,
			pending: why + "; the previous version is still served"}
		if guarded {
			out.stricter, out.form = e.cur, e.prev.Hash+"/before-"+e.cur.Hash
		}
		if rejected {
			out.form = e.cur.Hash + previousSuffix
		}
		return out
	}
	if route && e.cur.err == nil && (rejected || guarded) && !pin.rejectsDegraded(e.cur) {
		until := " until it is changed"
		if !rejected {
			until = " meanwhile, because it has an AccessPolicy"
		}
		return live{decoded: e.cur, form: e.cur.Hash + degradedSuffix, rejected: rejected, degraded: true,
			pending: why + "; its requests are answered with 500" + until}
	}
	if route && e.cur.err == nil && pin.Form == e.cur.Hash+degradedSuffix && restrict.Any(e.cur.route()) {
		return live{decoded: e.cur, form: e.cur.Hash + claimsSuffix, rejected: true, degraded: true, claims: true,
			pending: why + "; it restricts access, so the requests that it may be meant for are answered with 500"}
	}
	return live{rejected: rejected, pending: why}
}

// rejects reports whether a pin keeps a content from being served.
func (p Pin) rejects(d *decoded) bool {
	hash, _, _ := strings.Cut(p.Form, "/")
	return hash != "" && hash == d.Hash
}

// rejectsPrevious reports whether a pin keeps the previous content from being served too.
func (p Pin) rejectsPrevious(cur *decoded) bool {
	return p.Form == cur.Hash+previousSuffix || p.rejectsDegraded(cur)
}

// rejectsDegraded reports whether a pin keeps even the matches of a content from being served.
func (p Pin) rejectsDegraded(cur *decoded) bool {
	return p.Form == cur.Hash+degradedSuffix || p.Form == cur.Hash+claimsSuffix
}

// obstacle returns what keeps a content from being live, "" = nothing.
func obstacle(d *decoded, pin Pin, exists func(record.Key) bool) string {
	if errors.Is(d.err, record.ErrNewer) {
		return record.ErrNewer.Error() + ", and is not served here: upgrade this replica"
	}
	if d.err != nil {
		return fmt.Sprintf("its record cannot be read (%v); save the object again", d.err)
	}
	if pin.rejects(d) && resource.BlamesEnvoy(pin.Reason) {
		return fmt.Sprintf("proxies rejected it: %s; upgrade Envoy", pin.Reason)
	}
	if pin.rejects(d) {
		return fmt.Sprintf("proxies rejected it: %s; change the object", pin.Reason)
	}
	for _, r := range d.Refs {
		if !exists(r) {
			return waitingFor(r)
		}
	}
	return ""
}

// refs returns the records that any content refers to.
func (e *entry) refs() []record.Key {
	out := append([]record.Key(nil), e.cur.Refs...)
	for _, d := range []*decoded{e.prev, e.back} {
		if d != nil {
			out = append(out, d.Refs...)
		}
	}
	return out
}

// liveAs returns the live content of a record as a T, or nil if there is none.
func liveAs[T any](e *entry) *T {
	if e == nil || e.live.decoded == nil {
		return nil
	}
	v, _ := e.live.value.(*T)
	return v
}

// rejectedAs returns the newest content of an entry if proxies have rejected it, and otherwise nil.
func rejectedAs[T any](e *entry) *T {
	if e == nil || !e.live.rejected {
		return nil
	}
	v, _ := e.cur.value.(*T)
	return v
}

package translate

import (
	"encoding/json"
	"fmt"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// An earlier version of a route is served while the route is rolled back, or while proxies reject its newest version.
// The earlier version must not keep its old resolved references: a Service may have been deleted or recreated, or a
// ReferenceGrant withdrawn. So each earlier version is compiled under a record key of its own. That compilation
// produces output only if the result differs from the stored content.

// inputEarlier is the input kind of an earlierFact.
const inputEarlier = "Route/earlier"

// earlierFact holds the stored content of an earlier version of a route.
type earlierFact struct {
	content record.Content
	// revokeOnly means that recompiling may remove backends from the content but must not add any. A new backend would
	// make the content wait for that backend's record, and there is no older content to serve meanwhile.
	revokeOnly bool
}

// SetEarlier tells the compiler which earlier contents of a route, a Gateway or a ListenerSet may be served: the
// content that it was rolled back to, and the previous content. Either may be nil. For each content whose references
// now resolve differently, the output has a Put of kind record.KindEarlier.
func (c *Compiler) SetEarlier(route record.Key, rollback, previous *record.Content) Output {
	dirty := map[record.Key]struct{}{}
	for _, k := range c.earlier[route] {
		delete(c.facts, objectOf(k))
		dirty[k] = struct{}{}
	}
	delete(c.earlier, route)
	for _, content := range []*record.Content{previous, rollback} { // If both are the same, rollback wins.
		if content == nil {
			continue
		}
		k := route.Earlier(content.Hash)
		c.facts[objectOf(k)] = &earlierFact{content: *content, revokeOnly: content != rollback}
		c.earlier[route], dirty[k] = append(c.earlier[route], k), struct{}{}
		if r := c.results[k]; r != nil {
			// Forget the last Put so that it is emitted again: the store still, or again, holds the outdated content.
			r.put = Put{}
		}
	}
	return c.compileAll(dirty)
}

// Resolve returns an earlier content of a route with its references resolved against the objects in events. known is
// false if the result depends on an object that may or may not exist.
func Resolve(cfg Config, events []event.Event, route record.Key, earlier record.Content) (_ record.Content,
	known bool) {
	cfg.Owns = func(string) bool { return false }
	c := New(cfg)
	c.Apply(events)
	k := route.Earlier(earlier.Hash)
	c.facts[objectOf(k)] = &earlierFact{content: earlier}
	v := &view{c: c}
	if put := pack(k, compileEarlier(v, k)); put.Payload != nil {
		earlier = put.Content()
	}
	return earlier, !v.incomplete
}

// compileEarlier compiles an earlier version of a route from its stored spec. If there is no spec, it only removes the
// references that no ReferenceGrant allows any more.
func compileEarlier(v *view, k record.Key) compiled {
	replaced, _ := k.Replaces()
	return compileContent(v, replaced.Kind, fact[earlierFact](v, inputEarlier, k.Namespace, k.Name), k)
}

// compileContent is compileEarlier for a content of the given kind.
func compileContent(v *view, kind record.Kind, stored *earlierFact, k record.Key) compiled {
	if kind != record.KindRoute {
		return v.atLevel(withoutUngrantedRefs(v, kind, stored.content))
	}
	var route record.Route
	if record.UnmarshalWhole(stored.content.Payload, &route) != nil {
		return compiled{}
	}
	if f := routeFactFromRecord(route); f != nil && !stored.revokeOnly {
		spec, dns := route.Spec, route.DNS
		route = compileSpec(v, f)
		route.Spec, route.DNS = spec, dns
	} else if !revokeBackends(v, &route) {
		return compiled{}
	}
	out := v.atLevel(compiled{value: route, refs: refsOfRoute(route)})
	if v.incomplete || record.Equal(pack(k, out).Payload, stored.content.Payload) {
		return compiled{}
	}
	return out
}

// keptSpec returns the JSON of a route's spec, or nil if records do not store specs.
func (v *view) keptSpec(f *routeFact) []byte {
	if !v.c.cfg.KeepSpecs || !v.c.cfg.Allows(format.Resolving) {
		return nil
	}
	var spec any
	switch {
	case f.http != nil:
		spec = f.http
	case f.grpc != nil:
		spec = f.grpc
	case f.tls != nil:
		spec = f.tls
	case f.tcp != nil:
		spec = f.tcp
	default:
		spec = f.udp
	}
	return mustJSON(spec)
}

// routeFactFromRecord rebuilds the routeFact that a route record was compiled from, using the spec stored in the
// record. It returns nil if the record has no spec.
func routeFactFromRecord(r record.Route) *routeFact {
	f := &routeFact{identity: identity{object: r.Object, created: r.Created}}
	into := map[string]any{"HTTPRoute": &f.http, "GRPCRoute": &f.grpc, "TLSRoute": &f.tls, "TCPRoute": &f.tcp,
		"UDPRoute": &f.udp}
	if json.Unmarshal(r.Spec, into[r.Object.Kind]) != nil {
		return nil
	}
	return f
}

// revokeBackends finds the parts of a compiled route that use a backend without a ReferenceGrant, and makes them fail.
// It reports whether it found any.
func revokeBackends(v *view, r *record.Route) (revoked bool) {
	for i, rule := range r.Rules {
		forbidden := func(k record.Key) bool {
			kind, name := k.BackendObject()
			from := r.Object.Kind
			if k.Role() == record.RoleProcessor {
				from = policyv1.KindRouteFilter
			}
			// A picker needs no grant besides that of its pool.
			if k.Role() == record.RolePicker || v.granted(from, r.Object.Namespace, kind, k.Namespace, name) {
				return false
			}
			p := unresolved(string(gatewayv1.RouteReasonRefNotPermitted), fmt.Sprintf("no ReferenceGrant in namespace %s "+
				"allows %ss of %s to use %s %s any more", k.Namespace, from, r.Object.Namespace, kind, name))
			p = p.CausedBy(record.CodeNoReferenceGrant, record.Cause{Kind: kind, Namespace: k.Namespace, Name: name})
			p.Rule, revoked = i, true
			if !slices.Contains(r.Problems, p) {
				r.Problems = append(r.Problems, p)
			}
			return true
		}
		for j, m := range rule.Matches {
			if slices.ContainsFunc(m.Backends, forbidden) {
				rule.Matches[j] = failingMatch(m)
			}
		}
		for j, s := range rule.Stream {
			if s.Backend != nil && forbidden(*s.Backend) {
				rule.Stream[j].Backend = nil
			}
		}
	}
	return revoked
}

// failingMatch returns a match that selects the same requests as m and responds with 500.
func failingMatch(m record.Match) record.Match {
	var route routev3.Route
	err := proto.Unmarshal(m.Bytes, &route)
	return record.Match{Sort: m.Sort, Name: m.Name,
		Bytes: mustBytes(&routev3.Route{Name: route.GetName(), Match: route.GetMatch(), Action: envoy.DirectResponse(500)},
			err)}
}

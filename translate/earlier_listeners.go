package translate

import (
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// The last good version of a Gateway or a ListenerSet is served while proxies reject the newest. Each part of it that
// loses a ReferenceGrant takes the form that the compiler gives a reference without one.

// revocation takes from a record what no ReferenceGrant allows any more.
type revocation struct {
	*view
	owner   record.Object
	revoked bool
}

// revokeListeners returns an earlier content of a Gateway or a ListenerSet without what it may no longer use, or
// nothing if that is all still allowed.
func revokeListeners(v *view, kind record.Kind, earlier record.Content) (out compiled) {
	r := &revocation{view: v}
	switch value, _ := record.Decode(kind, earlier.Payload); o := value.(type) {
	case *record.Gateway:
		r.owner = o.Object
		r.listeners(o.Listeners, o.Policies)
		r.gateway(o)
		out = compiled{value: *o, refs: refsOfGateway(*o)}
	case *record.ListenerSet:
		r.owner = o.Object
		r.listeners(o.Listeners, o.Policies)
		out = compiled{value: *o, refs: refsOfSet(*o)}
	}
	if !r.revoked || v.incomplete {
		return compiled{}
	}
	return out
}

// forbids reports whether objects of a kind in the owner's namespace may no longer use a record, and then adds the
// problem to a list.
func (r *revocation) forbids(fromKind string, k record.Key, problems *[]record.Problem) bool {
	to := objectOf(k)
	if k.Namespace == "" || r.granted(fromKind, r.owner.Namespace, to.kind, to.namespace, to.name) {
		return false
	}
	r.revoked = true
	p := unresolved("RefNotPermitted", fmt.Sprintf("no ReferenceGrant in namespace %s allows "+
		"%ss of %s to use %s %s any more", to.namespace, fromKind, r.owner.Namespace, to.kind, to.name))
	*problems = append(*problems, p.CausedBy(record.CodeNoReferenceGrant,
		record.Cause{Kind: to.kind, Namespace: to.namespace, Name: to.name}))
	return true
}

func (r *revocation) listeners(listeners []record.Listener, policies []record.Attached) {
	for i := range listeners {
		l := &listeners[i]
		for at, k := range slices.Backward(l.SecretKeys) {
			if r.forbids(r.owner.Kind, k, &l.Problems) {
				l.SecretKeys, l.Secrets = slices.Delete(l.SecretKeys, at, at+1), slices.Delete(l.Secrets, at, at+1)
			}
		}
		if l.Filters != nil && slices.ContainsFunc(l.Filters.Run, func(f record.Filter) bool {
			return r.forbids(r.owner.Kind, f.Backend, &l.Filters.Problems)
		}) {
			l.Filters.Run = nil
		}
	}
	for _, a := range policies {
		var why []record.Problem
		if a.Guard != nil && slices.ContainsFunc(a.Guard.Refs, func(k record.Key) bool {
			return r.forbids(kindAccess, k, &why)
		}) {
			a.Guard.Problem, a.Guard.Stages, a.Guard.Refs = &why[0], nil, nil
		}
	}
}

func (r *revocation) gateway(g *record.Gateway) {
	if g.ClientKey != nil && r.forbids(r.owner.Kind, *g.ClientKey, &g.Problems) {
		g.Client, g.ClientKey = "", nil
	}
	if g.Tracing != nil && r.forbids("XTelemetryPolicy", g.Tracing.Collector, new([]record.Problem)) {
		g.Tracing = nil // the status of the policy has the problem
	}
	if g.Frontend == nil {
		return
	}
	for _, p := range append([]record.PortValidation{{Clients: g.Frontend.Default}}, g.Frontend.PerPort...) {
		if c := p.Clients; c != nil {
			c.Trust = slices.DeleteFunc(c.Trust, func(k record.Key) bool {
				return r.forbids(r.owner.Kind, k, &c.Problems)
			})
		}
	}
}

package translate

import (
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The last good version of a Gateway or a ListenerSet is served while proxies reject the newest version. If a part of
// the good version loses its ReferenceGrant, that part is changed to look as if it had been compiled without the grant.
// A Gateway loses its default scope in the same way.

// ungrantedRefRemover removes from a record the references that no ReferenceGrant allows any more.
type ungrantedRefRemover struct {
	*view
	owner   record.Object
	revoked bool
}

// withoutUngrantedRefs returns an earlier content of a Gateway or a ListenerSet without the references that no
// ReferenceGrant allows any more. It returns the zero value if all references are still allowed.
func withoutUngrantedRefs(v *view, kind record.Kind, earlier record.Content) (out compiled) {
	r := &ungrantedRefRemover{view: v}
	switch value, _ := record.Decode(kind, earlier.Payload); o := value.(type) {
	case *record.Gateway:
		r.owner = o.Object
		r.revokeListenerRefs(o.Listeners, o.Policies)
		r.revokeGatewayRefs(o)
		out = compiled{value: *o, refs: refsOfGateway(*o)}
	case *record.ListenerSet:
		r.owner = o.Object
		r.revokeListenerRefs(o.Listeners, o.Policies)
		out = compiled{value: *o, refs: refsOfSet(*o)}
	}
	if !r.revoked || v.incomplete {
		return compiled{}
	}
	return out
}

// checkRevoked reports whether a reference from the owner's namespace to the object behind k has lost its
// ReferenceGrant. fromKind is the kind of the referring object. If the grant is gone, checkRevoked appends a problem to
// problems and sets r.revoked.
func (r *ungrantedRefRemover) checkRevoked(fromKind string, k record.Key, problems *[]record.Problem) bool {
	to := objectOf(k)
	if k.Namespace == "" || r.granted(fromKind, r.owner.Namespace, to.kind, to.namespace, to.name) {
		return false
	}
	r.revoked = true
	p := unresolved("RefNotPermitted", fmt.Sprintf("no ReferenceGrant in namespace %s allows "+
		"%s of %s to use %s %s any more", to.namespace, pluralOfKind(fromKind), r.owner.Namespace, to.kind, to.name))
	*problems = append(*problems, p.CausedBy(record.CodeNoReferenceGrant,
		record.Cause{Kind: to.kind, Namespace: to.namespace, Name: to.name}))
	return true
}

func (r *ungrantedRefRemover) revokeListenerRefs(listeners []record.Listener, policies []record.Attached) {
	for i := range listeners {
		l := &listeners[i]
		for at, k := range slices.Backward(l.SecretKeys) {
			if r.checkRevoked(r.owner.Kind, k, &l.Problems) {
				l.SecretKeys, l.Secrets = slices.Delete(l.SecretKeys, at, at+1), slices.Delete(l.Secrets, at, at+1)
			}
		}
		if l.Filters != nil && slices.ContainsFunc(l.Filters.Run, func(f record.Filter) bool {
			return r.checkRevoked(r.owner.Kind, f.Backend, &l.Filters.Problems)
		}) {
			l.Filters.Run = nil
		}
	}
	for _, a := range policies {
		var why []record.Problem
		if a.Guard != nil && slices.ContainsFunc(a.Guard.Refs, func(k record.Key) bool {
			return r.checkRevoked(kindAccess, k, &why)
		}) {
			a.Guard.Problem, a.Guard.Stages, a.Guard.Refs = &why[0], nil, nil
			if a.Guard.Reports { // It must not fail closed.
				a.Guard.Problem, a.Guard.Idle = nil, "it reports nothing: "+why[0].Message
			}
		}
	}
}

func (r *ungrantedRefRemover) revokeGatewayRefs(g *record.Gateway) {
	if g.Scope != "" && r.c.cfg.Allows(format.ListedNamespaces) {
		r.restrictScope(g, g)
		r.revoked = r.revoked || g.Scope == ""
	}
	if g.ClientKey != nil && r.checkRevoked(r.owner.Kind, *g.ClientKey, &g.Problems) {
		g.Client, g.ClientKey = "", nil
	}
	if g.Tracing != nil && r.checkRevoked("XTelemetryPolicy", g.Tracing.Collector, new([]record.Problem)) {
		g.Tracing = nil // The policy's own status reports the problem.
	}
	if g.Frontend == nil {
		return
	}
	for _, p := range append([]record.PortValidation{{Clients: g.Frontend.Default}}, g.Frontend.PerPort...) {
		if c := p.Clients; c != nil {
			c.Trust = slices.DeleteFunc(c.Trust, func(k record.Key) bool {
				return r.checkRevoked(r.owner.Kind, k, &c.Problems)
			})
		}
	}
}

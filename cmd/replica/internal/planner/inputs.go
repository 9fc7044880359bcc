package planner

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A rule that reads a header protects only as far as the header can be trusted. If the header comes from the client
// after the change, an unchanged rule no longer protects anything.

// isHeaderVerified reports whether the header that a policy (the parameter reader) sees is always set by a check, and
// never by the client. That check is the authentication of a policy that is attached to the same object, or to one that
// the request passes earlier. For a route's policy, it may also be a filter of the listener.
func (p requestTrace) isHeaderVerified(reader enforcedPolicy, header string) bool {
	if kind := reader.Owner.Kind; kind != "Gateway" && kind != "ListenerSet" && slices.Contains(p.Vouched, header) {
		return true
	}
	reached := false
	for _, g := range slices.Backward(p.accessPolicies) {
		reached = reached || g.Owner == reader.Owner && g.Global == reader.Global
		if reached && slices.Contains(g.injectedHeaderNames(), header) {
			return true
		}
	}
	return false
}

// admissionFields lists the policy fields that can admit a request based on a header.
var admissionFields = []string{fieldRules, fieldSkipAuthn, "authentication.forward.requestHeaders"}

func (g enforcedPolicy) headersRead() []record.HeaderRead {
	if g.Guard.Headers == nil {
		return nil
	}
	return g.Guard.Headers.Reads
}

// forgeableHeaders returns the headers that a check sets before the change, but that a client could forge after it. It
// considers only the headers on which the policy q bases a decision to admit a request.
func (c policyChange) forgeableHeaders(q enforcedPolicy) []record.HeaderRead {
	return slices.DeleteFunc(slices.Clone(q.headersRead()), func(r record.HeaderRead) bool {
		return !slices.Contains(admissionFields, r.Field) || !c.before.isHeaderVerified(c.enforcedPolicy, r.Header) ||
			c.after.isHeaderVerified(q, r.Header)
	})
}

// lostHeaderTrust describes the headers that the policy trusts, and that a client could forge after the change. The
// parameter same is the policy after the change. If it is nil, the new policies that take over the authentication are
// checked instead, except for their field "rules", which lostRules checks.
func (c policyChange) lostHeaderTrust(same *enforcedPolicy) (out []string) {
	for _, q := range c.after.accessPolicies {
		for _, r := range c.forgeableHeaders(q) {
			takesOver := same == nil && c.mayReplace(q) && r.Field != fieldRules && slices.Contains(c.headersRead(), r)
			if c.hasSameName(q) || takesOver {
				out = append(out, r.Field+", which would read the client's own "+r.Header+" in place of the header "+
					"that authentication sets")
			}
		}
	}
	return out
}

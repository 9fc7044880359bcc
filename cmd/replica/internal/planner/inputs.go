package planner

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// An AccessPolicy rule that reads a header protects only as far as the header can be trusted. If a client can set that
// header after the change, the rule no longer protects anything, even though the rule itself is unchanged.

// isHeaderVerified reports whether a header is always set by an access check, and never by the client, when the given
// policy reads it. One such check is the authentication of a policy that is attached to the same object, or to an
// object that the request passes earlier. For a route's policy, a filter of the listener also counts.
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

// forgeableHeaders returns the headers that an access check sets before the change, but that a client could forge after
// the change. It considers only the headers on which the given policy bases a decision to admit a request.
func (c policyChange) forgeableHeaders(q enforcedPolicy) []record.HeaderRead {
	return slices.DeleteFunc(slices.Clone(q.headersRead()), func(r record.HeaderRead) bool {
		return !slices.Contains(admissionFields, r.Field) || !c.before.isHeaderVerified(c.enforcedPolicy, r.Header) ||
			c.after.isHeaderVerified(q, r.Header)
	})
}

// lostHeaderTrust describes the headers that the policy trusts, and that a client could forge after the change. Its
// argument is the policy as it is after the change. If that is nil, the new policies that take over the authentication
// are checked instead, except for their field "rules", which lostRules checks.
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

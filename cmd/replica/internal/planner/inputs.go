package planner

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A rule that reads a header protects only as far as the header can be trusted. If the header comes from the client
// after the change, an unchanged rule no longer protects anything.

// verifiesHeader reports whether the policy reader gets a header from a check, and so never from the client. The check
// is the authentication of a policy on the same owner or on an earlier owner. For a route's policy, the check may also
// be a filter of the listener.
func (p requestTrace) verifiesHeader(reader enforcedPolicy, header string) bool {
	if kind := reader.Owner.Kind; kind != "Gateway" && kind != "ListenerSet" && slices.Contains(p.Vouched, header) {
		return true
	}
	reached := false
	for _, g := range slices.Backward(p.guards) {
		reached = reached || g.Owner == reader.Owner && g.Global == reader.Global
		if reached && slices.Contains(g.headersSet(), header) {
			return true
		}
	}
	return false
}

// admissionFields lists the policy fields that can admit a request based on a header.
var admissionFields = []string{fieldRules, fieldExceptions, "authentication.forward.requestHeaders"}

func (g enforcedPolicy) headersRead() []record.HeaderRead {
	if g.Guard.Headers == nil {
		return nil
	}
	return g.Guard.Headers.Reads
}

// forgeableHeaders returns the headers that a check sets today, but that a client could forge after the change. It
// considers only the headers by which q admits requests.
func (c policyChange) forgeableHeaders(q enforcedPolicy) []record.HeaderRead {
	return slices.DeleteFunc(slices.Clone(q.headersRead()), func(r record.HeaderRead) bool {
		return !slices.Contains(admissionFields, r.Field) || !c.before.verifiesHeader(c.enforcedPolicy, r.Header) ||
			c.after.verifiesHeader(q, r.Header)
	})
}

// lostHeaderTrust describes the forgeable headers of same, the policy's successor. If same is nil, it describes the
// forgeable headers of the new policies that take over the authentication. lostRules checks the rules of those
// policies.
func (c policyChange) lostHeaderTrust(same *enforcedPolicy) (out []string) {
	for _, q := range c.after.guards {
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

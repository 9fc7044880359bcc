package planner

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A rule that reads a header protects as much as the header can be trusted. It is the same rule, but no protection, in
// a place where the header comes from the client.

// vouches reports whether a policy of the passage gets a header from a check, and so never from the client. That is a
// login of the same owner or of an earlier one, or for the policy of a route also a filter of the listener.
func (p passage) vouches(reader guard, header string) bool {
	if kind := reader.Owner.Kind; kind != "Gateway" && kind != "ListenerSet" && slices.Contains(p.Vouched, header) {
		return true
	}
	reached := false
	for _, g := range slices.Backward(p.guards) {
		reached = reached || g.Owner == reader.Owner && g.Global == reader.Global
		if reached && slices.Contains(g.sets(), header) {
			return true
		}
	}
	return false
}

// deciding are the fields that admit requests by a header.
var deciding = []string{fieldRules, fieldExceptions, "authentication.forward.requestHeaders"}

func (g guard) reads() []record.HeaderRead {
	if g.Guard.Headers == nil {
		return nil
	}
	return g.Guard.Headers.Reads
}

// forgeable returns the headers that the policy gets from a check today, and by whose value from the client a policy
// decides after the change.
func (c policyChange) forgeable(q guard) []record.HeaderRead {
	return slices.DeleteFunc(slices.Clone(q.reads()), func(r record.HeaderRead) bool {
		return !slices.Contains(deciding, r.Field) || !c.before.vouches(c.guard, r.Header) ||
			c.after.vouches(q, r.Header)
	})
}

// lostInputs describes the forgeable headers of the policy's successor. If that is nil, it describes those of the new
// policies that take over its login; lostRules judges their rules.
func (c policyChange) lostInputs(same *guard) (out []string) {
	for _, q := range c.after.guards {
		for _, r := range c.forgeable(q) {
			takesOver := same == nil && c.mayReplace(q) && r.Field != fieldRules && slices.Contains(c.reads(), r)
			if c.isNamed(q) || takesOver {
				out = append(out, r.Field+", which would read the client's own "+r.Header+" in place of the header "+
					"that authentication sets")
			}
		}
	}
	return out
}

package planner

import "slices"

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

// forgeable returns the headers that the policy gets from a check today, and that the rules or exceptions of a policy
// after the change take from the client.
func (c policyChange) forgeable(q guard) (out []string) {
	if q.Guard.Headers == nil {
		return nil
	}
	for _, r := range q.Guard.Headers.Reads {
		decides := r.Field == fieldRules || r.Field == fieldExceptions
		if decides && c.before.vouches(c.guard, r.Header) && !c.after.vouches(q, r.Header) {
			out = append(out, r.Header)
		}
	}
	return distinct(out)
}

// lostInputs describes the forgeable headers of the policy's successor, which may be nil.
func (c policyChange) lostInputs(same *guard) (out []string) {
	if same == nil {
		return nil
	}
	for _, name := range c.forgeable(*same) {
		out = append(out, "the header "+name+" of a login, in place of which it would read the client's own")
	}
	return out
}

// Package headerplan decides in which order a request's access checks run, and which client headers are removed before
// them. Both decisions follow from the headers that each check reads and sets.
//
// Each check has an owner: the Gateway, a ListenerSet or a route. All checks of one owner run before the checks of the
// next owner, whose header removals run in between. So no check sees the changes of a later owner.
package headerplan

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// The values of HeaderRead.Field for which the check verifies the header as input, instead of trusting it as a
// statement about the client.
const (
	FieldToken        = "authentication.jwt.from"
	FieldAPIKey       = "authentication.apiKey.from"
	FieldExternalAuth = "allowedHeaders"
)

// Check describes how an AccessPolicy or an ExternalAuth filter uses request headers.
type Check struct {
	Name   string        // used in messages
	Policy record.Object // zero for a filter, or if the caller does not need it
	record.GuardHeaders
	// KeepsClientValue means that a header keeps the client's value if the check has no value to set.
	KeepsClientValue bool
	// ReportOnly means that the check is in Report mode, and never changes the response.
	ReportOnly bool
	// Skippable means that some requests skip the authentication method that removes a header.
	Skippable bool
	// SetsAnyHeader means that the check may set any header, not only the headers in Sets.
	SetsAnyHeader bool
}

// PolicyCheck returns the Check for an AccessPolicy. headers may be nil.
func PolicyCheck(name string, headers *record.GuardHeaders) Check {
	out := Check{Name: "AccessPolicy " + name}
	if headers != nil {
		out.GuardHeaders = *headers
	}
	return out
}

// HoldsCredentials reports whether a header carries credentials, which backends verify themselves. The name must be in
// lower case.
func HoldsCredentials(header string) bool { return header == "authorization" || header == "cookie" }

// IdentityHeaders returns the headers that the check sets and that backends trust without verification.
func (c Check) IdentityHeaders() []string {
	return slices.DeleteFunc(slices.Clone(c.Sets), HoldsCredentials)
}

// Trusts reports whether the check trusts a header that it reads as a statement about the client.
func (c Check) Trusts(r record.HeaderRead) bool {
	if r.Field == FieldExternalAuth {
		return !slices.Contains(c.Sets, r.Header)
	}
	return r.Field != FieldToken && r.Field != FieldAPIKey
}

// readsHeader reports whether the check reads a header and trusts it, and whether it reads the header as input to
// verify.
func (c Check) readsHeader(header string) (trusting, input bool) {
	for _, r := range c.Reads {
		if r.Header == header {
			trusting, input = trusting || c.Trusts(r), input || !c.Trusts(r)
		}
	}
	return trusting, input
}

// Order sorts the policies of one owner so that each policy comes after the policies that set a header it trusts.
// Independent policies, and policies in a cycle, keep their order.
func Order[T any](policies []T, check func(T) Check) []T {
	if len(policies) < 2 {
		return policies
	}
	left, checks := slices.Clone(policies), make([]Check, len(policies))
	for i, p := range policies {
		checks[i] = check(p)
	}
	out := make([]T, 0, len(policies))
	for len(left) > 0 {
		next := firstReady(checks)
		out = append(out, left[next])
		left, checks = slices.Delete(left, next, next+1), slices.Delete(checks, next, next+1)
	}
	return out
}

// firstReady returns the index of the first check that trusts no header set by another check, or 0 if there is none.
func firstReady(checks []Check) int {
	for i, c := range checks {
		setsForIt := func(other Check) bool {
			return slices.ContainsFunc(other.IdentityHeaders(), func(h string) bool {
				trusting, _ := c.readsHeader(h)
				return trusting
			})
		}
		if !slices.ContainsFunc(checks[:i], setsForIt) && !slices.ContainsFunc(checks[i+1:], setsForIt) {
			return i
		}
	}
	return 0
}

// HeadersToRemove returns the sorted headers to remove before the checks of one owner, because a client could forge
// them. claimed lists the identity headers that any of the owner's checks sets, including checks for other requests. A
// header is kept if the first check that uses it overwrites the client's value anyway, or needs that value as input.
func HeadersToRemove(claimed []string, checks []Check) []string {
	out := slices.DeleteFunc(slices.Clone(claimed), func(h string) bool {
		if !slices.ContainsFunc(checks, func(c Check) bool { return slices.Contains(c.Sets, h) }) {
			return false
		}
		// A check in Report mode must not see a forged value, nor cause another check's input to be removed.
		reported := false
		for _, c := range checks {
			switch trusting, input := c.readsHeader(h); {
			case c.ReportOnly:
				reported = reported || trusting
			case trusting || input:
				return !trusting
			case slices.Contains(c.Sets, h):
				return !c.KeepsClientValue && !reported
			}
		}
		return false
	})
	slices.Sort(out)
	return slices.Compact(out)
}

// ExceptSetBy returns forged without the headers that the checks of earlier owners set. The values of those headers do
// not come from the client.
func ExceptSetBy(forged []string, earlier []Check) []string {
	return slices.DeleteFunc(slices.Clone(forged), func(h string) bool {
		return slices.ContainsFunc(earlier, func(c Check) bool { return slices.Contains(c.Sets, h) })
	})
}

// Package headerplan decides in which order the checks of a request run, and which of a client's headers are removed
// before them. Both follow from one list, which says what each check reads and sets.
//
// Checks have owners: the Gateway, a ListenerSet, and a route. All checks of one owner run before those of the next,
// and an owner's removals stand between the two. So no check sees what a later owner has changed.
package headerplan

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// The fields of a HeaderRead whose header is input for the check that reads it, and no statement about the client.
const (
	FieldToken  = "authentication.jwt.from"
	FieldAPIKey = "authentication.apiKey.from"
	FieldServer = "allowedHeaders"
)

// Check is an AccessPolicy or an ExternalAuth filter.
type Check struct {
	Name   string        // for messages
	Policy record.Object // zero = it is a filter, or that does not matter
	record.GuardHeaders
	// Optional means that a client's own value stays if the check has none to set.
	Optional bool
	// Reports means that the check changes no answer.
	Reports bool
	// Skippable means that some requests enter without the login that removes a header.
	Skippable bool
	// Opaque means that the check may set any header.
	Opaque bool
}

// OfPolicy returns the check of an AccessPolicy. headers may be nil.
func OfPolicy(name string, headers *record.GuardHeaders) Check {
	out := Check{Name: "AccessPolicy " + name}
	if headers != nil {
		out.GuardHeaders = *headers
	}
	return out
}

// HoldsCredentials reports whether backends verify a header themselves. Its name is in lower case.
func HoldsCredentials(header string) bool { return header == "authorization" || header == "cookie" }

// Identities returns the headers that a check sets, and that backends take on trust.
func (c Check) Identities() []string {
	return slices.DeleteFunc(slices.Clone(c.Sets), HoldsCredentials)
}

// Trusts reports whether a check takes a header that it reads for a statement about the client.
func (c Check) Trusts(r record.HeaderRead) bool {
	if r.Field == FieldServer {
		return !slices.Contains(c.Sets, r.Header)
	}
	return r.Field != FieldToken && r.Field != FieldAPIKey
}

// reads reports whether a check reads a header on trust, and whether it does so as input.
func (c Check) reads(header string) (trusting, input bool) {
	for _, r := range c.Reads {
		if r.Header == header {
			trusting, input = trusting || c.Trusts(r), input || !c.Trusts(r)
		}
	}
	return trusting, input
}

// Order returns the policies of one owner so that each comes after those that set a header on which it relies. Apart
// from that, and in a cycle, they keep their order.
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

// firstReady returns the first check that relies on no header of another one, or 0 if there is none.
func firstReady(checks []Check) int {
	for i, c := range checks {
		setsForIt := func(other Check) bool {
			return slices.ContainsFunc(other.Identities(), func(h string) bool {
				trusting, _ := c.reads(h)
				return trusting
			})
		}
		if !slices.ContainsFunc(checks[:i], setsForIt) && !slices.ContainsFunc(checks[i+1:], setsForIt) {
			return i
		}
	}
	return 0
}

// Forged returns the headers to remove before the checks of one owner, sorted. claimed are the identities that any
// check of the owner sets, also for other requests. A header is spared if the first check that concerns it replaces the
// client's value anyway, or needs that value as its input.
func Forged(claimed []string, checks []Check) []string {
	out := slices.DeleteFunc(slices.Clone(claimed), func(h string) bool {
		if !slices.ContainsFunc(checks, func(c Check) bool { return slices.Contains(c.Sets, h) }) {
			return false
		}
		reported := false // A reporting check must not see a forged value, nor take another check's input away.
		for _, c := range checks {
			switch trusting, input := c.reads(h); {
			case c.Reports:
				reported = reported || trusting
			case trusting || input:
				return !trusting
			case slices.Contains(c.Sets, h):
				return !c.Optional && !reported
			}
		}
		return false
	})
	slices.Sort(out)
	return slices.Compact(out)
}

// Spare returns forged without the headers that the checks of earlier owners have set. These come from no client.
func Spare(forged []string, earlier []Check) []string {
	return slices.DeleteFunc(slices.Clone(forged), func(h string) bool {
		return slices.ContainsFunc(earlier, func(c Check) bool { return slices.Contains(c.Sets, h) })
	})
}

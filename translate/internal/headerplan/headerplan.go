// Package headerplan decides in which order a request's access checks run, and which client headers are removed before
// them. Both decisions follow from the headers that each check reads and sets.
//
// Each check has an owner: the Gateway, a ListenerSet or a route. A request passes through the owners one after
// another. For each owner, headers are removed first, and then all its checks run. So no check sees the header changes
// of a later owner.
package headerplan

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// These are the values of HeaderRead.Field for headers whose value a check verifies, such as a token. A check accepts
// any other header that it reads without verification: see Check.Trusts.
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
	// Skippable means that some requests skip authentication, and so keep the headers in Removes.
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

// Trusts reports whether the check relies on the value of the given header without verifying it, so that a forged value
// would mislead the check.
func (c Check) Trusts(r record.HeaderRead) bool {
	if r.Field == FieldExternalAuth {
		return !slices.Contains(c.Sets, r.Header)
	}
	return r.Field != FieldToken && r.Field != FieldAPIKey
}

// headerUsage reports how the check reads a header: trusts is true if it accepts the value without verification, and
// verifies is true if it verifies the value. Both are false if it does not read the header.
func (c Check) headerUsage(header string) (trusts, verifies bool) {
	for _, r := range c.Reads {
		if r.Header == header {
			trusts, verifies = trusts || c.Trusts(r), verifies || !c.Trusts(r)
		}
	}
	return trusts, verifies
}

// SortByHeaderDependencies sorts the policies of one Gateway, ListenerSet or route. A policy that trusts a header comes
// after the policies that set that header. Independent policies, and policies in a cycle, keep their order.
func SortByHeaderDependencies[T any](policies []T, check func(T) Check) []T {
	if len(policies) < 2 {
		return policies
	}
	left, checks := slices.Clone(policies), make([]Check, len(policies))
	for i, p := range policies {
		checks[i] = check(p)
	}
	out := make([]T, 0, len(policies))
	for len(left) > 0 {
		next := firstIndependentCheck(checks)
		out = append(out, left[next])
		left, checks = slices.Delete(left, next, next+1), slices.Delete(checks, next, next+1)
	}
	return out
}

// firstIndependentCheck returns the index of the first check that trusts no header set by another check, or 0 if there
// is none.
func firstIndependentCheck(checks []Check) int {
	for i, c := range checks {
		setsForIt := func(other Check) bool {
			return slices.ContainsFunc(other.IdentityHeaders(), func(h string) bool {
				trusting, _ := c.headerUsage(h)
				return trusting
			})
		}
		if !slices.ContainsFunc(checks[:i], setsForIt) && !slices.ContainsFunc(checks[i+1:], setsForIt) {
			return i
		}
	}
	return 0
}

// HeadersToRemove returns the sorted request headers that a client could forge, and that must be removed before the
// given checks run. The checks belong to one Gateway, ListenerSet or route.
//
// identityHeaders lists the candidates: the identity headers set by any check of that object, including checks that
// apply to other requests. A candidate is omitted if the first check that uses the header overwrites or verifies the
// client's value.
func HeadersToRemove(identityHeaders []string, checks []Check) []string {
	out := slices.DeleteFunc(slices.Clone(identityHeaders), func(h string) bool {
		if !slices.ContainsFunc(checks, func(c Check) bool { return slices.Contains(c.Sets, h) }) {
			return false
		}
		// Checks in Report mode are treated specially. If one trusts the header, remove it even though a later check
		// overwrites it, so that the report is not based on a forged value. But keep the header if an enforced check
		// must verify it.
		reported := false
		for _, c := range checks {
			switch trusting, input := c.headerUsage(h); {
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

// ExceptSetBy returns the given header names, without those that an earlier check sets. The values of the omitted
// headers come from that check and not from the client, so they must not be removed from the request.
func ExceptSetBy(names []string, earlier []Check) []string {
	return slices.DeleteFunc(slices.Clone(names), func(h string) bool {
		return slices.ContainsFunc(earlier, func(c Check) bool { return slices.Contains(c.Sets, h) })
	})
}

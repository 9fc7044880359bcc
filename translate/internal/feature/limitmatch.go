package feature

import (
	"fmt"
	"slices"
	"strconv"

	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/frozen"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// One call to the proxy's limiter listener (resource.Limiter) covers several rate limits, each of which may apply to
// different requests. So each limit with a match has a requestFlag, whose value is the number of tokens that the
// request costs under that limit.

// unmatchedCost is the cost of a request that a rate limit does not match. It is deliberately not a number, which makes
// Envoy skip the limit. With a cost of 0, Envoy could still deny the request. The string sorts before all numbers, so
// requestFlag.setterFilter tests for an unmatched request first.
const unmatchedCost = "-"

// setMatch restricts a limit to the requests that satisfy a match.
func (l *rateLimit) setMatch(g *AccessPolicyCompiler, in *v1alpha1.RequestMatch) error {
	when, text, err := g.compileMatch(in, broadMatch)
	setByLogin := func(h v1alpha1.HeaderMatch) bool { return authSetsHeader(g.Spec.Authentication, h.Name) }
	l.match, l.condition, l.description = in, when, l.description+frozen.LimitFor+text
	l.needsAuth = l.needsAuth || len(in.Claims) > 0 || slices.ContainsFunc(in.Headers, setByLogin)
	return err
}

func (l rateLimit) costFlag() requestFlag { return newFlag(l.id) }

// costFormat returns the Envoy format string that expands to the number of tokens that a request costs.
func (l rateLimit) costFormat() string {
	if l.condition == nil {
		return strconv.Itoa(l.tokensPerRequest())
	}
	return l.costFlag().formatString()
}

// waitFormat returns the Envoy format string that expands to the Retry-After of a request that a bucket of the class
// refuses. The limiter does not tell which bucket that is, so the result is the longest wait among the limits of the
// class. With byMatch, only the limits that count the request take part. The limits are sorted, the longest wait first.
func waitFormat(limits []rateLimit, class resource.BucketClass, byMatch bool) string {
	limits = slices.DeleteFunc(slices.Clone(limits), func(l rateLimit) bool { return l.class != class })
	last := len(limits) - 1
	choices := ""
	for i, l := range limits {
		if !byMatch || l.condition == nil || l.retryAfterSeconds() == limits[last].retryAfterSeconds() {
			last = i
			break
		}
		choices += fmt.Sprintf("metadata.filter_metadata['%s']['%s'] != '%s' ? %d : ", flagMetadataNamespace,
			l.costFlag().metadataKey(), unmatchedCost, l.retryAfterSeconds())
	}
	wait := strconv.Itoa(limits[last].retryAfterSeconds())
	if choices == "" {
		return wait
	}
	return "%CEL(" + choices + wait + ")%"
}

// limitMatchers returns, for each limit, a matcher for the requests that the limit counts. It returns nil if any limit
// counts all requests.
func limitMatchers(limits []rateLimit) (each []*matcherv3.MetadataMatcher) {
	for _, l := range limits {
		if l.condition == nil {
			return nil
		}
		each = append(each, l.costFlag().matcher(strconv.Itoa(l.tokensPerRequest())))
	}
	return each
}

// addCostFlagFilters adds the filters that set the cost flags of the limits. It returns the condition that at least one
// limit counts a request, or nil if some limit counts all requests.
func addCostFlagFilters(g *AccessPolicyCompiler, limits []rateLimit) condition {
	for _, l := range limits {
		if l.condition != nil {
			g.addFilters(g.flagSetterForUserConditions(l.costFlag(),
				map[string]condition{unmatchedCost: not(l.condition), strconv.Itoa(l.tokensPerRequest()): always()}))
		}
	}
	var counted []condition
	for _, m := range limitMatchers(limits) {
		counted = append(counted, hasMetadata(m))
	}
	if len(counted) == 0 {
		return nil
	}
	return anyOf(counted...)
}

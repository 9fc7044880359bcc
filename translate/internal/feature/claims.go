package feature

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/login"
)

const payloadNamespace = login.PayloadNamespace

// payloadKey returns the key of the policy's claims in payloadNamespace.
func (g *Guard) payloadKey() string { return g.Policy.Namespace + "/" + g.Policy.Name }

// addClaims answers 403 unless all conditions on claims hold.
func addClaims(g *Guard) error {
	all, err := g.claimConditions(g.Spec.Claims, narrowly)
	if len(all) == 0 {
		return err
	}
	for _, c := range g.Spec.Claims {
		g.describe("claims."+c.Name, strings.Join(c.AnyOf, ", "))
	}
	if valueOf(g.Spec.Authentication.JWT).Optional {
		g.notice("claims", "with jwt.optional, a client passes them by sending "+
			"no token: remove optional, or ask for the claims in a rule that allows")
	}
	if g.ways.choices != nil {
		all = []condition{g.ways.only(allOf(all...), byJWT, byOIDC)}
	}
	g.demand("claims", all...)
	return nil
}

func (g *Guard) claimConditions(in []v1alpha1.Claim, r reading) (all []condition, _ error) {
	if a := valueOf(g.Spec.Authentication); len(in) > 0 && a.JWT == nil && a.OIDC == nil {
		return nil, errors.New("only a token has claims: add authentication.jwt or authentication.oidc")
	}
	for _, c := range in {
		path, err := splitClaim(c.Name)
		if err != nil {
			return nil, err
		}
		matches := g.claimMatches(path, isOrContains(c.AnyOf))
		if r == widely && g.Spec.AbsentClaims == v1alpha1.AbsentMatch {
			matches = oneOf(matches, g.lacksClaim(path))
		}
		all = append(all, matches)
	}
	return all, nil
}

// comparedClaims returns the names of the claims that any condition of a policy is about.
func comparedClaims(spec *v1alpha1.AccessPolicySpec) (names []string) {
	all := slices.Clip(spec.Claims)
	for _, rule := range spec.Rules {
		all = append(all, valueOf(rule.Match).Claims...)
	}
	for _, limit := range spec.RateLimits {
		all = append(all, valueOf(limit.Match).Claims...)
	}
	for _, c := range all {
		names = append(names, c.Name)
	}
	return names
}

// claimMatches is about a claim of the token that the policy has validated. It does not hold without a token.
func (g *Guard) claimMatches(path []string, value *matcherv3.ValueMatcher) condition {
	return holds(metadataAt(payloadNamespace, append([]string{g.payloadKey()}, path...), value))
}

// splitClaim returns the keys that lead from a token's payload to a claim: see v1alpha1.Claim.
func splitClaim(name string) ([]string, error) {
	const dot = "\x00"
	path := []string{strings.ReplaceAll(name, `\.`, dot)}
	if !strings.Contains(name, "/") {
		path = strings.Split(path[0], ".")
	}
	if slices.Contains(path, "") || strings.Contains(name, dot) {
		return nil, fmt.Errorf(`%q is no name of a claim: write it like groups or realm_access.roles`, name)
	}
	for i := range path {
		path[i] = strings.ReplaceAll(path[i], dot, ".")
	}
	return path, nil
}

// isOrContains matches one of some values, or a list with one. Values also match the boolean or integer they spell.
func isOrContains(values []string) *matcherv3.ValueMatcher {
	var each []*matcherv3.ValueMatcher
	for _, v := range values {
		each = append(each, &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{
			StringMatch: &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: v}}}})
		if v == "true" || v == "false" {
			each = append(each,
				&matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_BoolMatch{BoolMatch: v == "true"}})
		}
		// Envoy reads numbers as doubles, in which larger integers equal their neighbours.
		if n, err := strconv.ParseInt(v, 10, 53); err == nil && strconv.FormatInt(n, 10) == v {
			number := &matcherv3.DoubleMatcher{MatchPattern: &matcherv3.DoubleMatcher_Exact{Exact: float64(n)}}
			each = append(each,
				&matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_DoubleMatch{DoubleMatch: number}})
		}
	}
	return aloneOrListed(each...)
}

// aloneOrListed matches what one of some matchers does, or a list with such a value.
func aloneOrListed(each ...*matcherv3.ValueMatcher) *matcherv3.ValueMatcher {
	inList := &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_ListMatch{
		ListMatch: &matcherv3.ListMatcher{MatchPattern: &matcherv3.ListMatcher_OneOf{OneOf: anyValue(each)}}}}
	return anyValue(append(slices.Clip(each), inList))
}

// anyValue matches what one of some matchers does. Envoy rejects an alternative of one.
func anyValue(each []*matcherv3.ValueMatcher) *matcherv3.ValueMatcher {
	if len(each) == 1 {
		return each[0]
	}
	return &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_OrMatch{
		OrMatch: &matcherv3.OrMatcher{ValueMatchers: each}}}
}

// notForClaims lists the headers that frame or route a request, or that other checks read.
var notForClaims = []string{"host", "connection", "content-length", "transfer-encoding", "te", "upgrade", "keep-alive",
	"proxy-connection", "expect", "cookie", "x-forwarded-for", "x-forwarded-proto", "x-forwarded-host",
	"x-forwarded-client-cert"}

// checkClaimHeaders returns the path of each claim. Headers that are taken, in lower case, cannot hold one.
func checkClaimHeaders(in []v1alpha1.ClaimHeader, taken []string) (paths [][]string, _ error) {
	for i, h := range in {
		name := strings.ToLower(h.Header)
		if slices.Contains(taken, name) || slices.Contains(notForClaims, name) ||
			strings.HasPrefix(name, "x-envoy-") || strings.HasPrefix(name, "x-fleetgate-") {
			return nil, fmt.Errorf("claimHeaders[%d]: the header %s has another use: choose one like X-User", i,
				h.Header)
		}
		path, err := splitClaim(h.Claim)
		if err != nil {
			return nil, fmt.Errorf("claimHeaders[%d]: %w", i, err)
		}
		paths, taken = append(paths, path), append(taken, name)
	}
	return paths, nil
}

func describeClaimHeaders(g *Guard, field string, in []v1alpha1.ClaimHeader) {
	var each []string
	for _, h := range in {
		each = append(each, h.Header+" from "+h.Claim)
	}
	if len(each) > 0 {
		g.describe(field, strings.Join(each, ", "))
	}
}

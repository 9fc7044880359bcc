package feature

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/login"
)

const claimsMetadataNamespace = login.PayloadNamespace

// namespacedPolicyName returns the policy's NAMESPACE/NAME. It is the dynamic metadata key under which the policy
// stores a request's claims.
func (g *AccessPolicyCompiler) namespacedPolicyName() string {
	return g.Policy.Namespace + "/" + g.Policy.Name
}

// addClaimChecks adds a filter that answers 403 unless the request satisfies every entry in the policy's claims field.
func addClaimChecks(g *AccessPolicyCompiler) error {
	all, err := g.claimConditions(g.Spec.Claims, narrowMatch)
	if len(all) == 0 {
		return err
	}
	for _, c := range g.Spec.Claims {
		g.describeSetting("claims."+c.Name, strings.Join(c.AnyOf, ", "))
	}
	if valueOrZero(g.Spec.Authentication.JWT).Optional {
		g.addNotice("claims", "with jwt.optional, a client passes them by sending "+
			"no token: remove optional, or ask for the claims in a rule that allows")
	}
	if g.auth.choices != nil {
		all = []condition{g.auth.requireForMethods(allOf(all...), authJWT, authOIDC)}
	}
	g.requireAll("claims", all...)
	return nil
}

func (g *AccessPolicyCompiler) claimConditions(in []v1alpha1.Claim, r matchMode) (all []condition, _ error) {
	if a := valueOrZero(g.Spec.Authentication); len(in) > 0 && a.JWT == nil && a.OIDC == nil {
		return nil, errors.New("only a token has claims: add authentication.jwt or authentication.oidc")
	}
	for _, c := range in {
		path, err := parseClaimPath(c.Name)
		if err != nil {
			return nil, err
		}
		matches := g.claimMatches(path, equalsOrContains(g.claimValues(c, r)))
		if r == broadMatch && g.Spec.AbsentClaims == v1alpha1.AbsentMatch {
			matches = anyOf(matches, g.lacksClaim(path))
		}
		all = append(all, matches)
	}
	return all, nil
}

// claimValues returns the values that satisfy a condition. A login ignores a final slash of its issuer, so a match that
// denies or limits must ignore it too.
func (g *AccessPolicyCompiler) claimValues(c v1alpha1.Claim, r matchMode) []string {
	oidc := g.Spec.Authentication.OIDC
	if r == narrowMatch || c.Name != "iss" || oidc == nil || !g.Allows(format.EverydayTraffic) {
		return c.AnyOf
	}
	bare := strings.TrimSuffix(oidc.Issuer, "/")
	if !slices.Contains(c.AnyOf, bare) && !slices.Contains(c.AnyOf, bare+"/") {
		return c.AnyOf
	}
	return append(slices.Clip(c.AnyOf), bare, bare+"/")
}

// matchedClaimNames returns the names of all claims that the policy's conditions match on.
func matchedClaimNames(spec *v1alpha1.AccessPolicySpec) (names []string) {
	all := slices.Clip(spec.Claims)
	for _, rule := range spec.Rules {
		all = append(all, valueOrZero(rule.Match).Claims...)
	}
	for _, limit := range spec.RateLimits {
		all = append(all, valueOrZero(limit.Match).Claims...)
	}
	for _, c := range all {
		names = append(names, c.Name)
	}
	return names
}

// claimMatches returns the condition that the claim at path satisfies the value matcher. It reads the claim from the
// token or OIDC session that this policy has validated. The condition is false for a request that has neither.
func (g *AccessPolicyCompiler) claimMatches(path []string, value *matcherv3.ValueMatcher) condition {
	return hasMetadata(metadataMatcher(claimsMetadataNamespace, append([]string{g.namespacedPolicyName()}, path...),
		value))
}

// parseClaimPath splits a claim name into the path of keys within a token's payload. See v1alpha1.Claim for the syntax.
func parseClaimPath(name string) ([]string, error) {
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

// equalsOrContains matches a claim that equals one of the values, or a list that contains one of them. A value such as
// "true" or "42" also matches the corresponding boolean or integer.
func equalsOrContains(values []string) *matcherv3.ValueMatcher {
	var each []*matcherv3.ValueMatcher
	for _, v := range values {
		each = append(each, &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{
			StringMatch: &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: v}}}})
		if v == "true" || v == "false" {
			each = append(each,
				&matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_BoolMatch{BoolMatch: v == "true"}})
		}
		// Match numerically only if the integer fits into 53 bits. Envoy parses numbers as doubles, which cannot tell a
		// larger integer from its neighbours.
		if n, err := strconv.ParseInt(v, 10, 53); err == nil && strconv.FormatInt(n, 10) == v {
			number := &matcherv3.DoubleMatcher{MatchPattern: &matcherv3.DoubleMatcher_Exact{Exact: float64(n)}}
			each = append(each,
				&matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_DoubleMatch{DoubleMatch: number}})
		}
	}
	return valueOrListElement(each...)
}

// valueOrListElement matches a value that satisfies any of the matchers, or a list that contains such a value.
func valueOrListElement(each ...*matcherv3.ValueMatcher) *matcherv3.ValueMatcher {
	inList := &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_ListMatch{
		ListMatch: &matcherv3.ListMatcher{MatchPattern: &matcherv3.ListMatcher_OneOf{OneOf: orMatcher(each)}}}}
	return orMatcher(append(slices.Clip(each), inList))
}

// orMatcher returns a matcher for a value that satisfies any of the given matchers. A single matcher is returned
// unwrapped, because Envoy rejects an OrMatcher with one element.
func orMatcher(each []*matcherv3.ValueMatcher) *matcherv3.ValueMatcher {
	if len(each) == 1 {
		return each[0]
	}
	return &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_OrMatch{
		OrMatch: &matcherv3.OrMatcher{ValueMatchers: each}}}
}

// forbiddenClaimHeaders lists the request headers into which a policy must not copy a token's claim. These headers
// control how a request is framed or routed, or are read by other access checks.
var forbiddenClaimHeaders = []string{"host", "connection", "content-length", "transfer-encoding", "te", "upgrade",
	"keep-alive", "proxy-connection", "expect", "cookie", "x-forwarded-for", "x-forwarded-proto", "x-forwarded-host",
	"x-forwarded-client-cert"}

// checkClaimHeaders validates a policy's claimHeaders field, and returns the key path of each entry's claim within the
// token. reservedHeaders lists lower-case header names to reject in addition to forbiddenClaimHeaders.
func checkClaimHeaders(in []v1alpha1.ClaimHeader, reservedHeaders []string) (paths [][]string, _ error) {
	for i, h := range in {
		name := strings.ToLower(h.Header)
		if slices.Contains(reservedHeaders, name) || slices.Contains(forbiddenClaimHeaders, name) ||
			strings.HasPrefix(name, "x-envoy-") || strings.HasPrefix(name, "x-fleetgate-") {
			return nil, fmt.Errorf("claimHeaders[%d]: the header %s has another use: choose one like X-User", i,
				h.Header)
		}
		path, err := parseClaimPath(h.Claim)
		if err != nil {
			return nil, fmt.Errorf("claimHeaders[%d]: %w", i, err)
		}
		paths, reservedHeaders = append(paths, path), append(reservedHeaders, name)
	}
	return paths, nil
}

func describeClaimHeaders(g *AccessPolicyCompiler, field string, in []v1alpha1.ClaimHeader) {
	var each []string
	for _, h := range in {
		each = append(each, h.Header+" from "+h.Claim)
	}
	if len(each) > 0 {
		g.describeSetting(field, strings.Join(each, ", "))
	}
}

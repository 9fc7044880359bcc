package feature

import (
	"fmt"
	"math"
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/record"
)

// removeRoundedClaimHeaders adds filters that remove a request header copied from a JWT claim, if the claim is or
// contains a number of magnitude 2^53 or more. Envoy parses numbers as doubles and rounds such a number, so a rounded
// user ID in the header could identify another user.
func removeRoundedClaimHeaders(g *AccessPolicyCompiler, headers []*jwtv3.JwtClaimToHeader) {
	const exact = 1 << 53
	between := func(start, end float64) *matcherv3.ValueMatcher {
		return &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_DoubleMatch{
			DoubleMatch: &matcherv3.DoubleMatcher{MatchPattern: &matcherv3.DoubleMatcher_Range{
				Range: &typev3.DoubleRange{Start: start, End: end}}}}}
	}
	rounded := valueOrListElement(between(exact, math.MaxFloat64), between(-math.MaxFloat64, 1-exact))
	var all []*mutationv3.HeaderMutation
	for _, h := range headers {
		var path []string
		for _, segment := range h.ClaimPath {
			path = append(path, segment.Key)
		}
		f := newFlag(record.Hash(fmt.Appendf(nil, "%s %q", g.namespacedPolicyName(), path)))
		g.addFilters(f.setterFilter(map[string]condition{"rounded": g.claimMatches(path, rounded)}))
		all = append(all, removeHeaderIfFlagSet(f, h.HeaderName)...)
	}
	if len(all) > 0 {
		g.addFilters(requestMutationFilter(slices.Insert(all, 0, removeHeader(scratchHeader))...))
	}
}

// textClaims are the claims that RFC 7519, RFC 9068 and OpenID Connect define as one string.
var textClaims = []string{"iss", "sub", "jti", "azp", "client_id", "sid", "acr", "email", "name",
	"preferred_username", "given_name", "family_name", "nickname", "phone_number", "locale"}

// claimsIn returns the claims that a policy copies to a header. For a list claim, the header holds base64-encoded JSON.
func claimsIn(spec *v1alpha1.AccessPolicySpec, header string) (out []string) {
	a := valueOrZero(spec.Authentication)
	for _, h := range slices.Concat(valueOrZero(a.JWT).ClaimHeaders, valueOrZero(a.OIDC).ClaimHeaders) {
		if strings.EqualFold(h.Header, header) && !slices.Contains(out, h.Claim) {
			out = append(out, h.Claim)
		}
	}
	return out
}

// claimsInMatchedHeaders returns the claims that orInListedClaim may read.
func claimsInMatchedHeaders(spec *v1alpha1.AccessPolicySpec) (out []string) {
	add := func(m *v1alpha1.RequestMatch) {
		for _, h := range valueOrZero(m).Headers {
			out = append(out, claimsIn(spec, h.Name)...)
		}
	}
	for _, rule := range denyingRules(spec) {
		add(rule.Match)
	}
	for _, limit := range spec.RateLimits {
		add(limit.Match)
	}
	return out
}

// orInListedClaim extends the condition of a match that denies or limits. If the policy copies a claim to the match's
// header, the result also holds if an element of that claim matches.
func (g *AccessPolicyCompiler) orInListedClaim(ofHeader condition, h v1alpha1.HeaderMatch) condition {
	claims := claimsIn(g.Spec, h.Name)
	if len(claims) == 0 || len(h.AnyOf)+len(h.Contains) == 0 {
		return ofHeader
	}
	var each []*matcherv3.ValueMatcher
	add := func(m *matcherv3.StringMatcher) {
		m.IgnoreCase = true
		each = append(each, &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: m}})
	}
	for _, text := range h.AnyOf {
		add(exactMatcher(text))
	}
	for _, text := range h.Contains {
		add(&matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Contains{Contains: text}})
	}
	inClaim := []condition{ofHeader}
	for _, claim := range claims {
		path, err := parseClaimPath(claim)
		if err != nil { // The policy is invalid for that reason.
			continue
		}
		inClaim = append(inClaim, g.claimMatches(path, valueOrListElement(each...)))
		if len(h.AnyOf) > 0 { // This adds numbers and booleans.
			inClaim = append(inClaim, g.claimMatches(path, equalsOrContains(h.AnyOf)))
		}
	}
	return anyOf(inClaim...)
}

// scratchHeader is a temporary header that exists only within one header mutation filter.
const scratchHeader = "x-fleetgate-scratch"

// removeHeaderIfFlagSet returns the mutations that remove a request header if flag f is set. Envoy has no conditional
// removal, but it does not write empty values. So the mutations always remove the header, and then write it back from
// scratchHeader. scratchHeader is empty if the flag is set, and otherwise holds the header's original value.
func removeHeaderIfFlagSet(f requestFlag, header string) []*mutationv3.HeaderMutation {
	write := func(name, value string) *mutationv3.HeaderMutation {
		return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Append{Append: &corev3.HeaderValueOption{
			AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
			Header:       &corev3.HeaderValue{Key: name, Value: value}}}}
	}
	empty := &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Append{Append: &corev3.HeaderValueOption{
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS, KeepEmptyValue: true,
		Header: &corev3.HeaderValue{Key: scratchHeader}}}}
	return []*mutationv3.HeaderMutation{
		write(scratchHeader, f.formatString()), empty, write(scratchHeader, "%REQ("+scratchHeader+"?"+header+")%"),
		removeHeader(header), write(header, "%REQ("+scratchHeader+")%"), removeHeader(scratchHeader),
	}
}

func removeHeader(header string) *mutationv3.HeaderMutation {
	return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Remove{Remove: header}}
}

func requestMutationFilter(each ...*mutationv3.HeaderMutation) *headermutationv3.HeaderMutation {
	return &headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{RequestMutations: each}}
}

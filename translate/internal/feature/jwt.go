package feature

import (
	"maps"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/login"
)

// addJWT answers 401 to requests without a valid token, and leaves the claims of the others in dynamic metadata.
func addJWT(g *Guard) (err error) {
	in := valueOf(g.Spec.Authentication).JWT
	if in == nil {
		return nil
	}
	shared := &jwtv3.JwtProvider{RequireExpiration: !in.AllowNoExpiry,
		Forward: forwardsToken(in), PayloadInMetadata: g.payloadKey(),
		JwtCacheConfig: &jwtv3.JwtCacheConfig{}}
	isScope := func(name string) bool { return slices.Contains(login.ScopeClaims, name) }
	if slices.ContainsFunc(comparedClaims(g.Spec), isScope) {
		shared.NormalizePayloadInMetadata = &jwtv3.JwtProvider_NormalizePayload{SpaceDelimitedClaims: login.ScopeClaims}
	}
	g.describe("authentication.jwt.issuer", in.Issuer)
	if len(in.Audiences) > 0 {
		g.describe("authentication.jwt.audiences", strings.Join(in.Audiences, ", "))
	}
	setTokenSources(shared, tokenSources(in))
	if g.Allows(format.AccessRules) {
		shared.FromHeaders = inUsualCases(shared.FromHeaders)
	}
	if shared.ClaimToHeaders, err = claimsToHeaders(in.ClaimHeaders, shared.FromHeaders); err != nil {
		return err
	}
	describeClaimHeaders(g, "authentication.jwt.claimHeaders", in.ClaimHeaders)
	providers, err := providersOf(g, in, shared)
	if err != nil {
		return err
	}
	requireSingleToken(g, shared)
	if slices.ContainsFunc(issuersOf(in), func(i v1alpha1.Issuer) bool { return i.Keys.ConfigMapRef == nil }) {
		g.await(requireToken(g, providers)...)
	} else {
		g.run(requireToken(g, providers)...) // with local keys, the filter never pauses a request that passes
	}
	return nil
}

// correctJWT follows the stage of addJWT, and makes up for what Envoy's filter does inexactly.
func correctJWT(g *Guard) error {
	in := valueOf(g.Spec.Authentication).JWT
	if in == nil || !g.Allows(format.AccessRules) {
		return nil
	}
	var all []condition
	for _, i := range issuersOf(in) {
		if len(i.Audiences) > 0 { // Envoy ignores a scheme and a final slash when it compares them
			all = append(all, oneOf(g.claimMatches([]string{"aud"}, isOrContains(i.Audiences)),
				not(g.claimMatches([]string{"iss"}, isOrContains([]string{i.Issuer})))))
		}
	}
	if len(all) > 0 {
		g.demand("audiences", g.ways.only(allOf(all...), byJWT))
	}
	headers, _ := claimsToHeaders(in.ClaimHeaders, nil) // addJWT reports the error
	dropRoundedClaims(g, headers)
	return nil
}

// requireToken returns the filters that require a token of one of some providers from the requests of the way jwt.
func requireToken(g *Guard, providers map[string]*jwtv3.JwtProvider) []proto.Message {
	var each []*jwtv3.JwtRequirement
	for _, name := range slices.Sorted(maps.Keys(providers)) {
		each = append(each, &jwtv3.JwtRequirement{RequiresType: &jwtv3.JwtRequirement_ProviderName{ProviderName: name}})
	}
	if g.Reports {
		each = append(each, &jwtv3.JwtRequirement{
			RequiresType: &jwtv3.JwtRequirement_AllowMissingOrFailed{AllowMissingOrFailed: &emptypb.Empty{}}})
	}
	required, filter := each[0], &jwtv3.JwtAuthentication{Providers: providers}
	if len(each) > 1 {
		required = &jwtv3.JwtRequirement{RequiresType: &jwtv3.JwtRequirement_RequiresAny{
			RequiresAny: &jwtv3.JwtRequirementOrList{Requirements: each}}}
	}
	if g.ways.choices == nil {
		// A request that matches no rule passes. The empty prefix also matches the path "*".
		all := &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{}}
		filter.Rules = []*jwtv3.RequirementRule{{Match: all,
			RequirementType: &jwtv3.RequirementRule_Requires{Requires: required}}}
		return []proto.Message{filter}
	}
	// Envoy's own allow_missing would not do for optional tokens: it judges only the last of several.
	filter.FilterStateRules = &jwtv3.FilterStateRule{Name: string(g.ways.flag),
		Requires: map[string]*jwtv3.JwtRequirement{}}
	for _, value := range g.ways.values(byJWT) {
		filter.FilterStateRules.Requires[value] = required
	}
	return []proto.Message{g.ways.flag.toFilterState(), filter}
}

// tokenSources always names a source, because Envoy's default includes a query parameter.
func tokenSources(in *v1alpha1.JWT) []v1alpha1.TokenSource {
	if len(in.From) == 0 {
		return []v1alpha1.TokenSource{{Header: "authorization", Prefix: "Bearer "}}
	}
	return in.From
}

func setTokenSources(p *jwtv3.JwtProvider, from []v1alpha1.TokenSource) {
	for _, s := range from {
		switch {
		case s.Header != "":
			p.FromHeaders = append(p.FromHeaders, &jwtv3.JwtHeader{Name: s.Header, ValuePrefix: s.Prefix})
		case s.Cookie != "":
			p.FromCookies = append(p.FromCookies, s.Cookie)
		default:
			p.FromParams = append(p.FromParams, s.Query)
		}
	}
}

// inUsualCases adds the spellings that clients use for a scheme in the header Authorization. A scheme has no case (RFC
// 9110, 11.1), but Envoy compares prefixes exactly.
func inUsualCases(sources []*jwtv3.JwtHeader) (out []*jwtv3.JwtHeader) {
	for _, s := range sources {
		prefixes := []string{s.ValuePrefix}
		if strings.EqualFold(s.Name, "authorization") && s.ValuePrefix != "" {
			lower, upper := strings.ToLower(s.ValuePrefix), strings.ToUpper(s.ValuePrefix)
			prefixes = append(prefixes, lower, upper, upper[:1]+lower[1:])
		}
		for _, prefix := range slices.Compact(slices.Sorted(slices.Values(prefixes))) {
			out = append(out, &jwtv3.JwtHeader{Name: s.Name, ValuePrefix: prefix})
		}
	}
	return out
}

func claimsToHeaders(in []v1alpha1.ClaimHeader, sources []*jwtv3.JwtHeader) (out []*jwtv3.JwtClaimToHeader, _ error) {
	var taken []string
	for _, s := range sources {
		taken = append(taken, strings.ToLower(s.Name))
	}
	paths, err := checkClaimHeaders(in, taken)
	for i, path := range paths {
		h := &jwtv3.JwtClaimToHeader{HeaderName: strings.ToLower(in[i].Header)}
		for _, key := range path {
			h.ClaimPath = append(h.ClaimPath, &jwtv3.JwtClaimToHeader_PathSegment{Key: key})
		}
		out = append(out, h)
	}
	return out, err
}

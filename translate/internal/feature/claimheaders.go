package feature

import (
	"fmt"
	"math"
	"slices"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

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

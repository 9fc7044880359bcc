package envoy

import (
	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	inputsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"
	metadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/input_matchers/metadata/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
)

// An error page replaces a response, and can copy only one line of each header from the response. This file recognizes
// the responses that must not be replaced, because authentication needs several lines of Set-Cookie or
// WWW-Authenticate.

type (
	predicate     = xdsmatcherv3.Matcher_MatcherList_Predicate
	predicateList = xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList
)

const (
	// agentCookiePattern matches a response's Set-Cookie lines, which Envoy joins with commas, if at least one of them
	// sets a cookie of the agent.
	agentCookiePattern = `(?:.*,)?(?:__Host-)?fleetgate-[0-9a-f]{12}-.*`
	// multiChallengePattern matches the joined lines of WWW-Authenticate if they hold several challenges: a comma is
	// then followed by a scheme, and not by a parameter.
	multiChallengePattern = `.*,[A-Za-z][-\w]*(?:[ ,].*)?`
)

// SpareLogins wraps the matcher of error pages so that it skips two kinds of responses. The first kind sets
// authentication cookies; cookies that a backend sets do not count. The second kind has several WWW-Authenticate lines,
// which an error page would join into one, of which browsers read only the first challenge.
func SpareLogins(pages *xdsmatcherv3.Matcher) *xdsmatcherv3.Matcher {
	is := func(input proto.Message, value string) *predicate {
		return inputMatches(input, exactIgnoreCaseMatchers([]string{value}))
	}
	refusalWithCookie := &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_AndMatcher{
		AndMatcher: &predicateList{Predicate: []*predicate{is(&matcherv3.HttpResponseLocalReplyMatchInput{}, "true"),
			is(&matcherv3.HttpResponseStatusCodeClassMatchInput{}, "4xx"), responseHeaderMatches("set-cookie", ".+")}}}}
	spared := &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_OrMatcher{
		OrMatcher: &predicateList{Predicate: []*predicate{responseHeaderMatches("set-cookie", agentCookiePattern),
			authServerSetsCookie(),
			refusalWithCookie, responseHeaderMatches("www-authenticate", multiChallengePattern)}}}}
	others := &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_NotMatcher{NotMatcher: spared}}
	return &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherList_{
		MatcherList: &xdsmatcherv3.Matcher_MatcherList{Matchers: []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher{{
			Predicate: others,
			OnMatch:   &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Matcher{Matcher: pages}},
		}}}}}
}

func responseHeaderMatches(name, expr string) *predicate {
	return inputMatches(&matcherv3.HttpResponseHeaderMatchInput{HeaderName: name},
		[]*xdsmatcherv3.StringMatcher{fullRegexMatcher(expr)})
}

// authServerSetsCookie returns a predicate that is true if a forward-auth server has sent a cookie: see
// ForwardAuth.NotesCookies.
func authServerSetsCookie() *predicate {
	input := &inputsv3.DynamicMetadataInput{Filter: "envoy.filters.http.ext_authz",
		Path: []*inputsv3.DynamicMetadataInput_PathSegment{{
			Segment: &inputsv3.DynamicMetadataInput_PathSegment_Key{Key: "set-cookie"}}}}
	present := &metadatav3.Metadata{
		Value: &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_PresentMatch{PresentMatch: true}}}
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{
		SinglePredicate: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
			Input: &xdscorev3.TypedExtensionConfig{Name: "input", TypedConfig: mustAny(input)},
			Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_CustomMatch{
				CustomMatch: &xdscorev3.TypedExtensionConfig{Name: "present", TypedConfig: mustAny(present)}}}}}
}

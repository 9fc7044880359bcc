package envoy

import (
	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	inputsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"
	metadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/input_matchers/metadata/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
)

// An error page is a new response, which can take over only one line of a header. This file recognizes the responses
// whose login depends on more.

type (
	predicate  = xdsmatcherv3.Matcher_MatcherList_Predicate
	predicates = xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList
)

const (
	// ownCookie matches the lines of Set-Cookie, which Envoy joins by commas, if the agent has written one.
	ownCookie = `(?:.*,)?(?:__Host-)?fleetgate-[0-9a-f]{12}-.*`
	// secondChallenge matches the joined lines of WWW-Authenticate: a scheme follows a comma, and not a parameter.
	secondChallenge = `.*,[A-Za-z][-\w]*(?:[ ,].*)?`
)

// SpareLogins returns a matcher of responses that skips those with the cookies of a login, or with several lines of
// challenges, of which browsers would read only the first. The cookies of a backend do not count.
func SpareLogins(pages *xdsmatcherv3.Matcher) *xdsmatcherv3.Matcher {
	is := func(input proto.Message, value string) *predicate {
		return inputMatches(input, exactValues([]string{value}))
	}
	refusalWithCookie := &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_AndMatcher{
		AndMatcher: &predicates{Predicate: []*predicate{is(&matcherv3.HttpResponseLocalReplyMatchInput{}, "true"),
			is(&matcherv3.HttpResponseStatusCodeClassMatchInput{}, "4xx"), responseHeaderLike("set-cookie", ".+")}}}}
	spared := &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_OrMatcher{
		OrMatcher: &predicates{Predicate: []*predicate{responseHeaderLike("set-cookie", ownCookie), serverSetsCookie(),
			refusalWithCookie, responseHeaderLike("www-authenticate", secondChallenge)}}}}
	others := &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_NotMatcher{NotMatcher: spared}}
	return &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherList_{
		MatcherList: &xdsmatcherv3.Matcher_MatcherList{Matchers: []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher{{
			Predicate: others,
			OnMatch:   &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Matcher{Matcher: pages}},
		}}}}}
}

func responseHeaderLike(name, expr string) *predicate {
	return inputMatches(&matcherv3.HttpResponseHeaderMatchInput{HeaderName: name},
		[]*xdsmatcherv3.StringMatcher{wholeValue(expr)})
}

// serverSetsCookie holds if a server of forward authentication has sent a cookie: see ForwardAuth.NotesCookies.
func serverSetsCookie() *predicate {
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

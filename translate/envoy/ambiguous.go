package envoy

import (
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	matchingv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/matching/v3"
	httprbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/internal/oneform"
)

// ambiguousFilter is the name of the HTTP filter that answers 403 to a request that servers could interpret in two
// ways.
const ambiguousFilter = "fleetgate.filters.http.ambiguous"

// ambiguousFilterConfig returns the configuration of ambiguousFilter. The filter denies everything, and unambiguous
// requests skip it. That costs a request half as much as conditions inside the filter would.
func ambiguousFilterConfig() *anypb.Any {
	method := func(name string) *predicate {
		return requestHeaderMatches(":method",
			&xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Exact{Exact: name}})
	}
	offers := func(protocols ...string) *predicate {
		return requestHeaderMatches("upgrade", exactMatchers(protocols)...)
	}
	plain := andPredicate(
		requestHeaderMatches(":authority", fullRegexMatcher(oneform.Host)),
		orPredicate(method("GET"), andPredicate(
			requestHeaderMatches(":method", fullRegexMatcher(oneform.Method)),
			notPredicate(offers(websocket)),
			orPredicate(method("POST"), notPredicate(offers(Upgrades...))))))
	pass, _ := execute(nil) // This cannot fail without filters.
	return mustAny(&matchingv3.ExtensionWithMatcher{
		ExtensionConfig: &corev3.TypedExtensionConfig{Name: "refuse",
			TypedConfig: mustAny(&httprbacv3.RBAC{Rules: &rbacv3.RBAC{}})},
		XdsMatcher: &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherList_{
			MatcherList: &xdsmatcherv3.Matcher_MatcherList{
				Matchers: []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher{{Predicate: plain, OnMatch: pass}}}}},
	})
}

// sanitizeConnection reduces the Connection header to the token Upgrade. Envoy removes that header from all requests
// except upgrades. A proxy behind Envoy would remove any other header that Connection names, such as a header that
// authentication has set.
var sanitizeConnection = appendChange(&corev3.HeaderValueOption{
	Header:       &corev3.HeaderValue{Key: "connection", Value: "Upgrade"},
	AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS})

func fullRegexMatcher(expr string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_SafeRegex{
		SafeRegex: &xdsmatcherv3.RegexMatcher{Regex: expr,
			EngineType: &xdsmatcherv3.RegexMatcher_GoogleRe2{GoogleRe2: &xdsmatcherv3.RegexMatcher_GoogleRE2{}}}}}
}

func andPredicate(each ...*predicate) *predicate {
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_AndMatcher{
		AndMatcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList{Predicate: each}}}
}

func notPredicate(p *predicate) *predicate {
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_NotMatcher{NotMatcher: p}}
}

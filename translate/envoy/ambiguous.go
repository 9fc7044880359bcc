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

// ambiguousRequestFilterName is the name of the HTTP filter that responds with 403 to a request that servers could
// interpret in two ways.
const ambiguousRequestFilterName = "fleetgate.filters.http.ambiguous"

// ambiguousFilterConfig returns the configuration of ambiguousRequestFilterName: an RBAC filter that denies everything,
// wrapped in a matcher that skips it for unambiguous requests. Per request, that costs half as much as testing the same
// conditions inside the RBAC filter.
func ambiguousFilterConfig() *anypb.Any {
	method := func(name string) *predicate {
		return requestHeaderMatches(":method",
			&xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Exact{Exact: name}})
	}
	offers := func(protocols ...string) *predicate {
		return requestHeaderMatches("upgrade", exactIgnoreCaseMatchers(protocols)...)
	}
	plain := andPredicate(
		requestHeaderMatches(":authority", fullRegexMatcher(oneform.HostExpr)),
		orPredicate(method("GET"), andPredicate(
			requestHeaderMatches(":method", fullRegexMatcher(oneform.MethodExpr)),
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

// sanitizeConnectionMutation overwrites the Connection header with the single token Upgrade. Only upgrade requests
// still have that header, because Envoy removes it from all others. Without this, a client could list a header in
// Connection, such as one that authentication sets, and a proxy behind Envoy would remove the listed header.
var sanitizeConnectionMutation = appendChange(&corev3.HeaderValueOption{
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

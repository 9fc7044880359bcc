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

// ambiguousFilter is the name of the HTTP filter that answers 403 to a request with two readings.
const ambiguousFilter = "fleetgate.filters.http.ambiguous"

// refuseAmbiguous returns the configuration of ambiguousFilter: a filter that refuses everything, and that requests
// with one reading skip. That costs a request half as much as conditions inside the filter.
func refuseAmbiguous() *anypb.Any {
	method := func(name string) *predicate {
		return requestHeaderMatches(":method",
			&xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Exact{Exact: name}})
	}
	offers := func(protocols ...string) *predicate {
		return requestHeaderMatches("upgrade", exactValues(protocols)...)
	}
	plain := allHold(
		requestHeaderMatches(":authority", wholeValue(oneform.Host)),
		oneHolds(method("GET"), allHold(
			requestHeaderMatches(":method", wholeValue(oneform.Method)),
			fails(offers(websocket)),
			oneHolds(method("POST"), fails(offers(Upgrades...))))))
	pass, _ := execute(nil) // It has no input.
	return mustAny(&matchingv3.ExtensionWithMatcher{
		ExtensionConfig: &corev3.TypedExtensionConfig{Name: "refuse",
			TypedConfig: mustAny(&httprbacv3.RBAC{Rules: &rbacv3.RBAC{}})},
		XdsMatcher: &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherList_{
			MatcherList: &xdsmatcherv3.Matcher_MatcherList{
				Matchers: []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher{{Predicate: plain, OnMatch: pass}}}}},
	})
}

// plainConnection leaves only the token Upgrade in Connection. Envoy removes that header from all requests but
// upgrades. A proxy behind Envoy would remove the other headers that it names, such as those that a login has set.
var plainConnection = appendChange(&corev3.HeaderValueOption{
	Header:       &corev3.HeaderValue{Key: "connection", Value: "Upgrade"},
	AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS})

func wholeValue(expr string) *xdsmatcherv3.StringMatcher {
	return &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_SafeRegex{
		SafeRegex: &xdsmatcherv3.RegexMatcher{Regex: expr,
			EngineType: &xdsmatcherv3.RegexMatcher_GoogleRe2{GoogleRe2: &xdsmatcherv3.RegexMatcher_GoogleRE2{}}}}}
}

func allHold(each ...*predicate) *predicate {
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_AndMatcher{
		AndMatcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList{Predicate: each}}}
}

func fails(p *predicate) *predicate {
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_NotMatcher{NotMatcher: p}}
}

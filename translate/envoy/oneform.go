package envoy

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/lua"
	"github.com/fleetgate/fleetgate/translate/internal/oneform"
	"github.com/fleetgate/fleetgate/translate/internal/refusal"
)

// A proxy in front of Envoy sends the requests of all tenants over the same connections. If the proxy and Envoy
// disagree about where a response ends, the proxy sends the remaining bytes to the next client. Envoy validates the
// framing of a backend's response, but not the status and body that filters produce, which a tenant's servers can
// change.

//go:embed oneform.lua
var oneFormSource string

// plainStatusExpr matches the statuses of the responses that can have a body.
const plainStatusExpr = `[23](?:0[0-35-9]|[1-9]\d)|[45]\d\d`

// oneFormConfig returns the configuration of the filter that requests pass first, and responses last. It runs
// oneform.lua only for unusual requests and responses. For an ordinary request, Envoy decides once the response has
// begun.
func oneFormConfig() *anypb.Any {
	var reasons []string
	for _, part := range slices.Sorted(maps.Keys(oneform.Reasons)) {
		reasons = append(reasons, fmt.Sprintf("%s=%q", part, oneform.Reasons[part]+"\n"))
	}
	script := strings.NewReplacer("$REASONS", strings.Join(reasons, ","), "$MARKER", refusal.MarkerNamespace,
		" = ", "=", " == ", "==", " ~= ", "~=") // Each filter chain has a copy.
	run, _ := execute([]proto.Message{lua.Filter(script.Replace(oneFormSource))}) // This cannot fail for a constant.
	ordinary := andPredicate(
		requestHeaderMatches(":authority", fullRegexMatcher(oneform.HostExpr)),
		requestHeaderMatches(":method", exactMatchers("GET", "POST", "PUT", "DELETE", "PATCH", "OPTIONS")...),
		notPredicate(requestHeaderMatches("upgrade", &xdsmatcherv3.StringMatcher{MatchPattern: anyText})),
		notPredicate(requestHeaderMatches(":path", &xdsmatcherv3.StringMatcher{
			MatchPattern: &xdsmatcherv3.StringMatcher_Contains{Contains: oneform.ParentSegment}})),
		inputMatches(&matcherv3.HttpResponseStatusCodeMatchInput{},
			append(exactMatchers("200"), fullRegexMatcher(plainStatusExpr))))
	return mustAny(&compositev3.Composite{Matcher: firstOf(nil,
		&fieldMatcher{Predicate: notPredicate(ordinary), OnMatch: run})})
}

// localReplies does for Envoy's local replies what oneform.lua does for other responses. A local reply skips all
// filters if it replaces a response that has already entered them, and a processor can choose its status and body.
//
// It also sets the body of one RBAC filter's refusal, because that filter has no setting for it.
func localReplies() *hcmv3.LocalReplyConfig {
	text := func(body string) *corev3.DataSource {
		return &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: body}}
	}
	severalTokens := &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_AndFilter{
		AndFilter: &accesslogv3.AndFilter{Filters: []*accesslogv3.AccessLogFilter{
			statusLogFilter(accesslogv3.ComparisonFilter_EQ, 403), celLogFilter(refusal.OfSeveralTokens)}}}}
	return &hcmv3.LocalReplyConfig{Mappers: []*hcmv3.ResponseMapper{
		{Filter: statusLogFilter(accesslogv3.ComparisonFilter_LE, 199), Body: text(""), StatusCode: wrapperspb.UInt32(502)},
		{Filter: statusLogFilter(accesslogv3.ComparisonFilter_EQ, 204), Body: text("")},
		{Filter: statusLogFilter(accesslogv3.ComparisonFilter_EQ, 304), Body: text("")},
		{Filter: severalTokens, Body: text(refusal.SeveralCredentials)},
	}}
}

func exactMatchers(values ...string) (out []*xdsmatcherv3.StringMatcher) {
	for _, v := range values {
		out = append(out, &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Exact{Exact: v}})
	}
	return out
}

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

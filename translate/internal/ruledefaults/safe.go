// SPDX-License-Identifier: Apache-2.0

package ruledefaults

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matchingv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/matching/v3"
	actionv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/matcher/action/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
	"github.com/fleetgate/fleetgate/translate/record"
)

// safeMethods have no effect (RFC 9110, section 9.2.1).
var safeMethods = []string{"GET", "HEAD", "OPTIONS"}

// RetrySafeMethods returns the configuration of httpfilter.SafeMethods. It extends every retry policy to the requests
// that were sent and got no response, if their method is safe. Backends close connections that are idle or have served
// enough requests, and Envoy may notice that too late.
//
// A retry policy cannot have conditions for only some methods, but a request header can add a condition. The last
// filter before the router sets it, and the router removes it, so no other filter and no backend sees it.
func RetrySafeMethods() (*anypb.Any, error) {
	var errs []error
	pack := func(config proto.Message) *anypb.Any {
		packed, err := envoy.Any(config)
		errs = append(errs, err)
		return packed
	}
	safe := &xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList{}
	for _, method := range safeMethods {
		safe.Predicate = append(safe.Predicate, &predicate{
			MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{
				SinglePredicate: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
					Input: &xdscorev3.TypedExtensionConfig{Name: "method",
						TypedConfig: pack(&matcherv3.HttpRequestHeaderMatchInput{HeaderName: ":method"})},
					Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_ValueMatch{
						ValueMatch: &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Exact{Exact: method}}}}}})
	}
	skipOthers := &xdsmatcherv3.Matcher_MatcherList_FieldMatcher{
		Predicate: &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_NotMatcher{
			NotMatcher: &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_OrMatcher{OrMatcher: safe}}}},
		OnMatch: &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{
			Action: &xdscorev3.TypedExtensionConfig{Name: "skip", TypedConfig: pack(&actionv3.SkipFilter{})}}}}
	set := &headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{
		RequestMutations: []*mutationv3.HeaderMutation{
			{Action: &mutationv3.HeaderMutation_Append{Append: envoy.SetHeader("x-envoy-retry-on", "reset")}}}}}
	filter := pack(&matchingv3.ExtensionWithMatcher{
		ExtensionConfig: &corev3.TypedExtensionConfig{Name: "retry-on", TypedConfig: pack(set)},
		XdsMatcher: &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherList_{
			MatcherList: &xdsmatcherv3.Matcher_MatcherList{
				Matchers: []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher{skipOthers}}}}})
	return filter, errors.Join(errs...)
}

// WithoutSafeRetries is a part of a marshalled RouteConfiguration that undoes RetrySafeMethods. It is for the format
// levels without these retries. Their connection managers already have the filter, so that finishing an upgrade drains
// nothing.
var WithoutSafeRetries = func() []byte {
	off, _ := envoy.Any(&routev3.FilterConfig{Disabled: true}) // Neither call can fail for a constant.
	b, _ := proto.Marshal(&routev3.RouteConfiguration{
		TypedPerFilterConfig: httpfilter.Configs{httpfilter.SafeMethods: off}})
	return b
}()

type predicate = xdsmatcherv3.Matcher_MatcherList_Predicate

// ForSafeMethods marks a Gateway's retry policy as repeating received requests only if their method is safe. Envoy
// never gets the mark, because it would also stop the retries of unsafe requests that no pod has received.
func ForSafeMethods(p *routev3.RetryPolicy) {
	p.RetriableRequestHeaders = []*routev3.HeaderMatcher{{Name: ":method"}}
}

// spareUnsafeMethods removes from a route's retry policy every condition that repeats a received request. Safe methods
// get the status codes back through a header, which the router reads and removes. They get resets and timeouts back
// through RetrySafeMethods.
func spareUnsafeMethods(r *routev3.Route) {
	p := r.GetRoute().RetryPolicy
	p.RetryOn = strings.Join(slices.DeleteFunc(strings.Split(p.RetryOn, ","),
		func(on string) bool { return on == "reset" || on == "unavailable" }), ",")
	codes := strings.ReplaceAll(strings.Trim(fmt.Sprint(p.RetriableStatusCodes), "[]"), " ", ",")
	p.RetriableRequestHeaders, p.RetriableStatusCodes = nil, nil
	r.RequestHeadersToAdd = append(r.RequestHeadersToAdd, &corev3.HeaderValueOption{
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
		Header: &corev3.HeaderValue{Key: "x-envoy-retriable-status-codes", Value: fmt.Sprintf(
			"%%CEL(request.method in ['%s'] ? '%s' : '')%%", strings.Join(safeMethods, "', '"), codes)}})
}

// MayRepeatEffects reports whether the defaults have a retry for every method.
func (d Defaults) MayRepeatEffects() bool {
	return !d.safeOnly && d.retry.GetNumRetries().GetValue() > 0
}

// RepeatsEffects reports whether the defaults can repeat a request that a backend has received, and that may have had
// an effect. The route belongs to the rule, and has not got the defaults yet. gRPC repeats the status UNAVAILABLE.
func (d Defaults) RepeatsEffects(r *routev3.Route, rule *record.Rule, grpc bool) bool {
	onlySafe := slices.ContainsFunc(r.GetMatch().GetHeaders(), func(h *routev3.HeaderMatcher) bool {
		return h.Name == ":method" && slices.Contains(safeMethods, h.GetStringMatch().GetExact())
	})
	return d.MayRepeatEffects() && r.GetRoute() != nil && !hasOwnRetry(r.GetRoute()) && !onlySafe &&
		(grpc || d.retry.RetriableStatusCodes != nil ||
			rule.Timeouts == nil && d.timeouts != nil && d.timeouts.BackendRequest > 0)
}

// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/refusal"
)

// A logCondition returns an access log filter for the requests that meet the condition, or for all other requests if
// want is false. Envoy has no filter that negates another.
type logCondition func(want bool) *accesslogv3.AccessLogFilter

func (c logCondition) not() logCondition {
	return func(want bool) *accesslogv3.AccessLogFilter { return c(!want) }
}

// and returns the conjunction of c and d. Envoy evaluates d only if c holds, so c should be the cheaper or rarer one.
func (c logCondition) and(d logCondition) logCondition {
	return func(want bool) *accesslogv3.AccessLogFilter {
		both := []*accesslogv3.AccessLogFilter{c(want), d(want)}
		if want {
			return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_AndFilter{
				AndFilter: &accesslogv3.AndFilter{Filters: both}}}
		}
		return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_OrFilter{
			OrFilter: &accesslogv3.OrFilter{Filters: both}}}
	}
}

func (c logCondition) or(d logCondition) logCondition { return c.not().and(d.not()).not() }

func headerContains(name, text string) logCondition {
	return func(want bool) *accesslogv3.AccessLogFilter {
		m := header(name, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Contains{Contains: text}})
		m.InvertMatch, m.TreatMissingHeaderAsEmpty = !want, true
		return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_HeaderFilter{
			HeaderFilter: &accesslogv3.HeaderFilter{Header: m}}}
	}
}

func statusLogFilter(op accesslogv3.ComparisonFilter_Op, code uint32) *accesslogv3.AccessLogFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_StatusCodeFilter{
		StatusCodeFilter: &accesslogv3.StatusCodeFilter{Comparison: &accesslogv3.ComparisonFilter{Op: op,
			Value: &corev3.RuntimeUInt32{DefaultValue: code}}}}}
}

// statusFrom matches HTTP statuses of at least code. A request without a response has the status 0.
func statusFrom(code uint32) logCondition {
	return func(want bool) *accesslogv3.AccessLogFilter {
		if want {
			return statusLogFilter(accesslogv3.ComparisonFilter_GE, code)
		}
		return statusLogFilter(accesslogv3.ComparisonFilter_LE, code-1)
	}
}

// grpcStatusIn matches the given gRPC statuses. If a response has none, Envoy infers one from the HTTP status: UNKNOWN
// for 200, and PERMISSION_DENIED for 403.
func grpcStatusIn(statuses ...accesslogv3.GrpcStatusFilter_Status) logCondition {
	return func(want bool) *accesslogv3.AccessLogFilter {
		return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_GrpcStatusFilter{
			GrpcStatusFilter: &accesslogv3.GrpcStatusFilter{Exclude: !want, Statuses: statuses}}}
	}
}

// hasMarker holds if a namespace of the dynamic metadata has refusal.MarkerKey.
func hasMarker(namespace string) logCondition {
	return func(want bool) *accesslogv3.AccessLogFilter {
		key := &matcherv3.MetadataMatcher_PathSegment{
			Segment: &matcherv3.MetadataMatcher_PathSegment_Key{Key: refusal.MarkerKey}}
		return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_MetadataFilter{
			MetadataFilter: &accesslogv3.MetadataFilter{MatchIfKeyNotFound: wrapperspb.Bool(!want),
				Matcher: &matcherv3.MetadataMatcher{Filter: namespace, Path: []*matcherv3.MetadataMatcher_PathSegment{key},
					Value: &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_PresentMatch{PresentMatch: want}}}}}}
	}
}

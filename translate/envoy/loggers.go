// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	"maps"
	"strings"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/fleetgate/fleetgate/translate/internal/refusal"
)

// requestLogs returns the access loggers of an HTTP connection manager. Hiding a query and naming a refusal both take a
// CEL expression. Requests that need neither get a separate logger, which avoids that cost.
func requestLogs(l AccessLog) ([]*accesslogv3.AccessLog, error) {
	plain, err := accessLogs(l, accessFormat)
	if len(plain) == 0 || !l.HidesQueries || !l.showsQuery() {
		return plain, err
	}
	full, needsFull, needsPlain := l.withoutQuery(false), hasQueryLogFilter(true), hasQueryLogFilter(false)
	if l.NamesRefusals && l.isDefault() {
		full = full.withRefusals()
		needsFull = &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_OrFilter{
			OrFilter: &accesslogv3.OrFilter{Filters: append(failureLogFilters(true), needsFull)}}}
		needsPlain = &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_AndFilter{
			AndFilter: &accesslogv3.AndFilter{Filters: append(failureLogFilters(false), needsPlain)}}}
	}
	guarded, err := accessLogs(full, "")
	if err != nil {
		return nil, err
	}
	plain[0].Filter, guarded[0].Filter = needsPlain, needsFull
	return append(plain, guarded...), nil
}

// isDefault reports whether the log has the default format or the default fields.
func (l AccessLog) isDefault() bool {
	if l.JSON || l.Collector {
		return len(l.Fields) == 0
	}
	return l.Format == ""
}

// withRefusals returns a copy of the log that names the check that has refused a request. The log's Format and Fields
// must be set. The name comes last in a text line, so that the other fields keep their positions.
func (l AccessLog) withRefusals() AccessLog {
	l.Format = strings.TrimSuffix(l.Format, "\n") + refusal.LogCommand(" refused_by=") + "\n"
	l.Fields = maps.Clone(l.Fields)
	l.Fields["refused_by"] = refusal.LogCommand("")
	return l
}

// failureLogFilters returns filters of which a refused request matches at least one, or their negations if want is
// false. A refused gRPC call has the HTTP status 200. Envoy infers UNKNOWN for a successful response that is not gRPC.
func failureLogFilters(want bool) []*accesslogv3.AccessLogFilter {
	status := &accesslogv3.ComparisonFilter{Op: accesslogv3.ComparisonFilter_GE,
		Value: &corev3.RuntimeUInt32{DefaultValue: 400}}
	if !want {
		status.Op, status.Value.DefaultValue = accesslogv3.ComparisonFilter_LE, 399
	}
	grpc := &accesslogv3.GrpcStatusFilter{Exclude: want, Statuses: []accesslogv3.GrpcStatusFilter_Status{
		accesslogv3.GrpcStatusFilter_OK, accesslogv3.GrpcStatusFilter_UNKNOWN}}
	return []*accesslogv3.AccessLogFilter{
		{FilterSpecifier: &accesslogv3.AccessLogFilter_StatusCodeFilter{
			StatusCodeFilter: &accesslogv3.StatusCodeFilter{Comparison: status}}},
		{FilterSpecifier: &accesslogv3.AccessLogFilter_GrpcStatusFilter{GrpcStatusFilter: grpc}}}
}

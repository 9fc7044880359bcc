// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	"maps"
	"slices"
	"strings"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"

	"github.com/fleetgate/fleetgate/translate/internal/querymark"
	"github.com/fleetgate/fleetgate/translate/internal/refusal"
)

// requestLogs returns the access loggers of an HTTP connection manager. Each request matches exactly one of them.
// Hiding a query and naming a refusal both need a CEL expression, which adds a tenth to the cost of a request. So the
// first logger has no expression, and takes the requests that are known not to need one.
func requestLogs(l AccessLog) ([]*accesslogv3.AccessLog, error) {
	plain, err := accessLogs(l, accessFormat)
	if len(plain) == 0 || !l.HidesQueries || !l.showsQuery() {
		return plain, err
	}
	hasQuery := headerContains(":path", "?")
	// A refused gRPC call has the HTTP status 200.
	grpcError := grpcStatusIn(accesslogv3.GrpcStatusFilter_OK, accesslogv3.GrpcStatusFilter_UNKNOWN).not()
	failed := statusFrom(400).or(grpcError)
	// The connection manager may end a request before any filter has marked it: with an error, with the 307 for %2F, or
	// without a response. To a client of gRPC, all these may look like a success.
	mayLackMark := statusFrom(307).or(statusFrom(100).not()).or(headerContains("content-type", grpcContentTypePrefix))
	full, needsFull := l.withoutQuery(false), hasQuery.and(mayLackMark.or(hasMarker(querymark.Name)))
	if l.NamesRefusals && l.isDefault() {
		// An RBAC filter has no marker, and answers 403.
		mayBeRefused := hasMarker(refusal.MarkerNamespace).or(grpcStatusIn(accesslogv3.GrpcStatusFilter_PERMISSION_DENIED))
		full, needsFull = full.withRefusals(), needsFull.or(failed.and(mayBeRefused))
	}
	guarded, err := accessLogs(full, "")
	if err != nil {
		return nil, err
	}
	plain[0].Filter, guarded[0].Filter = needsFull(false), needsFull(true)
	if !l.NamesRefusals || !l.isDefault() || !l.JSON && !l.Collector {
		return append(plain, guarded...), nil
	}
	// The default fields include refused_by, even if empty, for each request that has a query or fails.
	l.Fields = maps.Clone(accessFields)
	l.Fields[refusedByField] = ""
	unrefused, err := accessLogs(l, "")
	if err != nil {
		return nil, err
	}
	plain[0].Filter, unrefused[0].Filter = hasQuery.or(failed)(false), hasQuery.or(failed).and(needsFull.not())(true)
	return slices.Concat(plain, unrefused, guarded), nil
}

const refusedByField = "refused_by"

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
	l.Fields[refusedByField] = refusal.LogCommand("")
	return l
}

// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"context"
	"fmt"
	"strings"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// verdict is the outcome of a check.
type verdict struct {
	status  typev3.StatusCode
	result  string   // the label in metrics
	reason  string   // for Envoy's access log
	matches []string // the ID, the place and the message of each matched rule
	// exemptions holds the exemptions that would have let a refused request pass.
	exemptions string
	parser     string // the parser that read the body of an allowed request
}

var (
	allowed  = verdict{status: typev3.StatusCode_OK, result: "allowed"}
	refused  = verdict{status: typev3.StatusCode_Forbidden, result: "refused"}
	tooLarge = verdict{status: typev3.StatusCode_PayloadTooLarge, result: "too_large", reason: "maxBody"}
	busy     = verdict{status: typev3.StatusCode_ServiceUnavailable, result: "busy", reason: "busy"}
	failed   = verdict{status: typev3.StatusCode_ServiceUnavailable, result: "failed", reason: "failed"}
)

// Check answers a call of Envoy's ext_authz filter. An overload is an answer and not an error, so that one tenant's
// flood cannot make Envoy eject the server.
func (s *Server) Check(ctx context.Context, call *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	r, err := parseRequest(ctx, call)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	v := busy
	if r.isTooLarge() && !r.IgnoreLarger {
		v = tooLarge
	} else {
		s.queue.run(ctx, r.tenant, r.client.Addr(), proto.Size(call), func() { v = s.judge(r) })
	}
	s.metrics.count(r.tenant, v.result)
	if v.result == refused.result {
		path, _, _ := strings.Cut(r.http.Path, "?")
		s.log.Info("rules refuse a request", "request_id", r.header("x-request-id"), "rules", v.reason,
			"policy", r.Policy, "enforced", !r.ReportOnly, "route", r.route, "client", r.client.Addr().String(),
			"method", r.http.Method, "path", fmt.Sprintf("%.256s", path), "matches", v.matches,
			"exemptions", v.exemptions)
	}
	return v.response(r), nil
}

// judge inspects a request, and fails closed for an error or a panic of the rules.
func (s *Server) judge(r *request) (v verdict) {
	var err error
	began := time.Now()
	defer func() {
		s.metrics.duration.Observe(time.Since(began).Seconds())
		if p := recover(); p != nil || err != nil {
			s.log.Error("a check has failed", "request_id", r.header("x-request-id"), "error", err, "panic", p)
			v = failed
		}
	}()
	v, err = s.rules.inspect(r)
	return v
}

// response returns the answer for Envoy. The client learns only the status.
func (v verdict) response(r *request) *authv3.CheckResponse {
	metadata := func(key, value string) *structpb.Struct {
		return &structpb.Struct{Fields: map[string]*structpb.Value{key: structpb.NewStringValue(value)}}
	}
	if v.result == allowed.result {
		return &authv3.CheckResponse{Status: status.New(codes.OK, "").Proto(),
			DynamicMetadata: metadata(r.PassedKey(), v.result)}
	}
	return &authv3.CheckResponse{Status: status.New(codes.PermissionDenied, "").Proto(),
		DynamicMetadata: metadata(envoy.FirewallReasonKey, v.reason),
		HttpResponse: &authv3.CheckResponse_DeniedResponse{
			DeniedResponse: &authv3.DeniedHttpResponse{Status: &typev3.HttpStatus{Code: v.status}}}}
}

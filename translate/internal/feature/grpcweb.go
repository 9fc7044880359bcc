package feature

import (
	grpcwebv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/grpc_web/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// GRPCWebHeaders lists the response headers that CORS must expose to gRPC-Web clients.
var GRPCWebHeaders = []string{"grpc-status", "grpc-message", "grpc-status-details-bin"}

// compileGRPCWeb compiles the grpcWeb field into a filter that converts gRPC-Web requests to gRPC. Envoy selects the
// route before that filter runs, so the route itself must match gRPC-Web: see envoy.MatchGRPCWeb.
func compileGRPCWeb(spec *v1alpha1.TrafficPolicySpec, _ ObjectResolver) (*Effect, error) {
	switch {
	case spec.GRPCWeb == nil:
		return nil, nil
	case !*spec.GRPCWeb:
		return offEffect(envoy.GRPCWebSlot)
	}
	config, err := envoy.InSlot(&grpcwebv3.GrpcWeb{})
	return &Effect{Value: "on", Filter: envoy.GRPCWebSlot, Config: config}, err
}

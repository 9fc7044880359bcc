package feature

import (
	grpcwebv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/grpc_web/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// GRPCWebHeaders lists the response headers that CORS must expose to gRPC-Web clients.
var GRPCWebHeaders = []string{"grpc-status", "grpc-message", "grpc-status-details-bin"}

// compileGRPCWeb turns gRPC-Web requests into gRPC. Envoy selects the route before this translation: see
// envoy.MatchGRPCWeb.
func compileGRPCWeb(spec *v1alpha1.TrafficPolicySpec, _ Objects) (*Effect, error) {
	switch {
	case spec.GRPCWeb == nil:
		return nil, nil
	case !*spec.GRPCWeb:
		return offEffect(envoy.GRPCWebSlot)
	}
	config, err := envoy.InSlot(&grpcwebv3.GrpcWeb{})
	return &Effect{Value: "on", Filter: envoy.GRPCWebSlot, Config: config}, err
}

package feature

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// compileStreamIdleTimeout compiles the field that ends requests on which no data flows in either direction for too
// long. See envoy.Inherit for how it combines with a route rule's own timeouts.
func compileStreamIdleTimeout(spec *v1alpha1.TrafficPolicySpec, _ ObjectResolver) (*Effect, error) {
	if spec.StreamIdleTimeout == nil {
		return nil, nil
	}
	idle, err := readRuleDuration(spec.StreamIdleTimeout)
	if err != nil {
		return nil, err
	}
	text := string(*spec.StreamIdleTimeout)
	return &Effect{Value: text, Action: &routev3.RouteAction{IdleTimeout: durationpb.New(idle)}}, nil
}

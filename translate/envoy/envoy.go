// Package envoy contains small constructors, one for each Envoy message that Fleetgate creates. Each one hides a quirk
// of Envoy and explains it. The package depends neither on the Gateway API nor on records, and holds no state.
//
// Most results are bytes. A message is validated with its own rules and marshalled deterministically once, when it is
// compiled. Later steps (VirtualHostBytes, VirtualHostsBytes) only concatenate bytes, which is valid for repeated
// protobuf fields. The same input therefore gives the same bytes on every replica, and no route is unmarshalled to put
// it into a virtual host.
//
// # Design rules
//
// No filter calls a cluster that can change. Envoy resets such calls when it replaces the cluster. Checks go through an
// internal listener, or through an aggregate cluster (xds/resource/asker.go, xds/resource/front.go, ratelimit.go).
//
// A picker only picks. It runs after all checks, can change only listed headers, and can name only endpoints of its
// pool. If its call ends early, the request fails, because Envoy has no copy of the body. Across clusters, only
// requests that no model server has received are retried (picker.go, eastwest_pools.go).
//
// A firewall knows only what Envoy's configuration tells it. Each call carries its policy's settings and its route's
// name, whose namespace is the tenant. The rules never run in an Envoy's pod (firewall.go,
// cmd/internal/firewall/queue.go).
package envoy

import (
	"fmt"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
)

// nestedFetchTimeout is how long a listener or cluster waits for the resources that it names (RDS, EDS, SDS). Without a
// limit, one missing resource prevents a starting Envoy from accepting connections on any port.
const nestedFetchTimeout = 10 * time.Second

// Marshal validates a message by its protoc-gen-validate rules, as Envoy will, and returns its deterministic bytes.
func Marshal(m proto.Message) ([]byte, error) {
	if v, ok := m.(interface{ ValidateAll() error }); ok {
		if err := v.ValidateAll(); err != nil {
			return nil, fmt.Errorf("envoy: %s would be rejected: %w", m.ProtoReflect().Descriptor().Name(), err)
		}
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("envoy: marshal %s: %w", m.ProtoReflect().Descriptor().Name(), err)
	}
	return b, nil
}

// Any packs a message into an Any, validated and marshalled deterministically.
func Any(m proto.Message) (*anypb.Any, error) {
	b, err := Marshal(m)
	if err != nil {
		return nil, err
	}
	return &anypb.Any{TypeUrl: "type.googleapis.com/" + string(m.ProtoReflect().Descriptor().FullName()), Value: b}, nil
}

// mustAny and mustMarshal are for constants of this package.
func mustAny(m proto.Message) *anypb.Any {
	packed, err := Any(m)
	if err != nil {
		panic(err)
	}
	return packed
}

func mustMarshal(m proto.Message) []byte {
	b, err := Marshal(m)
	if err != nil {
		panic(err)
	}
	return b
}

// ads returns the config source of all resources that other resources name: the ADS stream.
func ads() *corev3.ConfigSource {
	return &corev3.ConfigSource{
		ConfigSourceSpecifier: &corev3.ConfigSource_Ads{Ads: &corev3.AggregatedConfigSource{}},
		ResourceApiVersion:    corev3.ApiVersion_V3,
		InitialFetchTimeout:   durationpb.New(nestedFetchTimeout),
	}
}

func socket(address string, port uint32) *corev3.Address {
	return &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{
		Address:       address,
		PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: port},
	}}}
}

package envoy

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
)

// PartOfAction marshals the fields that a policy sets. Marshal would reject them, because they name no cluster.
func PartOfAction(policy *routev3.RouteAction) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(policy)
	if err != nil {
		panic(err) // only for invalid UTF-8, which no decoded object has
	}
	return b
}

// Inherit gives an action those fields of a policy that it does not set itself. Both share them afterwards. An
// inherited idle timeout starts to count after the action's own timeouts if it would cut these short.
func Inherit(a, policy *routev3.RouteAction) {
	own := a.ProtoReflect()
	inheritsIdle := a.IdleTimeout == nil
	policy.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if !own.Has(field) {
			own.Set(field, v)
		}
		return true
	})
	longest := max(a.Timeout.AsDuration(), a.RetryPolicy.GetPerTryTimeout().AsDuration())
	if idle := a.IdleTimeout.AsDuration(); inheritsIdle && idle > 0 && idle <= longest {
		a.IdleTimeout = durationpb.New(longest + idle)
	}
}

// grpcTypes is the beginning of all content types of gRPC and gRPC-Web.
const grpcTypes = "application/grpc"

// MatchGRPCWeb makes a match for gRPC take gRPC-Web too, and leaves other matches alone. Envoy chooses the route before
// a filter translates the request.
func MatchGRPCWeb(m *routev3.RouteMatch) {
	if m.GetGrpc() != nil {
		m.Grpc, m.Headers = nil, append(m.Headers, header("content-type",
			&matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: grpcTypes}}))
	}
}

// UsualResponseSize is the size in bytes above which Envoy rejects a RouteConfiguration for the body of a direct
// response, unless it has AllowLargeResponses.
const UsualResponseSize = 4096

// AllowLargeResponses appends to a marshalled RouteConfiguration a limit for direct responses that no record reaches.
func AllowLargeResponses(head []byte) []byte {
	const configMaxResponse, wrappedValue = 11, 1
	return appendBytes(head, configMaxResponse,
		protowire.AppendVarint(protowire.AppendTag(nil, wrappedValue, protowire.VarintType), 1<<20))
}

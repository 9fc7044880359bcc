package envoy

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
)

// PartOfAction marshals a partial RouteAction that holds only the fields that a policy sets. Marshal would reject it as
// invalid, because it names no cluster.
func PartOfAction(policy *routev3.RouteAction) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(policy)
	if err != nil {
		panic(err) // This fails only for invalid UTF-8, which no decoded object contains.
	}
	return b
}

// Inherit copies into a route action each field that the policy sets and the action does not. The copy is shallow. If
// an inherited idle timeout would expire no later than the action's request timeout or per-try timeout, Inherit extends
// the idle timeout by the longer of these two.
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

// grpcContentTypePrefix is the prefix of all content types of gRPC and gRPC-Web.
const grpcContentTypePrefix = "application/grpc"

// MatchGRPCWeb makes a gRPC match accept gRPC-Web too, and leaves other matches unchanged. This is necessary because
// Envoy chooses the route before a filter translates the request.
func MatchGRPCWeb(m *routev3.RouteMatch) {
	if m.GetGrpc() != nil {
		m.Grpc, m.Headers = nil, append(m.Headers, header("content-type",
			&matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: grpcContentTypePrefix}}))
	}
}

// UsualResponseSize is Envoy's default limit, in bytes, for the body of a direct response. Envoy rejects a
// RouteConfiguration with a larger body, unless AllowLargeResponses was applied to it.
const UsualResponseSize = 4096

// AllowLargeResponses raises the size limit for direct responses in a marshalled RouteConfiguration to 1 MiB. No route
// record is large enough to hold a body of that size.
func AllowLargeResponses(head []byte) []byte {
	const configMaxResponse, wrappedValue = 11, 1
	return appendBytes(head, configMaxResponse,
		protowire.AppendVarint(protowire.AppendTag(nil, wrappedValue, protowire.VarintType), 1<<20))
}

package envoy

import (
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

// serverHeader is the name of the Server header. Responses have "server: envoy" by default, which hides the software of
// backends and authorization servers. HeadersFilter writes that value, and then applies the route's changes to the
// header. The connection manager must not write the value, because it would do so last and overwrite the route's
// changes. The default is in the listener's configuration of HeadersFilter, so it also applies to responses without a
// route.
const serverHeader = "server"

// HeaderChange is a change that HeadersFilter makes to a response.
type HeaderChange = *mutationv3.HeaderMutation

// headersFilterConfig returns the configuration of HeadersFilter in the connection manager.
func headersFilterConfig() *headermutationv3.HeaderMutation {
	return &headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{
		ResponseMutations: []HeaderChange{appendChange(SetHeader(serverHeader, "envoy"))}}}
}

func appendChange(h *corev3.HeaderValueOption) HeaderChange {
	return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Append{Append: h}}
}

// ServerChanges returns the response header changes that concern the Server header, removals first.
func ServerChanges(remove []string, add []*corev3.HeaderValueOption) (out []HeaderChange) {
	for _, name := range remove {
		if strings.EqualFold(name, serverHeader) {
			out = append(out, &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Remove{Remove: name}})
		}
	}
	for _, h := range add {
		if strings.EqualFold(h.Header.Key, serverHeader) {
			out = append(out, appendChange(h))
		}
	}
	return out
}

// ChangeResponses returns the configuration of HeadersFilter that changes the response headers of a route or a weighted
// cluster. If cors is set, it includes VaryByOrigin. The result is not validated, because the enclosing route lists the
// same header changes, and is validated itself.
func ChangeResponses(changes []HeaderChange, cors bool) *anypb.Any {
	if cors {
		changes = append([]HeaderChange{varyByOrigin}, changes...)
	}
	m := &headermutationv3.HeaderMutationPerRoute{Mutations: &headermutationv3.Mutations{ResponseMutations: changes}}
	packed := &anypb.Any{}
	if err := anypb.MarshalFrom(packed, m, proto.MarshalOptions{Deterministic: true}); err != nil {
		panic(err) // This fails only for invalid UTF-8, which no API server delivers.
	}
	return packed
}

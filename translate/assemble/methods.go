// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"bytes"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/oneform"
	"github.com/fleetgate/fleetgate/translate/record"
)

// methodMatchers has the marshalled matcher of each method that an HTTPRoute can match on.
var methodMatchers = func() map[string][]byte {
	out := map[string][]byte{}
	for _, name := range []string{"GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH"} {
		out[name], _ = envoy.Marshal(envoy.MethodIs(name)) // This cannot fail for a constant.
	}
	return out
}()

func isAuthServer(k record.Key) bool {
	return k.Kind == record.KindBackend && slices.Contains([]record.Role{record.RoleServer, record.RoleForward}, k.Role())
}

// oneForm returns the marshalled fields of a virtual host that package oneform describes, or nil if there are none. Its
// metadata names the methods on which its routes match. An authorization server may match on any method, and needs
// oneform.SchemeFilter.
func (h *host) oneForm() []byte {
	byMethod := filter(h.items, func(it *item) bool { return it.sort.Method })
	asks := h.guard != nil && slices.ContainsFunc(h.guard.refs, isAuthServer) ||
		slices.ContainsFunc(h.items, func(it *item) bool { return it.route.asksServer })
	if len(byMethod) == 0 && !asks {
		return nil
	}
	methods := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	for name, matcher := range methodMatchers {
		if asks || slices.ContainsFunc(byMethod, func(it *item) bool { return bytes.Contains(it.bytes, matcher) }) {
			methods.Fields[name] = structpb.NewBoolValue(true)
		}
	}
	fields := &routev3.VirtualHost{
		Metadata: &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{oneform.Filter: methods}}}
	if asks {
		fields.TypedPerFilterConfig = map[string]*anypb.Any{oneform.SchemeFilter: enabledFilter}
	}
	out, _ := proto.MarshalOptions{Deterministic: true}.Marshal(fields) // This cannot fail for these values.
	return out
}

// enabledFilter turns on a filter that a connection manager has disabled. Packing this constant cannot fail.
var enabledFilter, _ = anypb.New(&routev3.FilterConfig{Config: &anypb.Any{}})

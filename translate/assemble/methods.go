// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/oneform"
	"github.com/fleetgate/fleetgate/translate/record"
)

func isAuthServer(k record.Key) bool {
	return k.Kind == record.KindBackend && slices.Contains([]record.Role{record.RoleServer, record.RoleForward}, k.Role())
}

// oneForm returns the marshalled fields of a virtual host that package oneform describes, or nil if there are none. Its
// metadata names the methods on which its routes match. An authorization server may match on any method, and needs
// oneform.SchemeFilter.
func (h *host) oneForm() []byte {
	byMethod, used := false, compiled.MethodSet(0)
	for _, it := range h.items {
		byMethod, used = byMethod || it.sort.Method, used|it.methods
	}
	asks := h.guard != nil && slices.ContainsFunc(h.guard.refs, isAuthServer) ||
		slices.ContainsFunc(h.items, func(it *item) bool { return it.route.asksServer })
	if !byMethod && !asks {
		return nil
	}
	methods := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	for i, name := range compiled.Methods {
		if asks || used&(1<<i) != 0 {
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

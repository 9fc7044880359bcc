package envoy

import (
	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	actionv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/matcher/action/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

// InSlot returns the configuration that makes a route or a virtual host run filters in a slot, which is a composite
// filter of the connection manager. Only the last filter may pause a request. Without filters, the slot does nothing
// for the route, even if the virtual host configures it.
func InSlot(filters ...proto.Message) (*anypb.Any, error) {
	if len(filters) == 0 {
		// With the action SkipFilter, Envoy would log an error for each request.
		return Any(&compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{}})
	}
	always, err := execute(filters)
	if err != nil {
		return nil, err
	}
	return Any(&compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{OnNoMatch: always}})
}

// emptySlotConfig is the configuration of a slot that does nothing.
var emptySlotConfig, _ = InSlot()

// Skip makes a slot do nothing for the requests of a route.
func Skip(r *routev3.Route, slot string) {
	if r.TypedPerFilterConfig == nil {
		r.TypedPerFilterConfig = map[string]*anypb.Any{}
	}
	r.TypedPerFilterConfig[slot] = emptySlotConfig
}

// Skips reports whether Skip was applied to a slot of a route.
func Skips(r *routev3.Route, slot string) bool {
	return proto.Equal(r.TypedPerFilterConfig[slot], emptySlotConfig)
}

// execute returns the matcher action that makes a slot run the given filters, or do nothing if there are none.
func execute(filters []proto.Message) (*xdsmatcherv3.Matcher_OnMatch, error) {
	chain := &compositev3.FilterChainConfiguration{}
	for _, f := range filters {
		packed, err := Any(f)
		if err != nil {
			return nil, err
		}
		chain.TypedConfig = append(chain.TypedConfig,
			&corev3.TypedExtensionConfig{Name: string(f.ProtoReflect().Descriptor().Name()), TypedConfig: packed})
	}
	action, err := Any(&compositev3.ExecuteFilterAction{FilterChain: chain})
	if len(filters) == 0 {
		action, err = Any(&actionv3.SkipFilter{})
	}
	return &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{
		Action: &xdscorev3.TypedExtensionConfig{Name: "always", TypedConfig: action}}}, err
}

// GenericSecret returns the SDS secret that holds the credentials of a filter.
func GenericSecret(name string, plain []byte) *tlsv3.Secret {
	return &tlsv3.Secret{Name: name,
		Type: &tlsv3.Secret_GenericSecret{GenericSecret: &tlsv3.GenericSecret{Secret: inline(plain)}}}
}

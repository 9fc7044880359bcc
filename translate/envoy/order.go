package envoy

import (
	"slices"

	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	corsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/cors/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	statefulv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/stateful_session/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/anypb"
)

// httpFilter is a filter of every connection manager.
type httpFilter struct {
	name     string
	config   *anypb.Any
	disabled bool // until a route or its host configures it
	ofRoutes bool // a route may enable or configure it: see ForRerouting
}

// filterOrder lists the HTTP filters in the order in which requests pass them. A change of it drains every HTTP
// listener, and each entry takes memory once for each tenant's listener.
var filterOrder = slices.Concat(
	slots(ListenerSlot, 0, ListenerSlots, false),
	[]httpFilter{
		{name: HeadersFilter, config: mustAny(headersFilter()), ofRoutes: true},
		{name: LocationFilter, config: mustAny(locationFilter()), disabled: true, ofRoutes: true},
		{name: CORSFilter, config: mustAny(&corsv3.Cors{})},
	},
	slots(RouteSlot, 0, RouteSlots, true),
	[]httpFilter{
		{name: SessionFilter, config: mustAny(&statefulv3.StatefulSession{}), disabled: true, ofRoutes: true},
		{name: "envoy.filters.http.router", config: mustAny(&routerv3.Router{})},
	},
)

func slot(name string, ofRoutes bool) httpFilter {
	return httpFilter{name: name, config: mustAny(&compositev3.Composite{}), disabled: true, ofRoutes: ofRoutes}
}

func slots(name func(int) string, from, to int, ofRoutes bool) (out []httpFilter) {
	for i := from; i < to; i++ {
		out = append(out, slot(name(i), ofRoutes))
	}
	return out
}

func httpFilters() (out []*hcmv3.HttpFilter) {
	for _, f := range filterOrder {
		out = append(out, &hcmv3.HttpFilter{Name: f.name, Disabled: f.disabled,
			ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: f.config}})
	}
	return out
}

package envoy

import (
	"slices"

	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	corsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/cors/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	statefulv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/stateful_session/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/internal/oneform"
)

// These are the filter slots for the fields of a TrafficPolicy. A slot is a composite filter that routes fill with real
// filters. Each field has its own slot, so that a route can override one field of its virtual host and inherit the
// remaining fields.
const (
	CompressionSlot = "fleetgate.filters.http.compression"
	ErrorPagesSlot  = "fleetgate.filters.http.error_pages"
	GRPCWebSlot     = "fleetgate.filters.http.grpc_web"
	BodySlot        = "fleetgate.filters.http.body"
)

// These slots call an external processor and the endpoint picker of a pool, after all checks. MethodSlot undoes
// what they have done to the method.
const (
	ProcessorSlot = "fleetgate.filters.http.processor"
	PickerSlot    = "fleetgate.filters.http.picker"
	MethodSlot    = "fleetgate.filters.http.method"
)

// SlotsBeforeCORS is the number of listener slots before the CORS filter. CORS preflights pass through only these
// slots.
const SlotsBeforeCORS = 6

// httpFilter describes one of the HTTP filters that every connection manager has.
type httpFilter struct {
	name     string
	config   *anypb.Any
	disabled bool // the filter is off until a route or its virtual host configures it
	ofRoutes bool // a route may enable or configure the filter: see ForRerouting
}

// filterOrder lists the HTTP filters in the order in which requests pass them; package assemble adds those that depend
// on the Gateway. Changing the list drains every HTTP listener, and each entry takes memory in every connection manager.
//
// During an upgrade, draining connections keep the connection manager of an earlier release, and Envoy silently ignores
// a route's configuration for a filter that the manager lacks. So every filter that restricts access must run in a slot
// that all releases have: a listener slot, or one of the first RouteSlots route slots. The one route slot after these
// is for global rate limits.
var filterOrder = slices.Concat(
	[]httpFilter{{name: oneform.Filter, config: oneFormConfig()}},
	[]httpFilter{slotFilter(CompressionSlot, true), slotFilter(ErrorPagesSlot, true), slotFilter(GRPCWebSlot, true)},
	slotFilters(ListenerSlot, 0, SlotsBeforeCORS, false),
	[]httpFilter{
		{name: HeadersFilter, config: mustAny(headersFilterConfig()), ofRoutes: true},
		{name: LocationFilter, config: mustAny(locationFilter(withoutDefaultPort)), disabled: true, ofRoutes: true},
		{name: CORSFilter, config: mustAny(&corsv3.Cors{}), disabled: true, ofRoutes: true},
	},
	slotFilters(ListenerSlot, SlotsBeforeCORS, ListenerSlots, false),
	[]httpFilter{slotFilter(BodySlot, true)},
	slotFilters(RouteSlot, 0, RouteSlots+1, true),
	[]httpFilter{
		{name: SessionFilter, config: mustAny(&statefulv3.StatefulSession{}), disabled: true, ofRoutes: true},
		slotFilter(sessionSlot, true),
		slotFilter(ProcessorSlot, true),
		slotFilter(PickerSlot, true),
		slotFilter(MethodSlot, true),
		{name: "envoy.filters.http.router", config: mustAny(&routerv3.Router{})},
	},
)

func slotFilter(name string, ofRoutes bool) httpFilter {
	return httpFilter{name: name, config: mustAny(&compositev3.Composite{}), disabled: true, ofRoutes: ofRoutes}
}

func slotFilters(name func(int) string, from, to int, ofRoutes bool) (out []httpFilter) {
	for i := from; i < to; i++ {
		out = append(out, slotFilter(name(i), ofRoutes))
	}
	return out
}

func httpFilters(behindProxy bool) (out []*hcmv3.HttpFilter) {
	for _, f := range filterOrder {
		out = append(out, f.message())
		if behindProxy && f.name == oneform.Filter {
			out = append(out, schemeFilter.message())
		}
	}
	return out
}

func (f httpFilter) message() *hcmv3.HttpFilter {
	return &hcmv3.HttpFilter{Name: f.name, Disabled: f.disabled,
		ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: f.config}}
}

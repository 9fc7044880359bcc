package envoy

import (
	"maps"

	corsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/cors/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	statefulv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/stateful_session/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
	"github.com/fleetgate/fleetgate/translate/internal/oneform"
)

// These are the filter slots for the fields of a TrafficPolicy. A slot is a composite filter that routes fill with real
// filters. Each field has its own slot, so that a route can override one field of its virtual host and inherit the
// remaining fields.
const (
	CompressionSlot = httpfilter.Compression
	ErrorPagesSlot  = httpfilter.ErrorPages
	GRPCWebSlot     = httpfilter.GRPCWeb
	BodySlot        = httpfilter.Body
)

// These slots call an external processor and the endpoint picker of a pool, after all checks. MethodSlot undoes their
// changes to the method.
const (
	ProcessorSlot = httpfilter.Processor
	PickerSlot    = httpfilter.Picker
	MethodSlot    = httpfilter.Method
)

// SlotsBeforeCORS is the number of listener slots before the CORS filter. CORS preflights pass through only these
// slots.
const SlotsBeforeCORS = httpfilter.SlotsBeforeCORS

// filterConfigs holds the configurations of the filters that are not slots, for an Edge without settings.
var filterConfigs = httpfilter.Configs{
	oneform.Filter:       oneFormConfig(),
	oneform.SchemeFilter: schemeConfig,
	HeadersFilter:        mustAny(headersFilterConfig()),
	LocationFilter:       mustAny(locationFilter(withoutDefaultPort)),
	CORSFilter:           mustAny(&corsv3.Cors{}),
	SessionFilter:        mustAny(&statefulv3.StatefulSession{}),
	httpfilter.Router:    mustAny(&routerv3.Router{}),
}

// addFilters gives a connection manager the HTTP filters that depend on nothing but the edge.
func (e Edge) addFilters(m *hcmv3.HttpConnectionManager, behindProxy bool) {
	configs := maps.Clone(filterConfigs)
	if e.SetForwarded {
		configs[HeadersFilter] = settingForwarded()
	}
	if e.trustsPeer() || e.ProxyProtocol != ProxyProtocolNone { // A proxy decides the scheme of a request.
		configs[LocationFilter] = locationBehindProxy
	}
	httpfilter.Add(m, httpfilter.Always, configs)
	if behindProxy {
		httpfilter.Add(m, httpfilter.BehindProxy, configs)
	}
}

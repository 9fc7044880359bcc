package envoy

import (
	"bytes"
	"fmt"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
)

// The filters of a single listener or route (GEP-5224, GEP-1494) must not be part of the connection manager, because
// any change of it drains the listener. The connection manager therefore has slots: disabled filters, for which a
// RouteConfiguration provides the filters to run. Each filter has its own slot, because a slot cannot continue with a
// second filter after the first one has paused the request.
//
// The filters of a listener run before a route is chosen. Envoy chooses a route before its first filter begins, and
// then reads the configuration of each filter from the route, its virtual host and the RouteConfiguration, in this
// order. The last two depend only on Host, which no filter of a listener can change. If such a filter changes the
// request, Envoy discards the route and chooses again, with the same Host. There are two pitfalls:
//   - A request that no route matches has no virtual host either, and would bypass the filters. A host with filters
//     therefore needs a last route that matches everything.
//   - Envoy decides only once, by the first route, which filters are disabled. If the first route does not need
//     authorization and the second one does, the request would bypass it. In such a host, all filters that routes can
//     enable are therefore enabled, and each one checks the second route for something to do.
const (
	ListenerSlots = httpfilter.ListenerSlots // the API's own limit
	RouteSlots    = httpfilter.RouteSlots
)

// ListenerSlot returns the name of a slot for filters of a listener. These run first, in the order of their slots.
func ListenerSlot(i int) string { return fmt.Sprintf(httpfilter.ListenerSlot, i) }

// RouteSlot returns the name of a slot for filters of a route.
func RouteSlot(i int) string { return fmt.Sprintf(httpfilter.RouteSlot, i) }

// Field numbers; TestFiltersOfHosts checks them against the protos.
const vhostPerFilter, configPerFilter = 15, 16

// filterEnabled enables a filter, whose configuration comes from a more specific level; filterDisabled disables it.
var (
	filterEnabled  = mustMarshal(mustAny(&routev3.FilterConfig{Config: &anypb.Any{}}))
	filterDisabled = mustMarshal(mustAny(&routev3.FilterConfig{Disabled: true}))
)

// Filters maps the names of HTTP filters to their configuration for some hosts, each a marshalled Any.
type Filters map[string][]byte

// InListenerSlots returns configurations, as returned by Authorize, for the listener slots from the given one on.
func InListenerSlots(first int, configs [][]byte) Filters {
	out := Filters{}
	for i, c := range configs {
		out[ListenerSlot(first+i)] = c
	}
	return out
}

// ForRerouting also enables all filters that routes can configure. It is for hosts whose filters may change the route.
func (f Filters) ForRerouting() Filters {
	if len(f) == 0 {
		return f
	}
	for _, filter := range httpfilter.Table {
		if _, set := f[filter.Name]; filter.Has(httpfilter.OfRoutes) && !set {
			f[filter.Name] = filterEnabled
		}
	}
	return f
}

// OfConfiguration makes the hosts of a RouteConfiguration run the filters. It returns bytes to append to the message.
func (f Filters) OfConfiguration() []byte { return f.instead(configPerFilter, nil) }

// PiecesOfConfiguration is OfConfiguration in pieces. The large ones are the configurations themselves, so that many
// RouteConfigurations can share them.
func (f Filters) PiecesOfConfiguration() (out [][]byte) {
	for _, filter := range httpfilter.Table {
		config := f[filter.Name]
		if config == nil {
			continue
		}
		entry := protowire.AppendTag(appendBytes(nil, entryKey, filter.Name), entryValue, protowire.BytesType)
		entry = protowire.AppendVarint(entry, uint64(len(config)))
		head := protowire.AppendTag(nil, configPerFilter, protowire.BytesType)
		out = append(out, append(protowire.AppendVarint(head, uint64(len(entry)+len(config))), entry...), config)
	}
	return out
}

// OfHost makes one host run the filters instead of those of its RouteConfiguration. It returns bytes to append to the
// VirtualHost.
func (f Filters) OfHost(configuration Filters) []byte {
	return f.instead(vhostPerFilter, configuration)
}

func (f Filters) instead(field protowire.Number, inherited Filters) (b []byte) {
	for _, filter := range httpfilter.Table {
		own, other := f[filter.Name], inherited[filter.Name]
		switch {
		case bytes.Equal(own, other), own == nil && bytes.Equal(other, filterEnabled):
		case own == nil && filter.Has(httpfilter.Off):
			b = appendPerFilter(b, field, filter.Name, filterDisabled)
		case other != nil && bytes.Equal(own, filterEnabled): // The slot would run the filters of another listener.
			b = appendPerFilter(b, field, filter.Name, mustMarshal(emptySlotConfig))
		case own != nil:
			b = appendPerFilter(b, field, filter.Name, own)
		}
	}
	return b
}

// ConfigurationFilters is OfConfiguration for filters of a listener, each an Any as returned by Authorize.
func ConfigurationFilters(filters [][]byte) []byte {
	return InListenerSlots(0, filters).ForRerouting().OfConfiguration()
}

// HostFilters is OfHost for filters of listeners.
func HostFilters(filters, configuration [][]byte) []byte {
	return InListenerSlots(0, filters).ForRerouting().OfHost(InListenerSlots(0, configuration).ForRerouting())
}

// appendPerFilter appends an entry of typed_per_filter_config.
func appendPerFilter(b []byte, field protowire.Number, name string, config []byte) []byte {
	return appendBytes(b, field, appendBytes(appendBytes(nil, entryKey, name), entryValue, config))
}

// SPDX-License-Identifier: Apache-2.0

// Package httpfilter lists the HTTP filters of a Gateway's connection managers, in one table.
//
// Changing the table drains every HTTP listener, and each row takes memory in every connection manager.
//
// During an upgrade, draining connections keep the connection manager of an earlier release, and Envoy silently ignores
// a route's configuration for a filter that the manager lacks. So every filter that restricts access must run in a slot
// that all releases have: a listener slot, or one of the first four route slots. The fifth is for global rate limits.
package httpfilter

import (
	"cmp"
	"fmt"
	"slices"

	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/internal/oneform"
	"github.com/fleetgate/fleetgate/translate/internal/querymark"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// These are the names of filters. Package envoy describes those that it exports.
const (
	ModelBody   = "fleetgate.filters.http.model_body"
	ModelName   = "fleetgate.filters.http.model_name"
	Compression = "fleetgate.filters.http.compression"
	ErrorPages  = "fleetgate.filters.http.error_pages"
	GRPCWeb     = "fleetgate.filters.http.grpc_web"
	Headers     = "envoy.filters.http.header_mutation"
	Location    = "fleetgate.filters.http.location"
	CORS        = "envoy.filters.http.cors"
	Body        = "fleetgate.filters.http.body"
	FastPath    = "fleetgate.filters.http.fast_path"
	Session     = "envoy.filters.http.stateful_session"
	SessionSlot = "fleetgate.filters.http.session"
	Processor   = "fleetgate.filters.http.processor"
	Picker      = "fleetgate.filters.http.picker"
	Method      = "fleetgate.filters.http.method"
	SafeMethods = "fleetgate.filters.http.safe_methods"
	Router      = "envoy.filters.http.router"
)

// ListenerSlot and RouteSlot are the formats of the names of numbered slots.
const ListenerSlot, RouteSlot = "fleetgate.filters.http.listener.%d", "fleetgate.filters.http.route.%d"

// These are the numbers of slots.
const ListenerSlots, SlotsBeforeCORS, RouteSlots = 16, 6, 4

// Condition says which connection managers have a filter.
type Condition uint8

// The conditions.
const (
	Always       Condition = iota
	OfGateway              // package assemble adds the filter to every manager
	BehindProxy            // a trusted proxy is in front of Envoy
	WithGlobals            // the format level has global policies
	WithModels             // a listener routes by model
	HidesQueries           // an access log hides queries
)

// Traits is a set of the properties that a filter has with at least one of its configurations.
type Traits uint8

// The traits.
const (
	Off          Traits = 1 << iota // the filter is disabled until a route or its virtual host configures it
	OfRoutes                        // a host whose requests may change their route enables it for all routes
	Checks                          // it runs access checks
	CallsServer                     // a server sees the request, and may answer it
	WaitsForBody                    // it may hold the request until the body has arrived
	ChangesRoute                    // Envoy may choose another route afterwards
)

// Filter is a row of the Table.
type Filter struct {
	Name   string
	When   Condition
	Traits Traits
}

// Has reports whether the filter has all the given traits.
func (f Filter) Has(t Traits) bool { return f.Traits&t == t }

const check = Checks | CallsServer | WaitsForBody

// Table lists the filters in the order in which requests pass them.
var Table = slices.Concat(
	[]Filter{
		{querymark.Name, HidesQueries, 0}, // It comes first, because any other filter may answer a request.
		{ModelBody, WithModels, Off | WaitsForBody},
		{ModelName, WithModels, Off | ChangesRoute},
		{resource.GlobalExtension, WithGlobals, check},
		{oneform.Filter, Always, 0},
		{oneform.SchemeFilter, BehindProxy, Off},
		{Compression, Always, Off | OfRoutes},
		{ErrorPages, Always, Off | OfRoutes},
		{GRPCWeb, Always, Off | OfRoutes},
	},
	slots(ListenerSlot, 0, SlotsBeforeCORS, check|ChangesRoute),
	[]Filter{{Headers, Always, OfRoutes}, {Location, Always, Off | OfRoutes}, {CORS, Always, Off | OfRoutes}},
	slots(ListenerSlot, SlotsBeforeCORS, ListenerSlots, check|ChangesRoute),
	[]Filter{{Body, Always, Off | OfRoutes}, {FastPath, OfGateway, Off}},
	slots(RouteSlot, 0, RouteSlots+1, check|OfRoutes),
	[]Filter{
		{Session, Always, Off | OfRoutes},
		{SessionSlot, Always, Off | OfRoutes},
		{Processor, Always, Off | OfRoutes | CallsServer | WaitsForBody},
		{Picker, Always, Off | OfRoutes | CallsServer | WaitsForBody},
		{Method, Always, Off | OfRoutes},
		{SafeMethods, OfGateway, 0}, // It sets a header that only the router may see.
		{Router, Always, 0},
	},
)

func slots(format string, from, to int, t Traits) (out []Filter) {
	for i := from; i < to; i++ {
		out = append(out, Filter{fmt.Sprintf(format, i), Always, Off | t})
	}
	return out
}

// positions has the index of each filter in the Table.
var positions = func() map[string]int {
	out := map[string]int{}
	for i, f := range Table {
		out[f.Name] = i
	}
	return out
}()

// Find returns the index and the row of a filter. An unknown filter has no traits, and comes after all others.
func Find(name string) (int, Filter) {
	if at, known := positions[name]; known {
		return at, Table[at]
	}
	return len(Table), Filter{}
}

// Configs holds the configurations of filters in a connection manager, by name. A filter without one is a slot.
type Configs map[string]*anypb.Any

var emptySlot, _ = anypb.New(&compositev3.Composite{}) // This cannot fail for a constant.

// Add gives a connection manager the filters that it has under a condition.
func Add(m *hcmv3.HttpConnectionManager, when Condition, configs Configs) {
	for _, f := range Table {
		if f.When == when {
			Insert(m, f.Name, configs[f.Name])
		}
	}
}

// Insert puts one filter of the Table at its place in a connection manager, and returns it. A nil config makes a slot.
func Insert(m *hcmv3.HttpConnectionManager, name string, config *anypb.Any) *hcmv3.HttpFilter {
	place, row := Find(name)
	at := len(m.HttpFilters)
	for ; at > 0; at-- {
		if before, _ := Find(m.HttpFilters[at-1].Name); before < place {
			break
		}
	}
	m.HttpFilters = slices.Insert(m.HttpFilters, at, &hcmv3.HttpFilter{Name: name, Disabled: row.Has(Off),
		ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: cmp.Or(config, emptySlot)}})
	return m.HttpFilters[at]
}

// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	statsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/stats/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// countersPerRoute is the number of request counters that are budgeted for each Envoy route, on average. Each
// combination of backend and status needs its own counter.
const countersPerRoute = 4

// RouteMetrics returns an access logger that counts and times requests by Envoy route, for at most limit routes.
// Package cmd/internal/traffic reads the result.
//
// Envoy's per-route stat_prefix is not used, because it would cost memory for routes without requests, have no limit,
// and miss the responses of filters. The loggers of all connection managers share one scope, so the limit applies to
// the whole Envoy, and the statistics outlive changes of routes and listeners.
func RouteMetrics(limit uint32) *accesslogv3.AccessLog {
	route := &statsv3.Config_Tag{Name: "route", ValueFormat: "%ROUTE_NAME%"}
	config := &statsv3.Config{
		StatsScope: &typev3.Scope{
			Prefix: "routes", SharingName: "routes", EnableEviction: true,
			MaxCounters: wrapperspb.UInt32(countersPerRoute * limit), MaxHistograms: wrapperspb.UInt32(limit),
		},
		Counters: []*statsv3.Config_Counter{{
			Stat: &statsv3.Config_Stat{Name: "requests", Tags: []*statsv3.Config_Tag{
				route,
				{Name: "to_backend", ValueFormat: "%UPSTREAM_CLUSTER_RAW%"}, // no route's name contains "_"
				{Name: "code", ValueFormat: "%RESPONSE_CODE%"},
				{Name: "grpc", ValueFormat: "%GRPC_STATUS_NUMBER%"},
			}},
			ValueFixed: wrapperspb.UInt64(1),
		}},
		Histograms: []*statsv3.Config_Histogram{{
			Stat: &statsv3.Config_Stat{Name: "duration", Tags: []*statsv3.Config_Tag{route}},
			Unit: statsv3.Config_Histogram_Milliseconds, ValueFormat: "%DURATION%",
		}},
	}
	return &accesslogv3.AccessLog{Name: "envoy.access_loggers.stats",
		ConfigType: &accesslogv3.AccessLog_TypedConfig{TypedConfig: mustAny(config)}}
}

// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	"crypto/sha256"
	"fmt"
	"slices"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	celv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/filters/cel/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
)

// Every request to an imported InferencePool goes through the east-west Gateway of an exporting cluster, which asks
// that cluster's picker. This holds for the importer's own cluster too: Envoy can retry the response of another proxy,
// but not the refusal of one of its own filters.

const poolDomain = "pool." + exportDomain

// PoolExportName returns the server name by which an east-west Gateway knows an exported pool. It has a hash, because
// the name of a pool can be too long.
func PoolExportName(namespace, pool string) string {
	return fmt.Sprintf("%.16x.%s.%s", sha256.Sum256([]byte(pool)), namespace, poolDomain)
}

// PoolChain returns the filter chain with which an east-west Gateway serves pools. It is derived from the chain for
// HTTP that EastWestChains has returned, and fetches the named PoolRoutes.
func PoolChain(requests *listenerv3.FilterChain, routeConfig string) *listenerv3.FilterChain {
	out := proto.CloneOf(requests)
	out.Name, out.FilterChainMatch.ServerNames = "pools", []string{"*." + poolDomain}
	m := compiled.As[hcmv3.HttpConnectionManager](out.Filters[0].GetTypedConfig())
	m.RouteSpecifier = &hcmv3.HttpConnectionManager_Rds{Rds: &hcmv3.Rds{ConfigSource: ads(), RouteConfigName: routeConfig}}
	httpfilter.Insert(m, PickerSlot, nil)
	httpfilter.Insert(m, MethodSlot, nil)
	m.LocalReplyConfig.Mappers = slices.Insert(m.LocalReplyConfig.Mappers, 0, shedReplies())
	out.Filters[0].ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: mustAny(m)}
	return out
}

// shedReplies marks a request as unsent if the picker has shed it or has failed, and no pod has been chosen yet.
func shedReplies() *hcmv3.ResponseMapper {
	shed := fmt.Sprintf("(response.code == 429 || response.code >= 500) && "+
		"!(%[1]q in metadata.filter_metadata && %[2]q in metadata.filter_metadata[%[1]q])", pickerNamespace, servedEndpoint)
	return &hcmv3.ResponseMapper{Filter: celLogFilter(shed),
		HeadersToAdd: []*corev3.HeaderValueOption{setHeader(failedHeader, unsent)}}
}

func celLogFilter(expr string) *accesslogv3.AccessLogFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ExtensionFilter{
		ExtensionFilter: &accesslogv3.ExtensionFilter{Name: "envoy.access_loggers.extension_filters.cel",
			ConfigType: &accesslogv3.ExtensionFilter_TypedConfig{
				TypedConfig: mustAny(&celv3.ExpressionFilter{Expression: expr})}}}}
}

// PoolHost returns the virtual host by which an east-west Gateway serves a pool. picker may be nil.
func PoolHost(serverName, cluster string, picker *Picker) (_ *routev3.VirtualHost, err error) {
	action := Forward([]*routev3.WeightedCluster_ClusterWeight{Weighted(cluster, 1)}, 0)
	action.RetryPolicy = RetryUnsent
	route := &routev3.Route{Match: PrefixPath("/"), Action: &routev3.Route_Route{Route: action},
		TypedPerFilterConfig: map[string]*anypb.Any{}, RequestBodyBufferLimit: wrapperspb.UInt64(PoolBuffer),
		RequestHeadersToRemove: []string{exportHeader}, ResponseHeadersToRemove: []string{failedHeader}}
	if picker != nil {
		route.TypedPerFilterConfig[PickerSlot], err = picker.InSlot(nil, nil)
		route.TypedPerFilterConfig[MethodSlot] = RestoreMethod
	}
	return &routev3.VirtualHost{Name: cluster, Domains: []string{serverName}, Routes: []*routev3.Route{route}}, err
}

// PoolRoutes returns the marshalled RouteConfiguration of a PoolChain. hosts are marshalled results of PoolHost. A pool
// that is not among them gets 503, so that its requests move on.
func PoolRoutes(name string, hosts [][]byte) []byte {
	out := mustMarshal(&routev3.RouteConfiguration{Name: name, VhostHeader: exportHeader,
		VirtualHosts: []*routev3.VirtualHost{{Name: "unknown", Domains: []string{"*"},
			Routes: []*routev3.Route{{Match: PrefixPath("/"), Action: DirectResponse(503)}}}}})
	for _, host := range hosts {
		out = appendBytes(out, configVirtualHosts, host)
	}
	return out
}

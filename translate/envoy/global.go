package envoy

import (
	"fmt"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	chainv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/filter_chain/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
)

// GlobalFilter is the name of the HTTP filter that runs global policies, and of the Extension that configures it
// (ECDS). Unlike a slot, it changes without any RouteConfiguration, and no route or host can override it.
const GlobalFilter = "fleetgate.filters.http.global"

const chainType = "type.googleapis.com/envoy.extensions.filters.http.filter_chain.v3.FilterChainConfig"

// RunGlobalFilter makes GlobalFilter the first filter of a connection manager. It has no default and no timeout, so a
// new listener waits for it. If Envoy rejects its first version, all requests get 500.
func RunGlobalFilter(m *hcmv3.HttpConnectionManager) {
	source := &corev3.ExtensionConfigSource{ConfigSource: ads(), TypeUrls: []string{chainType}}
	source.ConfigSource.InitialFetchTimeout = durationpb.New(0)
	m.HttpFilters = slices.Insert(m.HttpFilters, 0, &hcmv3.HttpFilter{Name: GlobalFilter,
		ConfigType: &hcmv3.HttpFilter_ConfigDiscovery{ConfigDiscovery: source}})
}

// GlobalExtension returns the marshalled Extension that makes GlobalFilter run some filters, each a marshalled Any.
// Any of them may pause a request.
func GlobalExtension(filters [][]byte) ([]byte, error) {
	chain := &chainv3.FilterChain{}
	for i, b := range filters {
		f := &corev3.TypedExtensionConfig{Name: fmt.Sprint(GlobalFilter, ".", i), TypedConfig: &anypb.Any{}}
		if err := proto.Unmarshal(b, f.TypedConfig); err != nil {
			return nil, fmt.Errorf("envoy: read a filter of a global policy: %w", err)
		}
		chain.Filters = append(chain.Filters, f)
	}
	if len(filters) == 0 { // Envoy rejects an empty chain.
		chain = nil
	}
	packed, err := Any(&chainv3.FilterChainConfig{DefaultFilterChain: chain})
	if err != nil {
		return nil, err
	}
	return Marshal(&corev3.TypedExtensionConfig{Name: GlobalFilter, TypedConfig: packed})
}

package envoy

import (
	"errors"
	"fmt"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	chainv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/filter_chain/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// GlobalFilter is the name of the HTTP filter that runs global policies, and of the Extension that configures it
// (ECDS). Unlike a filter slot, it can change without a change to any RouteConfiguration, and any of its nested filters
// may pause the request, not only the last.
const GlobalFilter = resource.GlobalExtension

var emptyFilterChain = mustAny(&chainv3.FilterChainConfig{})

// RunGlobalFilter puts GlobalFilter before the filters of a connection manager. Its configuration is fetched as
// an Extension (ECDS) with no default and no timeout, so a new listener waits for it. If Envoy rejects the first
// version, all requests get 500.
//
// If byRoutes is set, the RouteConfiguration configures the filter instead. That is necessary for a connection manager
// that is itself fetched by ECDS: such a manager outlives its filter chain by a moment, and Envoy 1.40 crashes if a
// filter configuration that the manager has fetched changes in that moment.
func RunGlobalFilter(m *hcmv3.HttpConnectionManager, byRoutes bool) {
	f := httpfilter.Insert(m, GlobalFilter, emptyFilterChain)
	f.Disabled = byRoutes
	if !byRoutes {
		source := &corev3.ExtensionConfigSource{ConfigSource: ads(), TypeUrls: []string{emptyFilterChain.TypeUrl}}
		source.ConfigSource.InitialFetchTimeout = durationpb.New(0)
		f.ConfigType = &hcmv3.HttpFilter_ConfigDiscovery{ConfigDiscovery: source}
	}
}

// GlobalConfigs returns two configurations that make GlobalFilter run the given filters, each of which is a marshalled
// Any. The first result is a marshalled Extension. The second is bytes to append to a marshalled RouteConfiguration.
// RunGlobalFilter says which of the two a connection manager uses.
func GlobalConfigs(filters [][]byte) (extension, ofRoutes []byte, err error) {
	if len(filters) == 0 { // Envoy rejects an empty chain.
		return mustMarshal(&corev3.TypedExtensionConfig{Name: GlobalFilter, TypedConfig: emptyFilterChain}), nil, nil
	}
	chain := &chainv3.FilterChain{}
	for i, b := range filters {
		f := &corev3.TypedExtensionConfig{Name: fmt.Sprint(resource.Stamp, ".", i), TypedConfig: compiled.Filter(b)}
		if f.TypedConfig.TypeUrl == "" {
			return nil, nil, errors.New("envoy: a filter of a global policy cannot be read")
		}
		chain.Filters = append(chain.Filters, f)
	}
	fetched, badExtension := Any(&chainv3.FilterChainConfig{DefaultFilterChain: chain})
	routed, badRoutes := Any(&chainv3.FilterChainConfigPerRoute{FilterChain: chain})
	if err := errors.Join(badExtension, badRoutes); err != nil {
		return nil, nil, err
	}
	return mustMarshal(&corev3.TypedExtensionConfig{Name: GlobalFilter, TypedConfig: fetched}),
		appendPerFilter(nil, configPerFilter, GlobalFilter, mustMarshal(routed)), nil
}

// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	zstdv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/zstd/compressor/v3"
	compressorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/compressor/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
)

// processingNotices returns the notices of a match that has a picker, an imported pool or an external processor.
func (m routeOnGateway) processingNotices(rule int, route *routev3.Route) []record.Problem {
	hasPicker := slices.ContainsFunc(route.GetRoute().GetWeightedClusters().GetClusters(),
		func(c *routev3.WeightedCluster_ClusterWeight) bool {
			return c.TypedPerFilterConfig[envoy.PickerSlot] != nil
		})
	importsPool := slices.ContainsFunc(m.backendsNamed(envoy.Destinations(route.GetRoute())),
		func(b routeBackend) bool { return b.Import != nil && b.key.IsPool() })
	onlyZstd := func(b binding) bool {
		config := route.TypedPerFilterConfig[envoy.CompressionSlot]
		if config == nil && b.listener.guard != nil {
			config = compiled.Filter(b.listener.guard.filters[envoy.CompressionSlot])
		}
		all := compiled.All[compressorv3.Compressor](compiled.ReadSlot(config).Default)
		return len(all) == 1 && all[0].CompressorLibrary.GetTypedConfig().MessageIs(&zstdv3.Zstd{})
	}
	if (hasPicker || importsPool || envoy.ProcessesResponseBody(route)) && slices.ContainsFunc(m.bindings, onlyZstd) {
		return []record.Problem{limitedSettingNotice(rule, "compression", nil, "compression with Zstd has no effect "+
			"behind a picker or a processor, because their responses have no length: add Gzip or Brotli")}
	}
	return nil
}

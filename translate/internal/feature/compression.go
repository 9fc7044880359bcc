package feature

import (
	"fmt"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	brotliv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/brotli/compressor/v3"
	gzipv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/gzip/compressor/v3"
	zstdv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/zstd/compressor/v3"
	compressorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/compressor/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
)

// compressionAlgorithms maps each algorithm to its name in Accept-Encoding and to Envoy's compressor library.
var compressionAlgorithms = map[v1alpha1.Compression]struct {
	name      string
	library   proto.Message
	canStream bool // The library flushes each chunk of a body immediately.
}{
	"Brotli": {"br", &brotliv3.Brotli{}, true},
	// Envoy's default window of 4 KiB finds few repetitions, so use zlib's defaults.
	"Gzip": {"gzip", &gzipv3.Gzip{WindowBits: wrapperspb.UInt32(15), MemoryLevel: wrapperspb.UInt32(8)}, true},
	"Zstd": {"zstd", &zstdv3.Zstd{}, false},
}

// minSizeToCompress is the size in bytes below which compression saves less than its headers cost.
const minSizeToCompress = 256

// compileCompression compiles the compression field into filters that compress responses. Among the algorithms that the
// client ranks highest, the filters pick the first in the policy's list. Envoy can prefer only one algorithm, and
// otherwise follows the order of Accept-Encoding. So if the policy lists three algorithms, clients that do not accept
// the first get a separate set of filters that prefers the second.
func compileCompression(spec *v1alpha1.TrafficPolicySpec, objects ObjectResolver) (*Effect, error) {
	if spec.Compression == nil {
		return nil, nil
	}
	order := *spec.Compression
	if len(order) == 0 {
		return offEffect(envoy.CompressionSlot)
	}
	careful := objects.Allows(format.CarefulCompression)
	filters, err := compressorFilters(order, careful)
	if err != nil {
		return nil, err
	}
	cases := []envoy.Case{idle(envoy.IfGRPC(), objects)}
	if len(order) > 2 {
		cases = append(cases, envoy.IfAccepts(compressionAlgorithms[order[0]].name, filters...))
		if filters, err = compressorFilters(order[1:], careful); err != nil {
			return nil, err
		}
	}
	config, err := envoy.InSlotByCase(append(cases, envoy.Case{Filters: filters})...)
	return &Effect{Value: strings.Join(toStrings(order), ", "), Filter: envoy.CompressionSlot, Config: config}, err
}

// compressorFilters returns a compressor filter for each algorithm, with the first marked as preferred. By default the
// filters select responses by content type alone. If useResponseSummary is true, they also consider a response's
// length, encoding and digest: see withSummaryFilters.
func compressorFilters(order []v1alpha1.Compression, useResponseSummary bool) (out []proto.Message, err error) {
	for i, algorithm := range order {
		e, known := compressionAlgorithms[algorithm]
		if !known {
			return nil, fmt.Errorf("%q is not supported: use Brotli, Gzip or Zstd", algorithm)
		}
		library, err := envoy.Any(e.library)
		if err != nil {
			return nil, err
		}
		types := compressibleMatchers
		if useResponseSummary {
			types = summaryMatchers(e.canStream)
		}
		out = append(out, &compressorv3.Compressor{
			CompressorLibrary: &corev3.TypedExtensionConfig{Name: e.name, TypedConfig: library},
			ChooseFirst:       i == 0,
			ResponseDirectionConfig: &compressorv3.Compressor_ResponseDirectionConfig{
				CommonConfig: &compressorv3.Compressor_CommonDirectionConfig{
					MinContentLength: wrapperspb.UInt32(minSizeToCompress), ContentTypeMatcher: types},
				WeakenEtagOnCompress:        true,          // Otherwise Envoy drops the ETag.
				UncompressibleResponseCodes: []uint32{206}, // Content-Range refers to uncompressed bytes.
			},
		})
	}
	if useResponseSummary {
		out = withSummaryFilters(out)
	}
	return out, nil
}

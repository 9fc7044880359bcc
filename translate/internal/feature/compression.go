package feature

import (
	"fmt"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	brotliv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/brotli/compressor/v3"
	gzipv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/gzip/compressor/v3"
	zstdv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/compression/zstd/compressor/v3"
	compressorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/compressor/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// encodings has, for each algorithm, its name in Accept-Encoding and Envoy's library.
var encodings = map[v1alpha1.Compression]struct {
	name    string
	library proto.Message
}{
	"Brotli": {"br", &brotliv3.Brotli{}},
	// Envoy's default window of 4 KiB finds few repetitions. These are the values of zlib.
	"Gzip": {"gzip", &gzipv3.Gzip{WindowBits: wrapperspb.UInt32(15), MemoryLevel: wrapperspb.UInt32(8)}},
	"Zstd": {"zstd", &zstdv3.Zstd{}},
}

// minCompressed is the size in bytes below which compression saves less than its headers cost.
const minCompressed = 256

// compressible matches the content types that are worth compressing. It lacks text/event-stream, whose events some
// clients would not see until their decoder has a full block.
var compressible = func() (out []*matcherv3.StringMatcher) {
	for _, name := range strings.Fields("text/html text/plain text/css text/javascript text/csv text/markdown " +
		"application/javascript application/x-javascript application/wasm") {
		out = append(out, &matcherv3.StringMatcher{IgnoreCase: true,
			MatchPattern: &matcherv3.StringMatcher_Exact{Exact: name}})
	}
	for _, suffix := range []string{"/json", "+json", "/xml", "+xml"} {
		out = append(out, &matcherv3.StringMatcher{IgnoreCase: true,
			MatchPattern: &matcherv3.StringMatcher_Suffix{Suffix: suffix}})
	}
	return out
}()

// compress compresses responses with the first algorithm among those that the client likes best. Envoy can prefer only
// one algorithm, and otherwise follows the order of Accept-Encoding. So of three algorithms, the second is the
// preferred one for clients that do not name the first.
func compress(spec *v1alpha1.TrafficPolicySpec, _ Objects) (*Effect, error) {
	if spec.Compression == nil {
		return nil, nil
	}
	order := *spec.Compression
	if len(order) == 0 {
		return switchedOff(envoy.CompressionSlot)
	}
	filters, err := compressors(order)
	if err != nil {
		return nil, err
	}
	cases := []envoy.Case{envoy.IfGRPC()}
	if len(order) > 2 {
		cases = append(cases, envoy.IfAccepts(encodings[order[0]].name, filters...))
		if filters, err = compressors(order[1:]); err != nil {
			return nil, err
		}
	}
	config, err := envoy.InSlotByCase(append(cases, envoy.Case{Filters: filters})...)
	return &Effect{Value: strings.Join(plainStrings(order), ", "), Filter: envoy.CompressionSlot, Config: config}, err
}

// compressors returns a filter for each algorithm, and prefers the first.
func compressors(order []v1alpha1.Compression) (out []proto.Message, err error) {
	for i, algorithm := range order {
		e, known := encodings[algorithm]
		if !known {
			return nil, fmt.Errorf("%q is not supported: use Brotli, Gzip or Zstd", algorithm)
		}
		library, err := envoy.Any(e.library)
		if err != nil {
			return nil, err
		}
		out = append(out, &compressorv3.Compressor{
			CompressorLibrary: &corev3.TypedExtensionConfig{Name: e.name, TypedConfig: library},
			ChooseFirst:       i == 0,
			ResponseDirectionConfig: &compressorv3.Compressor_ResponseDirectionConfig{
				CommonConfig: &compressorv3.Compressor_CommonDirectionConfig{
					MinContentLength: wrapperspb.UInt32(minCompressed), ContentTypeMatcher: compressible},
				WeakenEtagOnCompress:        true,          // or Envoy drops it
				UncompressibleResponseCodes: []uint32{206}, // its range counts plain bytes
			},
		})
	}
	return out, nil
}

package envoy

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tracev3 "github.com/envoyproxy/go-control-plane/envoy/config/trace/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	samplersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/tracers/opentelemetry/samplers/v3"
	tracingv3 "github.com/envoyproxy/go-control-plane/envoy/type/tracing/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Tracing configures how a connection manager reports spans, by OTLP over gRPC.
type Tracing struct {
	Collector    string // cluster; it must exist, or Envoy rejects the listener
	Authority    string // sent to the collector; "" = the name of the cluster
	Headers      []Pair // sent with the reports
	ServiceName  string
	SpanName     string // "" = Envoy's default
	PerMillion   uint32 // sampling rate of the traces that begin here
	IgnoreParent bool   // ignore the caller's sampling decision: PerMillion applies to all traces
	Attributes   []Attribute
	HidesQueries bool // as in AccessLog
}

// Pair is a name with a value.
type Pair struct{ Name, Value string }

// Attribute is an attribute of each span; exactly one of Header, Literal and Format provides its value.
type Attribute struct {
	Name                    string
	Header, Literal, Format string // name of a request header, a constant, or an access log format
}

// tracing returns the configuration for the connection manager. Only the sampler decides which traces are sampled:
// without one, Envoy's own decision would override that of the caller's span. Clients cannot force tracing.
func (t *Tracing) tracing() (*hcmv3.HttpConnectionManager_Tracing, error) {
	config := &tracev3.OpenTelemetryConfig{
		GrpcService: &corev3.GrpcService{
			TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{
				ClusterName: t.Collector, Authority: t.Authority}},
		},
		ServiceName: t.ServiceName,
	}
	for _, h := range t.Headers {
		// Values must not contain "%": Envoy would send no reports, and it does not unescape "%%".
		config.GrpcService.InitialMetadata = append(config.GrpcService.InitialMetadata,
			&corev3.HeaderValue{Key: h.Name, Value: h.Value})
	}
	out := &hcmv3.HttpConnectionManager_Tracing{
		ClientSampling:    &typev3.Percent{Value: 0},
		RandomSampling:    &typev3.Percent{Value: 100},
		OverallSampling:   &typev3.Percent{Value: 100},
		SpawnUpstreamSpan: wrapperspb.Bool(true), // a gateway is a separate hop
		Operation:         t.SpanName,
	}
	var err error
	if config.Sampler, err = t.sampler(); err != nil {
		return nil, err
	}
	packed, err := Any(config)
	if err != nil {
		return nil, err
	}
	out.Provider = &tracev3.Tracing_Http{Name: "envoy.tracers.opentelemetry",
		ConfigType: &tracev3.Tracing_Http_TypedConfig{TypedConfig: packed}}
	for _, a := range t.attributes() {
		out.CustomTags = append(out.CustomTags, a.tag())
	}
	return out, nil
}

// sampler samples a share of the traces by their IDs. A caller's decision takes precedence unless IgnoreParent is set.
func (t *Tracing) sampler() (*corev3.TypedExtensionConfig, error) {
	share, err := Any(&samplersv3.TraceIdRatioBasedSamplerConfig{SamplingPercentage: &typev3.FractionalPercent{
		Numerator: t.PerMillion, Denominator: typev3.FractionalPercent_MILLION}})
	out := &corev3.TypedExtensionConfig{Name: "envoy.tracers.opentelemetry.samplers.trace_id_ratio_based",
		TypedConfig: share}
	if err != nil || t.IgnoreParent {
		return out, err
	}
	parent, err := Any(&samplersv3.ParentBasedSamplerConfig{WrappedSampler: out})
	return &corev3.TypedExtensionConfig{Name: "envoy.tracers.opentelemetry.samplers.parent_based", TypedConfig: parent},
		err
}

func (a Attribute) tag() *tracingv3.CustomTag {
	out := &tracingv3.CustomTag{Tag: a.Name}
	switch {
	case a.Header != "":
		out.Type = &tracingv3.CustomTag_RequestHeader{RequestHeader: &tracingv3.CustomTag_Header{Name: a.Header}}
	case a.Literal != "":
		out.Type = &tracingv3.CustomTag_Literal_{Literal: &tracingv3.CustomTag_Literal{Value: a.Literal}}
	default:
		out.Type = &tracingv3.CustomTag_Value{Value: a.Format}
	}
	return out
}

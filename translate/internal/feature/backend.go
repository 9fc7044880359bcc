package feature

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// backendFieldCompilers lists the TrafficPolicy fields that configure connections to backends. Each function returns a
// cluster patch for envoy.MarshalPatch, or nil if its field is unset.
var backendFieldCompilers = []struct {
	name    string
	compile func(*v1alpha1.BackendSettings, *fieldParser) *clusterv3.Cluster
}{
	{record.FieldConnectTimeout, compileConnectTimeout},
	{record.FieldIdleTimeout, compileConnectionIdleTimeout},
	{record.FieldKeepalive, compileTCPKeepalive},
	{record.FieldHealthCheck, compileHealthCheck},
	{record.FieldOutliers, compileOutlierDetection},
	{record.FieldCircuitBreaker, compileCircuitBreaker},
	{record.FieldLoadBalancing, compileLoadBalancing},
	{record.FieldProxyProtocol, compileProxyProtocol},
}

// valueNone is the field value that cancels the setting of a less specific policy.
const valueNone = "None"

// CompileBackend compiles the backend settings of a TrafficPolicy. It omits invalid fields and returns their problems.
func CompileBackend(spec *v1alpha1.BackendSettings) (out []record.Setting, problems []record.Problem) {
	for _, field := range backendFieldCompilers {
		var f fieldParser
		patch := field.compile(spec, &f)
		if patch == nil && f.err == nil {
			continue
		}
		b, err := envoy.MarshalPatch(patch)
		if err = cmp.Or(f.err, err); err != nil {
			problems = append(problems, problemFromFieldError(field.name, err))
			continue
		}
		out = append(out, record.Setting{Field: field.name, Value: cmp.Or(strings.Join(f.description, ", "), valueNone),
			Cluster: b})
	}
	return out, problems
}

// fieldParser validates the values within one TrafficPolicy field, and collects the field's human-readable description
// and first error. It checks numeric ranges even though the CRD schema does too. A member cluster may have a CRD
// version with other ranges, and an extreme value could harm other tenants' proxies and Services.
type fieldParser struct {
	description []string
	err         error
}

func (f *fieldParser) addDescription(name string, value any) {
	f.description = append(f.description, strings.TrimSpace(fmt.Sprint(name, " ", value)))
}

func (f *fieldParser) fail(format string, args ...any) {
	f.err = cmp.Or(f.err, fmt.Errorf(format, args...))
}

func (f *fieldParser) recordError(err error) { f.err = cmp.Or(f.err, err) }

// parseDuration parses a duration and adds it to the field's description. It records an error if the duration is
// outside the range [least, most]. If the input is empty, it uses defaultValue.
func (f *fieldParser) parseDuration(name string, in v1alpha1.BackendDuration,
	defaultValue, least, most time.Duration) time.Duration {
	d, err := time.ParseDuration(cmp.Or(string(in), defaultValue.String()))
	if err != nil || d < least || d > most {
		f.fail("%s %q is not valid: write a duration between %v and %v", cmp.Or(name, "the value"), in, least, most)
	}
	f.addDescription(name, d)
	return d
}

// checkedNumber returns the input, or defaultValue if the input is nil, and adds the result to the field's description.
// It records an error if the result is outside the range [least, most].
func (f *fieldParser) checkedNumber(name string, in *int32, defaultValue, least, most int32) *wrapperspb.UInt32Value {
	n := *cmp.Or(in, &defaultValue)
	if n < least || n > most {
		f.fail("%s %d is not valid: write a number between %d and %d", name, n, least, most)
	}
	f.addDescription(name, n)
	return wrapperspb.UInt32(uint32(n))
}

func compileConnectTimeout(spec *v1alpha1.BackendSettings, f *fieldParser) *clusterv3.Cluster {
	if spec.ConnectTimeout == "" {
		return nil
	}
	limit := f.parseDuration("", spec.ConnectTimeout, 0, 10*time.Millisecond, 2*time.Minute)
	return &clusterv3.Cluster{ConnectTimeout: durationpb.New(limit)}
}

func compileConnectionIdleTimeout(spec *v1alpha1.BackendSettings, f *fieldParser) *clusterv3.Cluster {
	if spec.ConnectionIdleTimeout == "" {
		return nil
	}
	limit := f.parseDuration("", spec.ConnectionIdleTimeout, 0, 100*time.Millisecond, time.Hour)
	out := &clusterv3.Cluster{}
	f.recordError(envoy.PatchOptions(out, &httpv3.HttpProtocolOptions{
		CommonHttpProtocolOptions: &corev3.HttpProtocolOptions{IdleTimeout: durationpb.New(limit)}}))
	return out
}

func compileTCPKeepalive(spec *v1alpha1.BackendSettings, f *fieldParser) *clusterv3.Cluster {
	in := spec.TCPKeepalive
	if in == nil {
		return nil
	}
	seconds := func(name string, in v1alpha1.BackendDuration, usual time.Duration) *wrapperspb.UInt32Value {
		return wrapperspb.UInt32(uint32(f.parseDuration(name, in, usual, time.Second, 2*time.Hour) / time.Second))
	}
	return &clusterv3.Cluster{UpstreamConnectionOptions: &clusterv3.UpstreamConnectionOptions{
		TcpKeepalive: &corev3.TcpKeepalive{
			KeepaliveTime:     seconds("idle", in.Idle, 2*time.Minute),
			KeepaliveInterval: seconds("interval", in.Interval, 30*time.Second),
			KeepaliveProbes:   f.checkedNumber("probes", in.Probes, 4, 1, 100),
		}}}
}

func compileCircuitBreaker(spec *v1alpha1.BackendSettings, f *fieldParser) *clusterv3.Cluster {
	in := spec.CircuitBreaker
	if in == nil {
		return nil
	}
	limit := func(name string, in *int32, least, most int32) *wrapperspb.UInt32Value {
		if in == nil {
			return nil
		}
		return f.checkedNumber(name, in, 0, least, most)
	}
	return &clusterv3.Cluster{CircuitBreakers: &clusterv3.CircuitBreakers{
		Thresholds: []*clusterv3.CircuitBreakers_Thresholds{{
			MaxConnections:     limit("maxConnections", in.MaxConnections, 1, math.MaxInt32),
			MaxPendingRequests: limit("maxPendingRequests", in.MaxPendingRequests, 1, math.MaxInt32),
			MaxRequests:        limit("maxRequests", in.MaxRequests, 1, math.MaxInt32),
			MaxRetries:         limit("maxRetries", in.MaxRetries, 0, 1024),
		}}}}
}

func compileProxyProtocol(spec *v1alpha1.BackendSettings, f *fieldParser) *clusterv3.Cluster {
	if spec.ProxyProtocol == "" {
		return nil
	}
	f.addDescription("", spec.ProxyProtocol)
	out := &clusterv3.Cluster{}
	switch spec.ProxyProtocol {
	case "V1":
		out.TransportSocket = envoy.ProxySocket(corev3.ProxyProtocolConfig_V1)
	case "V2":
		out.TransportSocket = envoy.ProxySocket(corev3.ProxyProtocolConfig_V2)
	case valueNone:
	default:
		f.fail("%q is not supported: use V1, V2 or None", spec.ProxyProtocol)
	}
	return out
}

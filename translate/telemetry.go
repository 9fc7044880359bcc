package translate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"

	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// kindTelemetry is the kind of the policy that enables tracing for a Gateway (GEP-4768). The policy is in the Gateway's
// namespace, and is compiled into the Gateway's record.
const kindTelemetry = "XTelemetryPolicy"

// compileTracing returns the tracing configuration of a Gateway, or nil if tracing is disabled, which is the default.
func compileTracing(v *view, object record.Object) *record.Tracing {
	target := targetOfObject(object)
	p := v.candidates(kindTelemetry, object.Namespace, target).Winner(target)
	if p == nil {
		return nil
	}
	tracing, problems := readTelemetry(v, p)
	if len(problems) > 0 {
		return nil
	}
	return tracing
}

// readTelemetry reads a policy, and returns the problems that prevent it from being applied.
func readTelemetry(v *view, p *attach.Policy) (*record.Tracing, []record.Problem) {
	in := &specOf[gatewayxv1alpha1.TelemetryPolicySpec](p).Tracing
	switch in.Mode {
	case gatewayxv1alpha1.TracingModeEnabled:
	case "", gatewayxv1alpha1.TracingModeDisabled, gatewayxv1alpha1.TracingModeImplementationDefault:
		return nil, nil
	default:
		return nil,
			[]record.Problem{accepted("Invalid",
				fmt.Sprintf("tracing.mode %s is not supported: use Enabled or Disabled", in.Mode))}
	}
	out := &record.Tracing{ServiceName: cmp.Or(in.ServiceName, p.Object.Namespace+"/"+p.Object.Name),
		SpanName: in.SpanName, Rate: record.Rate{Numerator: 1, Denominator: 1}}
	var problems []record.Problem
	refuse := func(err error) {
		if err != nil {
			problems = append(problems, accepted("Invalid", "tracing: "+err.Error()))
		}
	}
	collector, problem := resolveBackend(v, p.Object, in.Provider.BackendRef, consumerH2)
	if problem != nil {
		problems = append(problems, *problem)
	}
	if out.Collector = collector; problem == nil {
		out.Authority = authority(v, collector)
	}
	for _, h := range in.Provider.Headers {
		refuse(checkHeader(string(h.Name)))
		if strings.Contains(h.Value, "%") {
			refuse(fmt.Errorf("the value of header %s contains a percent sign, which proxies read as a command: "+
				"remove it", h.Name))
		}
		out.Headers = append(out.Headers, record.Pair{Name: strings.ToLower(string(h.Name)), Value: string(h.Value)})
	}
	var err error
	if in.SamplingRate != nil {
		out.Rate, err = rate("samplingRate", in.SamplingRate)
		refuse(err)
	}
	refuse(readParents(&in.ParentBasedSampling, out))
	for _, a := range in.Attributes {
		attribute, err := readAttribute(a)
		refuse(err)
		out.Attributes = append(out.Attributes, attribute)
	}
	return out, problems
}

// rate reads a fraction between 0 and 1.
func rate(field string, in *gatewayv1.Fraction) (record.Rate, error) {
	out := record.Rate{Numerator: in.Numerator, Denominator: 100}
	if in.Denominator != nil {
		out.Denominator = *in.Denominator
	}
	if out.Denominator <= 0 || out.Numerator < 0 || out.Numerator > out.Denominator {
		return out, fmt.Errorf("%s %d/%d is not valid: write a fraction between 0 and 1", field, out.Numerator,
			out.Denominator)
	}
	return out, nil
}

// readParents reads whether proxies respect the sampling decision of the caller's span. They do by default.
func readParents(in *gatewayxv1alpha1.ParentBasedSampling, out *record.Tracing) error {
	switch in.Mode {
	case "", gatewayxv1alpha1.ParentBasedSamplingModeImplementationDefault,
		gatewayxv1alpha1.ParentBasedSamplingModeEnabled:
	case gatewayxv1alpha1.ParentBasedSamplingModeDisabled:
		out.IgnoreParent = true
	default:
		return fmt.Errorf("parentBasedSampling.mode %s is not supported: use Enabled or Disabled", in.Mode)
	}
	if in.SamplingRate == nil {
		return nil
	}
	r, err := rate("parentBasedSampling.samplingRate", in.SamplingRate)
	if err == nil && r.Numerator != r.Denominator {
		err = fmt.Errorf("parentBasedSampling.samplingRate below 1 is not supported: remove it")
	}
	return err
}

// semantic maps the attributes of OpenTelemetry's semantic conventions that proxies can provide to Envoy's format
// commands.
var semantic = map[string]string{
	"client.address": "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%", "client.port": "%DOWNSTREAM_REMOTE_PORT%",
	"http.request.method": "%REQ(:METHOD)%", "http.request.body.size": "%BYTES_RECEIVED%",
	"http.response.body.size": "%BYTES_SENT%", "http.response.status_code": "%RESPONSE_CODE%",
	"http.route": "%ROUTE_NAME%", "network.peer.address": "%DOWNSTREAM_DIRECT_REMOTE_ADDRESS_WITHOUT_PORT%",
	"network.peer.port": "%DOWNSTREAM_DIRECT_REMOTE_PORT%", "server.port": "%DOWNSTREAM_LOCAL_PORT%",
	"tls.cipher": "%DOWNSTREAM_TLS_CIPHER%", "tls.client.server_name": "%REQUESTED_SERVER_NAME%",
	"url.path": "%PATH(NQ)%", "url.scheme": "%REQ(:SCHEME)%", "user_agent.original": "%REQ(USER-AGENT)%",
}

func readAttribute(in gatewayxv1alpha1.Attribute) (record.Attribute, error) {
	out := record.Attribute{Name: string(in.Name)}
	switch in.SourceType {
	case gatewayxv1alpha1.AttributeSourceHeader:
		out.Header = string(in.HeaderName)
	case gatewayxv1alpha1.AttributeSourceLiteral:
		out.Literal = in.LiteralValue
	case gatewayxv1alpha1.AttributeSourceAttribute:
		if out.Format = semantic[in.AttributeKey]; out.Format == "" {
			return out, fmt.Errorf("attributeKey %s is not supported: use one of %s", in.AttributeKey,
				strings.Join(slices.Sorted(maps.Keys(semantic)), ", "))
		}
	default:
		return out, fmt.Errorf("sourceType %s is not supported: use Header, Literal or Attribute", in.SourceType)
	}
	if out.Header == "" && out.Literal == "" && out.Format == "" {
		return out, fmt.Errorf("attribute %s has no value: set one", in.Name)
	}
	return out, nil
}

func describeTelemetry(v *view, p *attach.Policy, out *record.Policy) {
	tracing, problems := readTelemetry(v, p)
	if tracing != nil && tracing.Authority != "" {
		out.Collector = &tracing.Collector
	}
	out.Problems = append(out.Problems, problems...)
}

func refuseTelemetryTarget(v *view, p *attach.Policy, t attach.Target) *record.Problem {
	if !isGateway(t) {
		return attach.NotFound("target %s %s is not a Gateway: name a Gateway", t.Kind, t.Name)
	}
	return absentTarget(v, p.Object.Namespace, t)
}

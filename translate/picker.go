// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"errors"
	"slices"

	inferencev1 "sigs.k8s.io/gateway-api-inference-extension/api/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
)

// picker is the endpoint picker of an InferencePool. Routes call it even while its Service is missing, so that the
// pool's failureMode decides what happens then.
type picker struct {
	envoy.Picker
	key  record.Key // of its backend
	pool string
}

func namesServicePort(ref *inferencev1.EndpointPickerRef) bool {
	return value(ref.Group) == "" && (ref.Kind == "" || ref.Kind == "Service") && isName(string(ref.Name)) &&
		ref.Port != nil
}

// picker returns the picker of a pool, or nil if it has no valid one. f may be nil.
func (f *poolFact) picker(v *view) *picker {
	if f == nil || f.spec.EndpointPickerRef == nil || !namesServicePort(f.spec.EndpointPickerRef) {
		return nil
	}
	ref := f.spec.EndpointPickerRef
	name := backendName(backendref.Service, string(ref.Name), int32(ref.Port.Number), consumerH2)
	k := v.key(record.KindBackend, f.object.Namespace, backendNameWithRole(name, record.RolePicker))
	return &picker{key: k, pool: f.object.Name, Picker: envoy.Picker{Cluster: v.calledName(k),
		Authority: authority(v, k), FailOpen: ref.FailureMode == inferencev1.EndpointPickerFailOpen}}
}

// check returns the problem of a picker whose Service or port is missing. p may be nil.
func (p *picker) check(v *view) *record.Problem {
	if p == nil {
		return nil
	}
	name := nameOfBackend(p.key)
	out := checkService(v, referent{p.key.Cluster, p.key.Namespace, name.Object}, new(gatewayv1.PortNumber(name.Port)),
		consumerH2)
	if out != nil {
		out.Reason = string(inferencev1.InferencePoolReasonInvalidExtensionRef)
		out.Message = "endpointPickerRef of InferencePool " + p.pool + ": " + out.Message
	}
	return out
}

// checkPickers refuses a filter that holds the headers of a response while a picker has its body. If the pod ends the
// response meanwhile, Envoy mistakes the part that the picker has returned for the whole body (envoy issue 41654).
func (r *ruleCompiler) checkPickers(a *action) error {
	picks := func(s share) bool { return s.picker != nil && s.weight > 0 }
	if a.filters.Any(feature.HoldsResponseHeaders) && slices.ContainsFunc(a.shares, picks) &&
		r.view.c.cfg.Allows(format.TenantServers) {
		return errors.New("behind the picker of an InferencePool, a processor that gets only the Headers of responses " +
			"makes Envoy lose bodies: set its response to StreamedBody or BufferedBody, or remove that field")
	}
	return nil
}

// compilePicker compiles the Envoy cluster of a picker's Service. Pickers make their own certificates, so any is
// accepted unless a BackendTLSPolicy applies. The appProtocol kubernetes.io/h2c means plaintext, and assembly then adds
// a copy with TLS: see resource.OverTLS.
func compilePicker(v *view, k record.Key, port servicePort) compiled {
	out := record.Backend{Name: record.ClusterName(k)}
	out.TLS, out.Missing = backendTLS(v, k.Namespace, serviceOfKey(k), port)
	if out.TLS != nil {
		out.TLS.Protocols = alpn[upstream.HTTP2]
	}
	out.Bytes = v.buildCluster(k, upstream.Cluster{Protocol: upstream.HTTP2, CheckHost: authority(v, k),
		SelfSigned: out.TLS == nil && port.app != string(inferencev1.AppProtocolH2C)})
	return compiled{value: out}
}

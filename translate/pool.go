// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	inferencev1 "sigs.k8s.io/gateway-api-inference-extension/api/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
)

// An InferencePool of the Gateway API Inference Extension selects model servers by their labels. Its pods are found as
// those of an XBackend are, and each port of each pod is an endpoint of one Envoy cluster.

// assumedAddress stands in for addresses with Config.AssumePods. It is reserved for documentation.
const assumedAddress = "192.0.2.1"

type poolFact struct {
	identity
	spec   *inferencev1.InferencePoolSpec
	export string // the value of record.AnnotationExport
}

// poolOf returns the InferencePool of a backend. It returns nil if there is none, or the backend is of another kind.
func poolOf(v *view, k record.Key) *poolFact {
	if in := backendObject(k); in.kind == record.InferencePool {
		return fact[poolFact](v, in.kind, in.namespace, in.name)
	}
	return nil
}

// checkPoolLevel returns a problem if the Raft group cannot serve pools yet.
func checkPoolLevel(v *view, to referent, _ *gatewayv1.PortNumber, _ string) *record.Problem {
	if v.c.cfg.Allows(format.Processing) {
		return nil
	}
	return new(unresolved("InvalidKind", fmt.Sprintf("backend %s is a pool, but %s", to.name, msgUpgradeUnfinished)))
}

// checkPool returns the problem of a reference to an InferencePool, or nil if it is valid. The API ignores its port.
func checkPool(v *view, to referent, port *gatewayv1.PortNumber, consumer string) *record.Problem {
	early := checkPoolLevel(v, to, port, consumer)
	if early != nil || fact[poolFact](v, record.InferencePool, to.namespace, to.name) != nil {
		return early
	}
	p := unresolved("BackendNotFound", fmt.Sprintf("InferencePool %s/%s does not exist: create it and its CRD. If it "+
		"exists, let Fleetgate list and watch InferencePools, as deploy/rbac.yaml does", to.namespace, to.name))
	return new(p.CausedBy(record.CodeReferentNotFound, to.asCause(record.InferencePool, "")))
}

// pods returns the pods that a pool selects, or the problem that makes the pool unusable.
func (f *poolFact) pods() (*record.Pods, *record.Problem) {
	out := &record.Pods{Labels: map[string]string{}}
	for name, is := range f.spec.Selector.MatchLabels {
		out.Labels[string(name)] = string(is)
	}
	for _, port := range f.spec.TargetPorts {
		out.Ports = append(out.Ports, int32(port.Number))
	}
	if _, err := labels.ValidatedSelectorFromSet(out.Labels); err != nil {
		return nil, new(accepted("Invalid", fmt.Sprintf("selector.matchLabels is not valid (%v): correct it", err)))
	}
	if len(out.Labels) == 0 || len(out.Ports) == 0 {
		return nil, new(accepted("Invalid", "selector.matchLabels or targetPorts is empty: add a label and a port"))
	}
	if ref := f.spec.EndpointPickerRef; ref != nil && !namesServicePort(ref) {
		return nil, new(accepted("Invalid", "endpointPickerRef must name a core Service and its port: correct it"))
	}
	for _, consumer := range []string{consumerAuto, consumerOwnRetry} {
		out.Backends = append(out.Backends, backendName(backendref.InferencePool, f.object.Name, 0, consumer).String())
	}
	return out, nil
}

func (f *poolFact) speaksHTTP2() bool { return f.spec.AppProtocol == inferencev1.AppProtocolH2C }

// compilePool compiles the Envoy cluster of an InferencePool.
func compilePool(v *view, k record.Key, _ []record.Attached) compiled {
	out, f := record.Backend{Name: record.ClusterName(k)}, poolOf(v, k)
	if f == nil {
		out.Missing = true
		return compiled{value: out}
	}
	if _, invalid := f.pods(); invalid != nil {
		p := unresolved(string(gatewayv1.RouteReasonUnsupportedValue),
			fmt.Sprintf("InferencePool %s/%s: %s", k.Namespace, f.object.Name, invalid.Message))
		out.Missing, out.Problem = true, new(p.CausedBy(record.CodeReferentInvalid, f.object.AsCause()))
		return compiled{value: out}
	}
	var u upstream.Cluster
	if f.speaksHTTP2() {
		u.Protocol = upstream.HTTP2
	}
	out.Bytes = v.buildCluster(k, u)
	return compiled{value: out}
}

// compilePoolEndpoints compiles the load assignment of an InferencePool.
func compilePoolEndpoints(v *view, k record.Key) compiled {
	f, empty := poolOf(v, k), compiled{value: endpointsRecord(k, nil)}
	if f == nil || nameOfBackend(k).Use() != backendref.UseHTTP {
		return empty
	}
	if _, invalid := f.pods(); invalid != nil {
		return empty
	}
	found := v.podsOf(f.object)
	if len(found) == 0 && v.c.cfg.AssumePods {
		return compiled{value: endpointsRecord(k, []envoy.Endpoint{{Address: assumedAddress, Port: 80}})}
	}
	if len(found) == 0 && v.c.cfg.SlicesFollow {
		return compiled{}
	}
	var byPort []*sliceFact
	for _, s := range found {
		for _, p := range s.ports {
			one := *s
			one.ports = []slicePort{{port: p.port, protocol: p.protocol}}
			byPort = append(byPort, &one)
		}
	}
	return compiled{value: v.usableEndpoints(k, nil, byPort, servicePort{protocol: "TCP"})}
}

// keptPoolEndpoints keeps the stored endpoints of an InferencePool, unless it exists and is valid.
func keptPoolEndpoints(v *view, k record.Key, stored record.Endpoints) (_ compiled, ok bool) {
	if f := poolOf(v, k); f != nil {
		if _, invalid := f.pods(); invalid == nil {
			return compiled{}, false
		}
	}
	return compiled{value: stored}, true
}

// compilePoolStatus compiles the record for the status of an InferencePool. The record also tells the writer for which
// pods to create a headless Service.
func compilePoolStatus(v *view, namespace, name string) record.Policy {
	f := fact[poolFact](v, record.InferencePool, namespace, name)
	pods, invalid := f.pods()
	out := record.Policy{Object: f.object, Services: []string{backendref.Target(record.InferencePool, name)},
		Pods: pods, Exported: f.export != ""}
	for _, p := range []*record.Problem{invalid, f.picker(v).check(v), cmp.Or(f.checkExport(v), f.pendingExport(v))} {
		if p != nil {
			out.Problems = append(out.Problems, *p)
		}
	}
	return out
}

// usePool prepares the share of an InferencePool or an InferencePoolImport.
func (r *ruleCompiler) usePool(s *share) {
	s.pooled, s.picker = true, poolOf(r.view, s.key).picker(r.view)
	if s.picker != nil {
		r.use(s.picker.key)
	}
	if missing := s.picker.check(r.view); missing != nil && s.picker.FailOpen {
		r.note(new(record.Limited(r.index, "requests fail open: "+missing.Message)))
	} else if missing != nil {
		r.note(missing)
	}
	if s.imported && r.rule.Retry != nil {
		r.note(new(record.NoRetryOfPool(r.index)))
	}
}

// hasPool reports whether some of the action's requests go to a pool.
func (a *action) hasPool() bool {
	return slices.ContainsFunc(a.shares, func(s share) bool { return s.pooled && s.weight > 0 })
}

package translate

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Multi-cluster Services (KEP-1645, GEP-1748): a ServiceExport in any member cluster makes the Service of the same name
// available to the routes of all member clusters, which refer to it as a ServiceImport. This package compiles exports
// and references separately, because it sees only one cluster. Assembly combines them.
//
// No ServiceImport object is needed: the exports imply it. Fleetgate therefore needs no permission to create objects in
// the namespaces of users, and a route works as soon as the Service is exported. If a ServiceImport does exist, another
// controller of the MCS API maintains it. That controller also writes the status of the ServiceExport of the same name,
// so Fleetgate does not.

const (
	kindExport = mcsv1beta1.ServiceExportKindName
	kindImport = mcsv1beta1.ServiceImportKindName
)

// compileExport compiles a ServiceExport. The record contains what other clusters need to know about its Service.
func compileExport(v *view, k record.Key) compiled {
	if k.IsPool() {
		return compilePoolExport(v, k)
	}
	f := fact[exportFact](v, kindExport, k.Namespace, k.Name)
	out := record.Export{Object: f.object, Created: f.created,
		Managed: fact[importFact](v, kindImport, k.Namespace, k.Name) != nil}
	service := fact[serviceFact](v, "Service", k.Namespace, k.Name)
	if out.Problem = checkExported(service, k.Name); out.Problem != nil {
		return compiled{value: out}
	}
	out.Entrance = v.entranceOfExport(k)
	out.OtherEntrances = v.otherEntrances(k, out.Entrance)
	out.Headless, out.Affinity, out.AffinityTimeout = service.headless, service.affinity.kind, service.affinity.timeout
	for _, p := range service.ports {
		port := record.ExportedPort{Name: p.name, Port: p.port, Protocol: p.protocol, AppProtocol: p.app,
			HTTP2: slices.Contains(h2Protocols, p.app), WebSocket: slices.Contains(socketProtocols, p.app)}
		if consumer, ok := exportConsumers[p.protocol]; ok {
			name := backendName(backendref.Service, k.Name, p.port, consumer)
			port.Backend = new(v.key(record.KindBackend, k.Namespace, name.String()))
		}
		out.Ports = append(out.Ports, port)
	}
	return compiled{value: out, refs: refsOfExport(out)}
}

// exportConsumers maps a protocol to the consumer whose record has the endpoints of an exported port.
var exportConsumers = map[string]string{"TCP": consumerAuto, "UDP": consumerUDP}

// refsOfExport returns the records that an export refers to.
func refsOfExport(e record.Export) []record.Key {
	var out []record.Key
	for _, p := range e.Ports {
		if p.Backend != nil {
			out = append(out, withEndpoints(*p.Backend)...)
		}
	}
	if e.Pool != nil && e.Pool.Picker != nil {
		out = append(out, withEndpoints(*e.Pool.Picker)...)
	}
	return out
}

// checkExported returns why a Service cannot be exported, or nil if it can.
func checkExported(f *serviceFact, name string) *record.Problem {
	p := record.Problem{Condition: string(mcsv1beta1.ServiceExportConditionValid), Rule: -1}
	switch {
	case f == nil || f.generated:
		p.Reason = string(mcsv1beta1.ServiceExportReasonNoService)
		p.Message = fmt.Sprintf("Service %s does not exist in this namespace: create it, or delete the ServiceExport",
			name)
	case f.external:
		p.Reason = string(mcsv1beta1.ServiceExportReasonInvalidServiceType)
		p.Message = fmt.Sprintf("Service %s has type ExternalName, which cannot be exported: create such a Service in "+
			"each cluster, or use an XBackend of type ExternalHostname", name)
	default:
		return nil
	}
	return &p
}

// checkImport accepts every reference to a ServiceImport. Assembly determines whether any cluster exports the Service.
func checkImport(*view, referent, *gatewayv1.PortNumber, string) *record.Problem { return nil }

// compileImportEndpoints returns an empty record, because assembly takes the endpoints from the exports.
func compileImportEndpoints(_ *view, k record.Key) compiled {
	return compiled{value: record.Endpoints{Name: record.ClusterName(k)}}
}

// keptImportEndpoints keeps nothing, because the record of a ServiceImport has no endpoints.
func keptImportEndpoints(*view, record.Key, record.Endpoints) (_ compiled, ok bool) {
	return compiled{}, false
}

// compileImport compiles the Envoy cluster of a ServiceImport, except for the settings that depend on other clusters.
func compileImport(v *view, k record.Key, _ []record.Attached) compiled {
	name := nameOfBackend(k)
	service, port, consumer := name.Object, name.Port, name.Consumer
	out := record.Backend{Name: record.ClusterName(k), Import: &record.Import{Service: service, Port: port,
		Protocol: "TCP", HTTP2: consumer == consumerH2, Stream: consumer == consumerUDP || consumer == consumerTCP}}
	if consumer == consumerUDP {
		out.Import.Protocol = "UDP"
	}
	if e := v.entrance(); e != nil {
		out.Import.Network = e.Network
	}
	if !out.Import.Stream {
		out.Bytes = v.buildCluster(k, upstream.Cluster{Path: upstream.Import, Protocol: upstream.Pending})
	}
	return compiled{value: out}
}

// failOver makes retries of a rule go to other clusters, if it has a backend there. If the rule sets no retry policy,
// each of its matches gets one (see the function failOver).
func (r *ruleCompiler) failOver(a *action) {
	if !slices.ContainsFunc(a.shares, func(s share) bool { return s.imported }) {
		return
	}
	a.failOver = r.rule.Retry == nil
	if a.retry.GetNumRetries() != nil {
		a.retry.RetryPriority = envoy.OtherPriority
		envoy.RetryElsewhere(a.retry, false)
	}
}

// failOver sets the retry policy of a match's branches, so that clients do not notice the loss of a cluster. GET
// requests are retried if there is no response, other requests only if they were not sent. One Envoy route cannot do
// both, so a match for all methods is split in two.
func failOver(branches []branch, m *gatewayv1.HTTPRouteMatch, searchesLonger bool) (out []branch) {
	for _, b := range branches {
		if !b.failOver {
			out = append(out, b)
			continue
		}
		get, other := b, b
		get.action, other.action = new(*b.action), new(*b.action)
		get.retry, other.retry = envoy.FailOver(true), envoy.FailOver(false)
		if searchesLonger { // A hash leads most picks back to the endpoint that has failed.
			other.retry = envoy.RetryOfRule(other.retry)
			get.retry.HostSelectionRetryMaxAttempts = other.retry.HostSelectionRetryMaxAttempts
		} else if b.retriesSafeMethods {
			other.retry = envoy.AtOnceAnywhere(other.retry)
		}
		switch {
		case b.grpc || m.Method != nil && *m.Method != gatewayv1.HTTPMethodGet:
			out = append(out, other)
		case m.Method != nil:
			out = append(out, get)
		default:
			get.get, get.name = true, b.name+"-get"
			out = append(out, get, other)
		}
	}
	return out
}

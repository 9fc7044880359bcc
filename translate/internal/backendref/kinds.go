// Package backendref declares the kinds of objects that a backendRef may name, and the names of backends. Code that
// treats kinds differently asks the table of kinds, so that a new kind is a new row and needs no search.
package backendref

import "slices"

// Kind is a row of the table. It is read-only. No answer has a default: a test fails for a zero field, and for a map
// that lacks a key.
type Kind struct {
	Name  string
	Group string // "" is the core group

	Endpoints Source
	// NeedsPort says whether a reference names the port. Otherwise the object has one port, and names have the port 0.
	NeedsPort Answer
	// NeedsObject says whether a reference is valid only while the object exists in the same cluster.
	NeedsObject Answer
	// CrossNamespace says whether a ReferenceGrant lets objects of other namespaces use the backend.
	CrossNamespace Answer
	// HasStatus says whether Fleetgate writes a status like a policy's, from a policy record.
	HasStatus Answer
	// VirtualHost says whether the backend may be one of many sites at its address, so that auth checks need its host.
	VirtualHost Answer
	// StandIn says whether `fleetgate translate` may assume an object that the manifests lack.
	StandIn Answer

	// Refusals says for each use why the kind cannot serve it, and what to do. "" = it can.
	Refusals map[Use]string
	// Policies says for each kind of policy whether it may target an object.
	Policies map[string]Answer
	// Settings says for each backend field of a TrafficPolicy whether it applies.
	Settings map[string]Answer
}

// Answer is yes or no. The zero value is neither.
type Answer uint8

// The answers.
const (
	Yes Answer = iota + 1
	No
)

// Source says where the endpoints of a backend come from.
type Source uint8

// The sources.
const (
	// FromSlices means the EndpointSlices that Kubernetes keeps for the object.
	FromSlices Source = iota + 1
	// FromSelector means the EndpointSlices of a Service that Fleetgate creates for the object, unless it names a host.
	FromSelector
	// FromExports means the Services of the same name that member clusters export. Assembly merges their endpoints.
	FromExports
)

// Use is what refers to a backend.
type Use uint8

// The uses.
const (
	UseHTTP         Use = iota // an HTTPRoute
	UseGRPC                    // a GRPCRoute, or a collector of traces
	UseTCP                     // a TCPRoute or a TLSRoute
	UseUDP                     // a UDPRoute
	UseMirror                  // a RequestMirror filter
	UseExternalAuth            // an ExternalAuth filter
	UseForwardAuth             // forward authentication of an AccessPolicy
	useCount
)

// The rows.
var (
	Service = &Kind{
		Name: "Service", Group: "", Endpoints: FromSlices,
		NeedsPort: Yes, NeedsObject: Yes, CrossNamespace: Yes, HasStatus: No, VirtualHost: No, StandIn: Yes,
		Refusals: map[Use]string{UseHTTP: "", UseGRPC: "", UseTCP: "", UseUDP: "", UseMirror: "", UseExternalAuth: "",
			UseForwardAuth: ""},
		Policies: map[string]Answer{"TrafficPolicy": Yes, "XBackendTrafficPolicy": Yes, "BackendTLSPolicy": Yes,
			"AccessPolicy": No, "XTelemetryPolicy": No},
		Settings: map[string]Answer{"connectTimeout": Yes, "connectionIdleTimeout": Yes, "tcpKeepalive": Yes,
			"circuitBreaker": Yes, "loadBalancing": Yes, "healthCheck": Yes, "outlierDetection": Yes,
			"proxyProtocol": Yes, "unverifiedTLS": Yes, "sendTo": Yes},
	}
	// XBackend is defined by GEP-4894.
	XBackend = &Kind{
		Name: "XBackend", Group: "gateway.networking.x-k8s.io", Endpoints: FromSelector,
		NeedsPort: No, NeedsObject: Yes, CrossNamespace: No, HasStatus: Yes, VirtualHost: Yes, StandIn: No,
		Refusals: map[Use]string{UseHTTP: "", UseGRPC: "", UseTCP: "", UseMirror: "", UseExternalAuth: "",
			UseForwardAuth: "", UseUDP: "supports only TCP: name it in another kind of route"},
		Policies: map[string]Answer{"TrafficPolicy": Yes, "XBackendTrafficPolicy": Yes, "BackendTLSPolicy": No,
			"AccessPolicy": No, "XTelemetryPolicy": No},
		Settings: map[string]Answer{"connectTimeout": Yes, "connectionIdleTimeout": Yes, "tcpKeepalive": Yes,
			"circuitBreaker": Yes, "loadBalancing": Yes, "healthCheck": Yes, "outlierDetection": Yes,
			"proxyProtocol": Yes, "unverifiedTLS": No, "sendTo": No},
	}
	// ServiceImport detects lost clusters by itself, and its endpoints may be east-west Gateways. It therefore takes no
	// setting that judges endpoints or changes what they receive.
	ServiceImport = &Kind{
		Name: "ServiceImport", Group: "multicluster.x-k8s.io", Endpoints: FromExports,
		NeedsPort: Yes, NeedsObject: No, CrossNamespace: Yes, HasStatus: No, VirtualHost: No, StandIn: Yes,
		Refusals: map[Use]string{UseHTTP: "", UseGRPC: "", UseTCP: "", UseUDP: "", UseMirror: "", UseExternalAuth: "",
			UseForwardAuth: ""},
		Policies: map[string]Answer{"TrafficPolicy": No, "XBackendTrafficPolicy": No, "BackendTLSPolicy": No,
			"AccessPolicy": No, "XTelemetryPolicy": No},
		Settings: map[string]Answer{"connectTimeout": Yes, "connectionIdleTimeout": Yes, "tcpKeepalive": Yes,
			"circuitBreaker": Yes, "loadBalancing": Yes, "healthCheck": No, "outlierDetection": No,
			"proxyProtocol": No, "unverifiedTLS": No, "sendTo": No},
	}
)

// table is in the order in which messages list the kinds.
var table = []*Kind{Service, XBackend, ServiceImport}

var none Kind

// All returns all kinds.
func All() []*Kind { return slices.Clone(table) }

// Named returns the kind of a name. For another name, it returns a kind without any answer.
func Named(name string) *Kind {
	for _, k := range table {
		if k.Name == name {
			return k
		}
	}
	return &none
}

// Find returns the kind that a reference names, and reports whether that is a kind of backend.
func Find(group, name string) (*Kind, bool) {
	if k := Named(name); k != &none && k.Group == group {
		return k, true
	}
	return &none, false
}

// HasOwnEndpoints reports whether the endpoints are compiled from objects of the backend's own cluster.
func (k *Kind) HasOwnEndpoints() bool {
	return k.Endpoints == FromSlices || k.Endpoints == FromSelector
}

// IsImport reports whether the endpoints come from the exports of member clusters.
func (k *Kind) IsImport() bool { return k.Endpoints == FromExports }

// IsTarget reports whether any kind of policy may target an object.
func (k *Kind) IsTarget() bool {
	for _, may := range k.Policies {
		if may == Yes {
			return true
		}
	}
	return false
}

// Package backendref declares the kinds of objects that a backendRef may name, and the names of backends. Code that
// treats kinds differently looks them up in the table of kinds, so adding a kind means adding one row, without
// searching the code.
package backendref

import "slices"

// Kind describes one kind of backend. It is read-only. No property has a default: a test fails if a field is zero, or
// if a map lacks a key.
type Kind struct {
	Name  string
	Group string // "" is the core group

	Endpoints EndpointSource
	// ExportedAs is the kind of the objects that an import stands for. For other kinds, it is their own name.
	ExportedAs string
	// NeedsPort says whether a backend's Name includes the port of the backendRef. If not, the object has only one
	// port, and the Name has port 0. This field does not say whether a backendRef without a port is rejected: the
	// kind's own validation decides that.
	NeedsPort YesNo
	// NeedsObject says whether a reference is valid only while the object exists in the same cluster.
	NeedsObject YesNo
	// CrossNamespace says whether a ReferenceGrant lets objects of other namespaces use the backend.
	CrossNamespace YesNo
	// HasStatus says whether Fleetgate writes a status to the object. That status has the form of a policy's status,
	// and is computed from a policy record.
	HasStatus YesNo
	// MayShareAddress says whether the backend may share its address with other sites. If so, auth checks that are sent
	// to it must have its hostname in the Host header.
	MayShareAddress YesNo
	// MayBeAssumedToExist says whether `fleetgate translate` may assume that an object exists although the manifests lack
	// it.
	MayBeAssumedToExist YesNo

	// WhyUnusable maps each Use to a message that says why this kind cannot be used that way, and what to do. The
	// message is empty if the use is supported.
	WhyUnusable map[Use]string
	// Policies says for each kind of policy whether it may target an object of this kind.
	Policies map[string]YesNo
	// Settings says for each backend field of a TrafficPolicy whether the field applies to this kind.
	Settings map[string]YesNo
}

// YesNo is a boolean whose zero value is neither Yes nor No, so that a test can find unset fields.
type YesNo uint8

// The values of YesNo.
const (
	Yes YesNo = iota + 1
	No
)

// EndpointSource says where the endpoints of a backend come from.
type EndpointSource uint8

// The values of EndpointSource.
const (
	// FromSlices means the EndpointSlices that Kubernetes keeps for the object.
	FromSlices EndpointSource = iota + 1
	// FromSelector means the EndpointSlices of a Service that Fleetgate creates for the object, unless the object names
	// a host.
	FromSelector
	// FromExports means the objects of the same name that member clusters export. Assembly merges their endpoints.
	FromExports
)

// Use says what kind of route, filter or policy refers to a backend.
type Use uint8

// The values of Use.
const (
	UseHTTP         Use = iota // an HTTPRoute
	UseGRPC                    // a GRPCRoute, or a trace collector
	UseTCP                     // a TCPRoute or a TLSRoute
	UseUDP                     // a UDPRoute
	UseMirror                  // a RequestMirror filter
	UseExternalAuth            // an ExternalAuth filter
	UseForwardAuth             // forward authentication of an AccessPolicy
	useCount
)

// These are the supported kinds of backends.
var (
	Service = &Kind{
		Name: "Service", Group: "", Endpoints: FromSlices, ExportedAs: "Service",
		NeedsPort: Yes, NeedsObject: Yes, CrossNamespace: Yes, HasStatus: No, MayShareAddress: No, MayBeAssumedToExist: Yes,
		WhyUnusable: map[Use]string{UseHTTP: "", UseGRPC: "", UseTCP: "", UseUDP: "", UseMirror: "", UseExternalAuth: "",
			UseForwardAuth: ""},
		Policies: map[string]YesNo{"TrafficPolicy": Yes, "XBackendTrafficPolicy": Yes, "BackendTLSPolicy": Yes,
			"AccessPolicy": No, "XTelemetryPolicy": No},
		Settings: map[string]YesNo{"connectTimeout": Yes, "connectionIdleTimeout": Yes, "tcpKeepalive": Yes,
			"circuitBreaker": Yes, "loadBalancing": Yes, "healthCheck": Yes, "outlierDetection": Yes,
			"proxyProtocol": Yes, "unverifiedTLS": Yes, "sendTo": Yes},
	}
	// XBackend is defined by GEP-4894.
	XBackend = &Kind{
		Name: "XBackend", Group: "gateway.networking.x-k8s.io", Endpoints: FromSelector, ExportedAs: "XBackend",
		NeedsPort: No, NeedsObject: Yes, CrossNamespace: No, HasStatus: Yes, MayShareAddress: Yes, MayBeAssumedToExist: No,
		WhyUnusable: map[Use]string{UseHTTP: "", UseGRPC: "", UseTCP: "", UseMirror: "", UseExternalAuth: "",
			UseForwardAuth: "", UseUDP: "supports only TCP: name it in another kind of route"},
		Policies: map[string]YesNo{"TrafficPolicy": Yes, "XBackendTrafficPolicy": Yes, "BackendTLSPolicy": No,
			"AccessPolicy": No, "XTelemetryPolicy": No},
		Settings: map[string]YesNo{"connectTimeout": Yes, "connectionIdleTimeout": Yes, "tcpKeepalive": Yes,
			"circuitBreaker": Yes, "loadBalancing": Yes, "healthCheck": Yes, "outlierDetection": Yes,
			"proxyProtocol": Yes, "unverifiedTLS": No, "sendTo": No},
	}
	// ServiceImport detects lost clusters by itself, and its endpoints may be east-west Gateways. It therefore accepts
	// no setting that checks the health of endpoints or changes what they receive.
	ServiceImport = &Kind{
		Name: "ServiceImport", Group: "multicluster.x-k8s.io", Endpoints: FromExports, ExportedAs: "Service",
		NeedsPort: Yes, NeedsObject: No, CrossNamespace: Yes, HasStatus: No, MayShareAddress: No, MayBeAssumedToExist: Yes,
		WhyUnusable: map[Use]string{UseHTTP: "", UseGRPC: "", UseTCP: "", UseUDP: "", UseMirror: "", UseExternalAuth: "",
			UseForwardAuth: ""},
		Policies: map[string]YesNo{"TrafficPolicy": No, "XBackendTrafficPolicy": No, "BackendTLSPolicy": No,
			"AccessPolicy": No, "XTelemetryPolicy": No},
		Settings: map[string]YesNo{"connectTimeout": Yes, "connectionIdleTimeout": Yes, "tcpKeepalive": Yes,
			"circuitBreaker": Yes, "loadBalancing": Yes, "healthCheck": No, "outlierDetection": No,
			"proxyProtocol": No, "unverifiedTLS": No, "sendTo": No},
	}
	// InferencePool leaves the choice of an endpoint to its picker, so it accepts no setting that would influence it.
	InferencePool = &Kind{
		Name: "InferencePool", Group: "inference.networking.k8s.io", Endpoints: FromSelector, ExportedAs: "InferencePool",
		NeedsPort: No, NeedsObject: Yes, CrossNamespace: Yes, HasStatus: Yes, MayShareAddress: No, MayBeAssumedToExist: Yes,
		WhyUnusable: poolUses, Policies: ServiceImport.Policies, Settings: poolSettings,
	}
	// InferencePoolImport stands for the InferencePools of its name that member clusters export.
	InferencePoolImport = &Kind{
		Name: "InferencePoolImport", Group: "inference.networking.x-k8s.io", Endpoints: FromExports,
		ExportedAs: "InferencePool",
		NeedsPort:  No, NeedsObject: No, CrossNamespace: Yes, HasStatus: No, MayShareAddress: No, MayBeAssumedToExist: Yes,
		WhyUnusable: poolUses, Policies: ServiceImport.Policies, Settings: poolSettings,
	}
)

const onlyForHTTPRoutes = "works only in the backendRefs of an HTTPRoute: name a Service here"

var (
	poolUses = map[Use]string{UseHTTP: "", UseGRPC: onlyForHTTPRoutes, UseTCP: onlyForHTTPRoutes,
		UseUDP: onlyForHTTPRoutes, UseMirror: onlyForHTTPRoutes, UseExternalAuth: onlyForHTTPRoutes,
		UseForwardAuth: onlyForHTTPRoutes}
	poolSettings = map[string]YesNo{"connectTimeout": Yes, "connectionIdleTimeout": Yes, "tcpKeepalive": Yes,
		"circuitBreaker": Yes, "loadBalancing": No, "healthCheck": No, "outlierDetection": No,
		"proxyProtocol": No, "unverifiedTLS": No, "sendTo": No}
)

// allKinds is the table of kinds, in the order in which messages list them.
var allKinds = []*Kind{Service, XBackend, ServiceImport, InferencePool, InferencePoolImport}

var unknownKind Kind

// All returns all kinds.
func All() []*Kind { return slices.Clone(allKinds) }

// Named returns the kind with the given name. For an unknown name, it returns a Kind whose fields are all zero.
func Named(name string) *Kind {
	for _, k := range allKinds {
		if k.Name == name {
			return k
		}
	}
	return &unknownKind
}

// Find returns the kind with the given group and name, and reports whether it is a kind of backend.
func Find(group, name string) (*Kind, bool) {
	if k := Named(name); k != &unknownKind && k.Group == group {
		return k, true
	}
	return &unknownKind, false
}

// HasOwnEndpoints reports whether the endpoints are compiled from objects of the backend's own cluster.
func (k *Kind) HasOwnEndpoints() bool {
	return k.Endpoints == FromSlices || k.Endpoints == FromSelector
}

// IsImport reports whether the endpoints come from the exports of member clusters.
func (k *Kind) IsImport() bool { return k.Endpoints == FromExports }

// IsTarget reports whether any kind of policy may target an object of this kind.
func (k *Kind) IsTarget() bool {
	for _, may := range k.Policies {
		if may == Yes {
			return true
		}
	}
	return false
}

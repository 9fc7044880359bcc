package record

import (
	"strings"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
)

// The backend fields of a TrafficPolicy.
const (
	FieldConnectTimeout = "connectTimeout"
	FieldKeepalive      = "tcpKeepalive"
	FieldCircuitBreaker = "circuitBreaker"
	FieldLoadBalancing  = "loadBalancing"
	FieldIdleTimeout    = "connectionIdleTimeout"
	FieldHealthCheck    = "healthCheck"
	FieldOutliers       = "outlierDetection"
	FieldProxyProtocol  = "proxyProtocol"
	FieldUnverifiedTLS  = "unverifiedTLS"
	FieldSendTo         = "sendTo"
)

// Role says how Envoy calls a helper backend, such as an authorization server. Envoy sends such a backend requests of
// its own, instead of proxying client requests to it.
type Role string

// The roles.
const (
	RoleServer  Role = backendref.RoleServer  // Envoy calls the backend directly, as for ExternalAuth
	RoleForward Role = backendref.RoleForward // Envoy calls the backend through its forward-auth listener

	RolePicker    Role = backendref.RolePicker    // the endpoint picker of an InferencePool
	RoleProcessor Role = backendref.RoleProcessor // the external processor of a RouteFilter
)

// Processes reports whether Envoy calls a backend with this role by its protocol for external processing.
func (r Role) Processes() bool { return r == RolePicker || r == RoleProcessor }

// ExportName returns the name of the export records that a backend imports, or that would export it.
func (k Key) ExportName() string {
	kind, name := k.BackendObject()
	return backendref.Target(backendref.Named(kind).ExportedAs, name)
}

// Role returns the role in which Envoy calls the backend with this key, or "" if there is none. The role is encoded in
// the key's Name: see backendref.Parse.
func (k Key) Role() Role {
	name, _ := backendref.Parse(k.Name)
	if name.Role == backendref.RoleWatchedServer {
		return RoleServer
	}
	return Role(name.Role)
}

// Takes reports whether a backend field of a TrafficPolicy applies to the backend with this key.
func (k Key) Takes(field string) bool {
	name, _ := backendref.Parse(k.Name)
	switch {
	case name.Consumer == backendref.ConsumerUDP:
		return false
	case backendref.Named(name.Kind).Settings[field] == backendref.No:
		// Exclude the field only if the backend kind's Settings say No explicitly. A field from a later release has no
		// entry in Settings, and so is not excluded here.
		return false
	case name.Mirror:
		// A mirror takes only the PROXY protocol setting. It keeps its own limits, so that it cannot slow clients down.
		return field == FieldProxyProtocol
	default:
		return name.Consumer != backendref.ConsumerTCP || field != FieldIdleTimeout
	}
}

// BackendLabels splits an Envoy cluster name, as ClusterName returns it, into metric labels. variant is everything
// after the port, and is empty for an Envoy cluster that is not a backend.
func BackendLabels(cluster string) (namespace, kind, name, port, variant string) {
	_, namespace, text, _ := backendref.SplitClusterName(cluster)
	kind, name, port, variant = backendref.Labels(text)
	if consumer, ok := strings.CutPrefix(variant, backendref.RoleWatchedServer+"/"); ok {
		variant = backendref.RoleServer + "/" + consumer // Earlier releases use these label values.
	}
	return namespace, kind, name, port, variant
}

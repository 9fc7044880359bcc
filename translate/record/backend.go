package record

import "github.com/fleetgate/fleetgate/translate/internal/backendref"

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

// Role says how Envoy calls a server by itself.
type Role string

// The roles.
const (
	RoleServer  Role = backendref.RoleServer  // Envoy calls the backend directly, as for ExternalAuth
	RoleForward Role = backendref.RoleForward // Envoy calls the backend through the asker, for forward authentication
)

// Role returns the role in the name of a backend, where it precedes the consumer; "" = the name has none.
func (k Key) Role() Role {
	name, _ := backendref.Parse(k.Name)
	return Role(name.Role)
}

// Takes reports whether a backend field of a TrafficPolicy applies to the backend with this key.
func (k Key) Takes(field string) bool {
	name, _ := backendref.Parse(k.Name)
	switch {
	case name.Consumer == backendref.ConsumerUDP:
		return false
	case backendref.Named(name.Kind).Settings[field] == backendref.No: // A field of a later release has no answer.
		return false
	case name.Mirror:
		return field == FieldProxyProtocol // its own limits keep it from slowing clients down
	default:
		return name.Consumer != backendref.ConsumerTCP || field != FieldIdleTimeout
	}
}

// BackendLabels cuts a result of ClusterName into the labels of metrics. variant is all that follows the port, and is
// empty for an Envoy cluster that is no backend.
func BackendLabels(cluster string) (namespace, kind, name, port, variant string) {
	_, namespace, text, _ := backendref.CutCluster(cluster)
	kind, name, port, variant = backendref.Labels(text)
	return namespace, kind, name, port, variant
}

// Package v1alpha1 has the policies of the API group fleetgate.io/v1alpha1: AccessPolicy, TrafficPolicy and
// RouteFilter. `make generate` makes their CRDs and deep copies.
//
// +groupName=fleetgate.io
// +kubebuilder:object:generate=true
package v1alpha1

// The API group and version, and the kinds.
const (
	Group   = "fleetgate.io"
	Version = "v1alpha1"

	KindAccess      = "AccessPolicy"
	KindTraffic     = "TrafficPolicy"
	KindRouteFilter = "RouteFilter"
)

// KeyRef names one key of a ConfigMap or Secret in the same namespace.
type KeyRef struct {
	// name is the name of the object.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// key is the key in the object's data. It can be left out if the object has only one key, except in clientIDRef.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Key string `json:"key,omitempty"`
}

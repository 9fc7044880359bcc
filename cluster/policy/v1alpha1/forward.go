package v1alpha1

import gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

// Forward lets a server decide about each request.
type Forward struct {
	// backendRef is the server.
	BackendRef gatewayv1.BackendObjectReference `json:"backendRef"`
}

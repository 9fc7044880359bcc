package v1alpha1

import gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

// Basic checks users and passwords (RFC 7617).
type Basic struct {
	// secretRef names a Secret with an htpasswd file. The default key is auth, .htpasswd, or the Secret's only key.
	SecretRef KeyRef `json:"secretRef"`
	// realm is the name under which browsers remember the password. The default is Restricted.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[ !#-\[\]-~]*$`
	Realm string `json:"realm,omitempty"`
	// userHeader is the header in which backends get the user's name. It replaces a client's own header of that name.
	// The default is no header.
	UserHeader gatewayv1.HTTPHeaderName `json:"userHeader,omitempty"`
	// forwardCredentials passes the Authorization header on to the backend.
	ForwardCredentials bool `json:"forwardCredentials,omitempty"`
}

// APIKey checks API keys.
type APIKey struct {
	// secretRef names a Secret with one entry for each client. The entry's key is the client's name, and its value is
	// the API key.
	SecretRef SecretName `json:"secretRef"`
	// from lists the places in a request where Envoy looks for the API key. The first key that is found is checked. The
	// default is the header X-API-Key, and then Authorization.
	// +kubebuilder:validation:MaxItems=8
	// +listType=atomic
	From []APIKeySource `json:"from,omitempty"`
	// clientHeader is the header in which backends get the client's name. It replaces a client's own header of that
	// name. The default is no header.
	ClientHeader gatewayv1.HTTPHeaderName `json:"clientHeader,omitempty"`
	// forwardCredentials passes the API key on to the backend.
	ForwardCredentials bool `json:"forwardCredentials,omitempty"`
}

// SecretName names a Secret in the same namespace.
type SecretName struct {
	// name is the name of the Secret.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
}

// APIKeySource is exactly one place in a request.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:MaxProperties=1
type APIKeySource struct {
	// header is the name of a header. In Authorization, the key follows the word Bearer.
	Header gatewayv1.HTTPHeaderName `json:"header,omitempty"`
	// query is the name of a query parameter.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9._~-]+$`
	Query string `json:"query,omitempty"`
	// cookie is the name of a cookie.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9._~-]+$`
	Cookie string `json:"cookie,omitempty"`
}

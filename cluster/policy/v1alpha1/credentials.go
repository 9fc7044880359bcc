package v1alpha1

import gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

// Basic checks users and passwords (RFC 7617).
type Basic struct {
	// secretRef names a Secret with an htpasswd file. Without a key, that is auth, .htpasswd or the only one.
	SecretRef KeyRef `json:"secretRef"`
	// realm is the name under which browsers remember the password. The default is Restricted.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[ !#-\[\]-~]*$`
	Realm string `json:"realm,omitempty"`
	// userHeader is a header in which backends get the user's name. It replaces one that the client sent.
	UserHeader gatewayv1.HTTPHeaderName `json:"userHeader,omitempty"`
	// forwardCredentials leaves the header Authorization in the request.
	ForwardCredentials bool `json:"forwardCredentials,omitempty"`
}

// APIKey checks keys.
type APIKey struct {
	// secretRef names a Secret whose keys are the names of clients, and whose values are their API keys.
	SecretRef SecretName `json:"secretRef"`
	// from lists where a request may have its key. The first place that has one counts. The default is the header
	// X-API-Key, and then Authorization.
	// +kubebuilder:validation:MaxItems=8
	// +listType=atomic
	From []APIKeySource `json:"from,omitempty"`
	// clientHeader is a header in which backends get the client's name. It replaces one that the client sent.
	ClientHeader gatewayv1.HTTPHeaderName `json:"clientHeader,omitempty"`
	// forwardCredentials leaves the key in the request.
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

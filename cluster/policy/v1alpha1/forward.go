package v1alpha1

import gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

// Forward lets an HTTP server decide about each request. Any status from 200 to 299 admits it. Other responses go to
// the client, and a server that fails or takes over 10 seconds results in 503.
type Forward struct {
	// backendRef is the server. In another namespace, it needs a ReferenceGrant from AccessPolicy.
	BackendRef gatewayv1.BackendObjectReference `json:"backendRef"`
	// path is what the proxy asks for with GET, such as /oauth2/auth. It may have a query. The default is /.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^/`
	Path string `json:"path,omitempty"`
	// requestHeaders are sent to the server besides Authorization, Cookie, Accept and the other usual ones.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:Pattern=`^[-A-Za-z0-9_.]+$`
	// +listType=set
	RequestHeaders []string `json:"requestHeaders,omitempty"`
	// responseHeaders of the server are passed to the backend. Those of a client with these names are removed, except for
	// Authorization and Cookie.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:Pattern=`^[-A-Za-z0-9_.]+$`
	// +listType=set
	ResponseHeaders []string `json:"responseHeaders,omitempty"`
	// signIn redirects browsers if the server answers 401.
	SignIn *SignIn `json:"signIn,omitempty"`
}

// SignIn is the page at which users log in.
type SignIn struct {
	// url is a URL, or a path on the host of the request, such as /oauth2/start.
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^(https?://[^/]|/[^/]|/$)`
	URL string `json:"url"`
	// returnParameter is the query parameter that gets the URL of the request. The default is rd.
	// +kubebuilder:validation:MaxLength=64
	ReturnParameter string `json:"returnParameter,omitempty"`
}

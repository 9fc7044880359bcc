package v1alpha1

import gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

// Forward lets an HTTP authorization server decide about each request. A status from 200 to 299 allows the request. The
// client gets 503 if the server fails or takes over 10 seconds, and otherwise gets the server's response.
type Forward struct {
	// backendRef is the authorization server. A server in another namespace needs a ReferenceGrant from the kind
	// AccessPolicy.
	BackendRef gatewayv1.BackendObjectReference `json:"backendRef"`
	// path is the path of the auth check, such as /oauth2/auth. It may have a query. The default is /.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^/`
	Path string `json:"path,omitempty"`
	// requestHeaders are further headers to send to the server. The server always gets Authorization, Cookie, Accept
	// and a few other common headers.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:Pattern=`^[-A-Za-z0-9_.]+$`
	// +listType=set
	RequestHeaders []string `json:"requestHeaders,omitempty"`
	// responseHeaders are the headers of the server's response that the backend gets. Envoy removes a client's own
	// headers with these names, except Authorization and Cookie.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:Pattern=`^[-A-Za-z0-9_.]+$`
	// +listType=set
	ResponseHeaders []string `json:"responseHeaders,omitempty"`
	// signIn redirects browsers to a sign-in page if the server answers 401.
	SignIn *SignIn `json:"signIn,omitempty"`
}

// SignIn is the page at which users log in.
type SignIn struct {
	// url is the address of the sign-in page. It can also be a path on the request's host, such as /oauth2/start.
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^(https?://[^/]|/[^/]|/$)`
	URL string `json:"url"`
	// returnParameter is the query parameter that passes the original URL to the sign-in page, or only its path and
	// query if url is a path. The default is rd.
	// +kubebuilder:validation:MaxLength=64
	ReturnParameter string `json:"returnParameter,omitempty"`
}

package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// RouteFilter is a filter that a route rule names with the type ExtensionRef. While the filter is missing or invalid,
// the rule answers 500, and the route's status says why.
// +kubebuilder:object:root=true
// +kubebuilder:resource:categories=gateway-api
type RouteFilter struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec RouteFilterSpec `json:"spec"`
}

// RouteFilterList is a list of objects of the kind RouteFilter.
// +kubebuilder:object:root=true
type RouteFilterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []RouteFilter `json:"items"`
}

// RouteFilterSpec is exactly one filter.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:MaxProperties=1
type RouteFilterSpec struct {
	// regexRewrite rewrites the path that the backend gets, or the path of a redirect.
	// +optional
	RegexRewrite *RegexRewrite `json:"regexRewrite,omitempty"`
	// directResponse answers requests in place of the rule's backends.
	// +optional
	DirectResponse *DirectResponse `json:"directResponse,omitempty"`
	// cors sets the CORS policy for the gRPC-Web requests of a GRPCRoute. It has the fields of an HTTPRoute's CORS
	// filter.
	// +kubebuilder:validation:XValidation:rule="!has(self.maxAge) || self.maxAge <= 2147483647",message="maxAge must be at most 2147483647"
	// +optional
	CORS *gatewayv1.HTTPCORSFilter `json:"cors,omitempty"`
	// externalProcessor sends requests or responses to a gRPC server that may change them. It is not access control.
	// +optional
	ExternalProcessor *ExternalProcessor `json:"externalProcessor,omitempty"`
}

// RegexRewrite replaces the beginning of a path, and keeps the rest of the path and the query. A path that does not
// match stays unchanged.
type RegexRewrite struct {
	// pattern is an RE2 expression that matches from the beginning of the path, such as ^/api/(.*).
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Pattern string `json:"pattern"`
	// replacement replaces the matched part of the path. It begins with a slash, and has no query. $1 to $9 stand for
	// the groups of the pattern; write ${1} if a digit follows. $$ is a dollar sign.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^/[^?#]*$`
	Replacement string `json:"replacement"`
}

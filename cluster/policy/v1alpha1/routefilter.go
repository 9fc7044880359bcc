package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// RouteFilter is a filter that a rule names with the type ExtensionRef. The rule answers 500 while it is missing or
// invalid, and the status of the route says why.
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
	// regexRewrite changes the path of requests.
	RegexRewrite *RegexRewrite `json:"regexRewrite,omitempty"`
}

// RegexRewrite replaces a path that matches a regular expression.
type RegexRewrite struct {
	// pattern is an RE2 expression.
	Pattern string `json:"pattern"`
	// replacement may refer to the groups of the pattern as $1 to $9.
	Replacement string `json:"replacement"`
}

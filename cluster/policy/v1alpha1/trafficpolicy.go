package v1alpha1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// TrafficPolicy configures how Envoy handles requests, responses and backends. For each field of the spec, the most
// specific policy that sets the field wins.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=gateway-api
// +kubebuilder:metadata:labels="gateway.networking.k8s.io/policy=inherited"
// +kubebuilder:printcolumn:name=Accepted,type=string,JSONPath=`.status.ancestors[*].conditions[?(@.type=="Accepted")].status`
// +kubebuilder:printcolumn:name=Programmed,type=string,JSONPath=`.status.ancestors[*].conditions[?(@.type=="Programmed")].status`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
type TrafficPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec TrafficPolicySpec `json:"spec"`
	// +optional
	Status gatewayv1.PolicyStatus `json:"status,omitzero"`
}

// TrafficPolicyList is a list of objects of the kind TrafficPolicy.
// +kubebuilder:object:root=true
type TrafficPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []TrafficPolicy `json:"items"`
}

// TrafficPolicySpec holds independent settings.
// +kubebuilder:validation:XValidation:rule="!has(self.unverifiedTLS) && !has(self.sendTo) || self.targetRefs.all(t, t.kind == 'Service')",message="unverifiedTLS and sendTo need targets of the kind Service"
// +kubebuilder:validation:XValidation:rule="!has(self.retry) || !has(self.retry.safeMethodsOnly) || !self.retry.safeMethodsOnly || self.targetRefs.all(t, t.kind == 'Gateway')",message="retry.safeMethodsOnly needs targets of the kind Gateway"
type TrafficPolicySpec struct {
	// targetRefs are Gateways, ListenerSets, HTTPRoutes, GRPCRoutes, Services and XBackends in the policy's namespace.
	// With sectionName, the policy applies to one listener, named rule or named port.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	TargetRefs []gatewayv1.LocalPolicyTargetReferenceWithSectionName `json:"targetRefs"`
	// maxRequestBody is the maximum size of a request body, such as 10Mi, and at most 1Pi. A larger body gets 413. All
	// messages of a gRPC call count together, and WebSocket messages do not count. 0 removes the limit of a less
	// specific policy. The default is no limit.
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Pattern=`^\+?([0-9]{1,30}(\.[0-9]{0,30})?|\.[0-9]{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$`
	// +kubebuilder:validation:XValidation:rule="type(self) == string || self >= 0 && self <= 1125899906842624",message="must be from 0 to 1Pi"
	// +optional
	MaxRequestBody *resource.Quantity `json:"maxRequestBody,omitempty"`
	// compression lists the algorithms that compress responses, in order of preference. An empty list disables the
	// compression of a less specific policy. The default is no compression.
	// +kubebuilder:validation:MaxItems=3
	// +listType=set
	// +optional
	Compression *[]Compression `json:"compression,omitempty"`
	// errorPages replace the bodies of error responses, both from backends and from Envoy. All pages together have at
	// most 32 KiB. An empty list disables the pages of a less specific policy. The default is no pages.
	// +kubebuilder:validation:MaxItems=8
	// +listType=atomic
	// +optional
	ErrorPages *[]ErrorPage `json:"errorPages,omitempty"`
	// grpcWeb translates the gRPC-Web requests of browsers to gRPC.
	// +optional
	GRPCWeb *bool `json:"grpcWeb,omitempty"`
	// streamIdleTimeout ends a request, gRPC stream or WebSocket that is idle in both directions for this long. 0s
	// disables the timeout. If a route rule has longer timeouts, they apply instead. The default is 5m.
	// +optional
	StreamIdleTimeout *gatewayv1.Duration `json:"streamIdleTimeout,omitempty"`
	// upgrades lists the HTTP upgrade protocols that are allowed in addition to WebSocket. An empty list disables the
	// upgrades of a less specific policy. The default is only WebSocket.
	// +kubebuilder:validation:MaxItems=3
	// +listType=set
	// +optional
	Upgrades *[]Upgrade `json:"upgrades,omitempty"`
	// responseHeaders changes the headers of the responses of a Gateway, a ListenerSet or a listener, both from
	// backends and from Envoy. A rule's ResponseHeaderModifier wins for the headers that it names. All names and values
	// together have at most 4 KiB. An empty object disables the changes of a less specific policy.
	// +optional
	ResponseHeaders *ResponseHeaders `json:"responseHeaders,omitempty"`
	// timeouts applies to the rules of HTTPRoutes and GRPCRoutes that have no timeouts of their own. The default is no
	// limit.
	// +optional
	Timeouts *Timeouts `json:"timeouts,omitempty"`
	// retry applies to the rules of HTTPRoutes and GRPCRoutes that have no retry of their own. It has no effect on a
	// ListenerSet or a single listener.
	// +optional
	Retry *Retry `json:"retry,omitempty"`

	BackendSettings `json:",inline"`
}

// ResponseHeaders lists changes to the headers of responses.
type ResponseHeaders struct {
	// set replaces headers, or adds them if they are missing.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	// +optional
	Set []Header `json:"set,omitempty"`
	// add appends values to headers.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	// +optional
	Add []Header `json:"add,omitempty"`
	// remove lists the headers to remove, such as Server.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	// +optional
	Remove []gatewayv1.HTTPHeaderName `json:"remove,omitempty"`
}

// Header is a header with a fixed value.
type Header struct {
	// name is the name of the header.
	Name gatewayv1.HTTPHeaderName `json:"name"`
	// value is the value of the header.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=4096
	Value string `json:"value"`
}

// Timeouts has the fields of the timeouts of an HTTPRoute's rule.
// +kubebuilder:validation:MinProperties=1
type Timeouts struct {
	// request is the time for the whole request, including retries and a streamed response. 0s means no limit.
	// +optional
	Request *gatewayv1.Duration `json:"request,omitempty"`
	// backendRequest is the time for each attempt. 0s means no limit.
	// +optional
	BackendRequest *gatewayv1.Duration `json:"backendRequest,omitempty"`
}

// Retry has the fields of the retry of an HTTPRoute's rule.
type Retry struct {
	// attempts is the number of retries after the first attempt. 0 disables all retries. The default is 1.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	// +optional
	Attempts *int32 `json:"attempts,omitempty"`
	// codes are the statuses to retry.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:Minimum=400
	// +kubebuilder:validation:items:Maximum=599
	// +listType=set
	// +optional
	Codes []int32 `json:"codes,omitempty"`
	// backoff is the base of an exponential backoff with jitter. The default is 1ms.
	// +optional
	Backoff *gatewayv1.Duration `json:"backoff,omitempty"`
	// safeMethodsOnly retries a request that a backend has received only if its method is GET, HEAD or OPTIONS. It
	// needs Gateways as targets.
	// +optional
	SafeMethodsOnly bool `json:"safeMethodsOnly,omitempty"`
}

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

	BackendSettings `json:",inline"`
}

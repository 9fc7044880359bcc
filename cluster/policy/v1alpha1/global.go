package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Global is atomic because server-side apply turns a granular object that loses its last field into null, which the API
// server refuses. Nobody could then end an emergency by applying "global: {}".

// Global says where and when a policy for all clusters applies.
// +structType=atomic
type Global struct {
	// clusterSelector selects member clusters by label. Each cluster has its name in the label fleetgate.io/cluster.
	// The default is all clusters.
	ClusterSelector *metav1.LabelSelector `json:"clusterSelector,omitempty"`
	// gatewaySelector selects Gateways by label. A Gateway's owner can change its labels. The default is all Gateways.
	GatewaySelector *metav1.LabelSelector `json:"gatewaySelector,omitempty"`
	// until is the time at which the policy expires, such as 2030-01-31T18:00:00Z. The default is no expiry.
	Until *metav1.Time `json:"until,omitempty"`
	// emergency sends each version of the policy to all clusters at once, and does not count what it refuses.
	Emergency bool `json:"emergency,omitempty"`
	// soakSeconds is how long a wave of clusters must run a new version before the next wave gets it. The default is
	// 10.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=3600
	SoakSeconds *int32 `json:"soakSeconds,omitempty"`
	// maxRefusedPercent takes a new version back if, at a Gateway, it refuses more than this share of the requests
	// that the previous version allowed. Only 100 allows a version that denies every request. The default is 10.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	MaxRefusedPercent *int32 `json:"maxRefusedPercent,omitempty"`
}

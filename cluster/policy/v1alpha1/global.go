package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Global says where and when a policy for all clusters applies.
type Global struct {
	// clusterSelector selects member clusters by label. Each cluster has its name in the label fleetgate.io/cluster.
	// The default is all clusters.
	ClusterSelector *metav1.LabelSelector `json:"clusterSelector,omitempty"`
	// gatewaySelector selects Gateways by label. A Gateway's owner can change its labels. The default is all Gateways.
	GatewaySelector *metav1.LabelSelector `json:"gatewaySelector,omitempty"`
	// until is the time at which the policy expires, such as 2030-01-31T18:00:00Z. The default is no expiry.
	Until *metav1.Time `json:"until,omitempty"`
	// emergency sends each version of the policy to all clusters at once, instead of one cluster after another.
	Emergency bool `json:"emergency,omitempty"`
	// soakSeconds is how long the Envoys of a cluster must run a new version before the next cluster gets it. The
	// default is 10.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=3600
	SoakSeconds *int32 `json:"soakSeconds,omitempty"`
}

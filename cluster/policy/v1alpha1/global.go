package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Global says where and when a policy for all clusters applies.
type Global struct {
	// clusterSelector selects member clusters by their labels. Each has its name in the label fleetgate.io/cluster.
	// Without it, all are selected.
	ClusterSelector *metav1.LabelSelector `json:"clusterSelector,omitempty"`
	// gatewaySelector selects Gateways by their labels, which their owners can change. Without it, all are selected.
	GatewaySelector *metav1.LabelSelector `json:"gatewaySelector,omitempty"`
	// until is the time at which the policy ends, such as 2030-01-31T18:00:00Z.
	Until *metav1.Time `json:"until,omitempty"`
	// emergency sends each version to all clusters at once, and not in the order of rollouts.
	Emergency bool `json:"emergency,omitempty"`
	// soakSeconds is how long the Envoys of a cluster must run a new version before the next cluster gets it. The
	// default is 10.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=3600
	SoakSeconds *int32 `json:"soakSeconds,omitempty"`
}

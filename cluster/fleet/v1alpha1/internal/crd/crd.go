// Package crd is what `make generate` makes the CRD of EnvoyFleet from. No program imports it.
//
// Some fields of EnvoyFleetSpec have types of Kubernetes, whose own schemas would be ten times the size of the CRD,
// and would drop the fields that later versions of Kubernetes add. This package gives them shorter ones.
//
// +groupName=fleetgate.io
// +versionName=v1alpha1
package crd

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// EnvoyFleet configures how the Envoys of a Gateway run. A GatewayClass refers to one in spec.parametersRef, and a
// Gateway to one of its own namespace in spec.infrastructure.parametersRef. If both exist, each field of the spec is
// taken as a whole from the Gateway's EnvoyFleet if it is set there, otherwise from the GatewayClass's; replicas,
// autoscaling and kind DaemonSet count as one field. The fields image, service, pod, placement, scopedRoutes and
// allowed can only be set in the EnvoyFleet of a GatewayClass.
//
// +kubebuilder:resource:shortName=ef,categories=gateway-api
// +kubebuilder:printcolumn:name=Kind,type=string,JSONPath=`.spec.kind`
// +kubebuilder:printcolumn:name=Replicas,type=integer,JSONPath=`.spec.replicas`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
type EnvoyFleet struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec Spec `json:"spec,omitempty"`
}

// These types are merged into the schema of EnvoyFleetSpec. A comment on one would replace the description there.
type (
	Spec struct {
		v1alpha1.EnvoyFleetSpec `json:",inline"`

		ImagePullSecrets []Secret  `json:"imagePullSecrets,omitempty"`
		Resources        Resources `json:"resources,omitempty"`
		Placement        Placement `json:"placement,omitempty"`
	}

	Secret struct {
		// name is the name of the Secret.
		// +kubebuilder:validation:MaxLength=253
		// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
		Name string `json:"name"`
	}

	Resources struct {
		// limits are the most that the container may use.
		// +kubebuilder:validation:MaxProperties=16
		Limits map[string]Quantity `json:"limits,omitempty"`
		// requests are what the node reserves for the container.
		// +kubebuilder:validation:MaxProperties=16
		Requests map[string]Quantity `json:"requests,omitempty"`
	}

	// +kubebuilder:validation:Type=""
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Pattern=`^\+?([0-9]{1,30}(\.[0-9]{0,30})?|\.[0-9]{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$`
	// +kubebuilder:validation:XValidation:rule="type(self) == string || self >= 0 && self <= 9223372036854775807",message="must not be negative"
	Quantity string

	Placement struct {
		// tolerations are the taints of nodes that the pods tolerate.
		Tolerations []Object `json:"tolerations,omitempty"`
		// affinity contains the scheduling constraints of the pods.
		Affinity Object `json:"affinity,omitempty"`
		// topologySpreadConstraints configure how pods are spread. By default, they are spread over nodes and zones if
		// possible.
		TopologySpreadConstraints []Object `json:"topologySpreadConstraints,omitempty"`
	}

	// +kubebuilder:pruning:PreserveUnknownFields
	Object struct{}
)

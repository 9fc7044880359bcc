package v1alpha1

// Addresses restricts clients by address. Behind a load balancer, set clientIPDetection in the EnvoyFleet.
// +kubebuilder:validation:MinProperties=1
type Addresses struct {
	// allow lists the only IP addresses and CIDR ranges that are allowed. The default is all addresses.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=49
	// +kubebuilder:validation:items:XValidation:rule="self.matches('^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$')",message="must be an address or a range, such as 192.0.2.0/24"
	// +listType=atomic
	Allow []string `json:"allow,omitempty"`
	// deny lists IP addresses and CIDR ranges that are denied, even if allow includes them.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=49
	// +kubebuilder:validation:items:XValidation:rule="self.matches('^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$')",message="must be an address or a range, such as 192.0.2.0/24"
	// +listType=atomic
	Deny []string `json:"deny,omitempty"`
}

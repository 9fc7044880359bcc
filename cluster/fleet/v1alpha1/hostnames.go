// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// AllowedHostnames says which hostnames the namespaces other than the Gateway's may use.
type AllowedHostnames struct {
	// byNamespace maps the name of a namespace to its hostnames. "*.example.com" stands for all names below
	// example.com, and "*" for any name.
	ByNamespace map[string]HostnamePatterns `json:"byNamespace,omitempty"`
	// bySelector gives hostnames to all namespaces with certain labels.
	// +kubebuilder:validation:MaxItems=32
	BySelector []SelectedHostnames `json:"bySelector,omitempty"`
}

// SelectedHostnames gives hostnames to the namespaces that a selector selects.
type SelectedHostnames struct {
	// selector selects namespaces by label. {} selects all.
	// +kubebuilder:validation:Required
	Selector *metav1.LabelSelector `json:"selector"`
	// hostnames are written as in byNamespace. The label {namespace} stands for the name of the namespace, as in
	// "*.{namespace}.example.com".
	// +kubebuilder:validation:Required
	Hostnames HostnamePatterns `json:"hostnames"`
}

// HostnamePatterns is a list of hostnames and wildcards.
//
// +kubebuilder:validation:MaxItems=256
// +kubebuilder:validation:items:MaxLength=253
// +kubebuilder:validation:items:Pattern=`^(\*|(\*\.)?([a-z0-9]([-a-z0-9]*[a-z0-9])?|\{namespace\})(\.([a-z0-9]([-a-z0-9]*[a-z0-9])?|\{namespace\}))*)$`
type HostnamePatterns []string

// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// Firewall lets a web application firewall inspect each request.
type Firewall struct {
	// backendRef is the server that runs `fleetgate firewall`. A server in another namespace needs a ReferenceGrant
	// from the kind AccessPolicy. In a global policy, it is a Service that every selected cluster must have.
	BackendRef gatewayv1.BackendObjectReference `json:"backendRef"`
	// maxBody is the size of the largest body that is inspected, at most 128Ki. With 0, only headers are inspected.
	// Binary bodies, such as those of gRPC and images, are neither inspected nor limited, unless they begin like JSON,
	// XML or a form. The default is 64Ki.
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:Pattern=`^[0-9]{1,6}(Ki|k)?$`
	// +kubebuilder:validation:XValidation:rule="type(self) == string || self >= 0 && self <= 131072",message="must be from 0 to 128Ki"
	// +optional
	MaxBody *resource.Quantity `json:"maxBody,omitempty"`
	// largerBodies says what happens to a request whose body exceeds maxBody. With Refuse, it gets 413. With
	// CheckHeaders, its body passes uninspected. The default is Refuse.
	LargerBodies LargerBodies `json:"largerBodies,omitempty"`
	// exemptions turn off rules of the firewall. They have no effect on any other policy.
	// +kubebuilder:validation:MaxItems=32
	// +listType=atomic
	Exemptions []FirewallExemption `json:"exemptions,omitempty"`
}

// LargerBodies says what a firewall does with a request whose body is too large to inspect.
// +kubebuilder:validation:Enum=Refuse;CheckHeaders
type LargerBodies string

// The values of LargerBodies.
const (
	LargerRefuse       LargerBodies = "Refuse"
	LargerCheckHeaders LargerBodies = "CheckHeaders"
)

// FirewallExemption turns off some rules of a firewall, for whole requests or for the parts that it names.
// +kubebuilder:validation:XValidation:rule="has(self.rules) ? !has(self.fromRules) && !has(self.arguments) && !has(self.cookies) && !has(self.headers) : has(self.arguments) || has(self.cookies) || has(self.headers)",message="set either rules, or arguments, cookies or headers with optional fromRules"
type FirewallExemption struct {
	// rules are the IDs of the rules that are off for whole requests, as the access log shows them.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:Minimum=1
	// +kubebuilder:validation:items:Maximum=999999999
	// +listType=atomic
	Rules []int32 `json:"rules,omitempty"`

	// An exemption for parts of a request never has the field rules. The CRD of v0.5.0 drops all other fields, and what
	// remains must not turn a rule off for whole requests.

	// fromRules are the IDs of the rules that skip the named arguments, cookies and headers. The default is all rules.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:Minimum=1
	// +kubebuilder:validation:items:Maximum=999999999
	// +listType=atomic
	FromRules []int32 `json:"fromRules,omitempty"`
	// arguments names the exempt values of a query, a form or JSON, such as json.user.password. In all names, case is
	// ignored, and * stands for any text.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=128
	// +listType=atomic
	Arguments []string `json:"arguments,omitempty"`
	// cookies names the exempt cookies.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=128
	// +listType=atomic
	Cookies []string `json:"cookies,omitempty"`
	// headers names the exempt headers.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=128
	// +listType=atomic
	Headers []string `json:"headers,omitempty"`
	// route limits the exemption to the requests of one route. The default is all requests.
	Route *ExemptRoute `json:"route,omitempty"`
}

// ExemptRoute names a route.
type ExemptRoute struct {
	// kind is HTTPRoute or GRPCRoute. The default is HTTPRoute.
	// +kubebuilder:validation:Enum=HTTPRoute;GRPCRoute
	Kind string `json:"kind,omitempty"`
	// namespace is the route's namespace. The default is the policy's namespace.
	Namespace gatewayv1.Namespace `json:"namespace,omitempty"`
	// name is the route's name.
	Name gatewayv1.ObjectName `json:"name"`
}

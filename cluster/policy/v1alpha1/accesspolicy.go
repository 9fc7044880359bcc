package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// AccessPolicy says who may send requests, and how often. A request must pass the policy of its Gateway, that of its
// ListenerSet and that of its route. If a policy is invalid, its targets answer 500.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=gateway-api
// +kubebuilder:metadata:labels="gateway.networking.k8s.io/policy=inherited"
// +kubebuilder:printcolumn:name=Accepted,type=string,JSONPath=`.status.ancestors[*].conditions[?(@.type=="Accepted")].status`
// +kubebuilder:printcolumn:name=Programmed,type=string,JSONPath=`.status.ancestors[*].conditions[?(@.type=="Programmed")].status`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
type AccessPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec AccessPolicySpec `json:"spec"`
	// +optional
	Status gatewayv1.PolicyStatus `json:"status,omitzero"`
}

// AccessPolicyList is a list of objects of the kind AccessPolicy.
// +kubebuilder:object:root=true
type AccessPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []AccessPolicy `json:"items"`
}

// AccessPolicySpec is what a request must pass.
// +kubebuilder:validation:XValidation:rule="!has(self.claims) || has(self.authentication) && (has(self.authentication.jwt) || has(self.authentication.oidc))",message="claims need authentication.jwt or authentication.oidc"
// +kubebuilder:validation:XValidation:rule="!has(self.rateLimits) || self.rateLimits.all(l, !has(l.by) || l.by.type != 'Claim') || has(self.authentication) && (has(self.authentication.jwt) || has(self.authentication.oidc))",message="a rate limit by Claim needs authentication.jwt or authentication.oidc"
// +kubebuilder:validation:XValidation:rule="(has(self.public) && self.public) != (has(self.addresses) || has(self.authentication) || has(self.rules) || has(self.rateLimits) && size(self.rateLimits) > 0)",message="set addresses, authentication, rules or rateLimits; or, to admit everybody, only public: true"
// +kubebuilder:validation:XValidation:rule="(!has(self.rules) || self.rules.all(r, !has(r.match) || !has(r.match.claims))) && (!has(self.rateLimits) || self.rateLimits.all(l, !has(l.match) || !has(l.match.claims))) || has(self.authentication) && (has(self.authentication.jwt) || has(self.authentication.oidc))",message="a match with claims needs authentication.jwt or authentication.oidc"
// +kubebuilder:validation:XValidation:rule="has(self.authentication) || !has(self.skipAuthentication) && (!has(self.satisfy) || self.satisfy != 'Any')",message="satisfy: Any and skipAuthentication need authentication"
// +kubebuilder:validation:XValidation:rule="!has(self.authentication) || has(self.satisfy) && self.satisfy == 'Any' || [has(self.authentication.jwt), has(self.authentication.oidc), has(self.authentication.basic), has(self.authentication.apiKey), has(self.authentication.forward)].filter(x, x).size() <= 1",message="several ways to authenticate need satisfy: Any"
// +kubebuilder:validation:XValidation:rule="!has(self.mode) || self.mode != 'Report' || !(has(self.public) && self.public) && (!has(self.authentication) || !has(self.authentication.oidc) && !has(self.authentication.forward))",message="public, oidc and forward have no mode Report"
// +kubebuilder:validation:XValidation:rule="!has(self.global) || !has(self.targetRefs) && !has(self.authentication) && !(has(self.public) && self.public)",message="a global policy has only addresses, rules and rateLimits: remove targetRefs, authentication and public"
// +kubebuilder:validation:XValidation:rule="!has(self.global) || !has(self.rules) || self.rules.exists(r, !has(r.match))",message="the rules of a global policy must say what happens to all other requests: end them with {action: Allow} or {action: Deny}"
type AccessPolicySpec struct {
	// targetRefs are Gateways, ListenerSets and routes of this namespace. With sectionName, the policy applies to one
	// listener or named rule, and replaces the policy of the whole object there. A rule can also name the policy in a
	// filter of type ExtensionRef, and then answers 500 while the policy is missing.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:XValidation:rule="self.all(t, t.group == 'gateway.networking.k8s.io' && t.kind in ['Gateway', 'ListenerSet', 'HTTPRoute', 'GRPCRoute', 'TLSRoute', 'TCPRoute', 'UDPRoute'])",message="a target is a Gateway, a ListenerSet or a route, of the group gateway.networking.k8s.io"
	// +listType=atomic
	// +optional
	TargetRefs []gatewayv1.LocalPolicyTargetReferenceWithSectionName `json:"targetRefs,omitempty"`
	// global applies the policy to Gateways of all member clusters, in addition to their own policies. It counts only
	// in the namespace of the installation, in the home cluster. An invalid edit leaves the last valid version in force.
	Global *Global `json:"global,omitempty"`
	// mode is Enforce by default. With Report, the policy only counts and logs the requests that it would refuse. It
	// then changes no request, replaces no other policy, and closes nothing if it is invalid.
	Mode AccessMode `json:"mode,omitempty"`
	// public makes a policy without checks, as an exception for one listener or rule.
	Public bool `json:"public,omitempty"`
	// addresses restricts the addresses of clients.
	Addresses *Addresses `json:"addresses,omitempty"`
	// authentication says how clients prove who they are.
	Authentication *Authentication `json:"authentication,omitempty"`
	// satisfy is All by default. With Any, a client needs only an address of addresses.allow, or one of the ways of
	// authentication. All other fields still apply.
	Satisfy Satisfy `json:"satisfy,omitempty"`
	// skipAuthentication selects requests that need no credentials, such as CORS preflights. Those that they have are
	// not checked. All other fields still apply, except for claims.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:XValidation:rule="self.all(m, !has(m.claims))",message="a request without authentication has no claims"
	// +listType=atomic
	SkipAuthentication []RequestMatch `json:"skipAuthentication,omitempty"`
	// claims must all hold for the client's token. They do not concern a request that may enter without one.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	Claims []Claim `json:"claims,omitempty"`
	// rules are checked after authentication. The first that matches a request decides. If none does, it gets 403.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:XValidation:rule="size(self) == 0 || self.filter(r, !has(r.match)).size() == (has(self[size(self) - 1].match) ? 0 : 1)",message="a rule without a match takes all requests, so the rules after it are never reached: put it last"
	// +listType=atomic
	Rules []AccessRule `json:"rules,omitempty"`
	// absentClaims says what a Deny rule or a rate limit does with a token or session that lacks a claim of its match.
	// With Match, it takes the request. With Ignore, it does not. If left out, it does not, and the status warns.
	AbsentClaims AbsentClaims `json:"absentClaims,omitempty"`
	// rateLimits must all have room for a request, or it is answered with 429.
	// +kubebuilder:validation:MaxItems=8
	// +listType=atomic
	RateLimits []RateLimit `json:"rateLimits,omitempty"`
}

// AccessMode says whether a policy refuses requests.
// +kubebuilder:validation:Enum=Enforce;Report
type AccessMode string

// The modes of an AccessPolicy.
const (
	ModeEnforce AccessMode = "Enforce"
	ModeReport  AccessMode = "Report"
)

// AbsentClaims says whether a claim that is absent counts against a request.
// +kubebuilder:validation:Enum=Match;Ignore
type AbsentClaims string

// The values of AbsentClaims.
const (
	AbsentMatch  AbsentClaims = "Match"
	AbsentIgnore AbsentClaims = "Ignore"
)

// Satisfy says how many of a policy's ways to enter a client needs.
// +kubebuilder:validation:Enum=All;Any
type Satisfy string

// The values of Satisfy.
const (
	SatisfyAll Satisfy = "All"
	SatisfyAny Satisfy = "Any"
)

// Authentication is one way to authenticate, or several with satisfy: Any.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="!has(self.oidc) || !has(self.forward)",message="set either oidc or forward"
// +kubebuilder:validation:XValidation:rule="!has(self.jwt) || !has(self.jwt.optional) || !self.jwt.optional || !(has(self.oidc) || has(self.basic) || has(self.apiKey) || has(self.forward))",message="an optional token cannot be combined with another way"
type Authentication struct {
	// jwt requires a bearer token.
	JWT *JWT `json:"jwt,omitempty"`
	// oidc sends browsers to an OpenID Connect provider to log in.
	OIDC *OIDC `json:"oidc,omitempty"`
	// basic requires a user and password of an htpasswd file.
	Basic *Basic `json:"basic,omitempty"`
	// apiKey requires one of the keys in a Secret.
	APIKey *APIKey `json:"apiKey,omitempty"`
	// forward asks a server about each request.
	Forward *Forward `json:"forward,omitempty"`
}

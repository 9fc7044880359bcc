package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// AccessPolicy controls who may send requests, and how often. A request must pass the policies of its Gateway, its
// ListenerSet and its route. If a policy is invalid, its targets answer 500.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=gateway-api
// +kubebuilder:metadata:labels="gateway.networking.k8s.io/policy=inherited"
// +kubebuilder:printcolumn:name=Accepted,type=string,JSONPath=`.status.ancestors[*].conditions[?(@.type=="Accepted")].status`
// +kubebuilder:printcolumn:name=Programmed,type=string,JSONPath=`.status.ancestors[*].conditions[?(@.type=="Programmed")].status`
// +kubebuilder:printcolumn:name=Mode,type=string,JSONPath=`.spec.mode`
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

// AccessPolicySpec lists the checks that a request must pass.
// +kubebuilder:validation:XValidation:rule="!has(self.claims) || has(self.authentication) && (has(self.authentication.jwt) || has(self.authentication.oidc))",message="claims need authentication.jwt or authentication.oidc"
// +kubebuilder:validation:XValidation:rule="!has(self.rateLimits) || self.rateLimits.all(l, !has(l.by) || l.by.type != 'Claim') || has(self.authentication) && (has(self.authentication.jwt) || has(self.authentication.oidc))",message="a rate limit by Claim needs authentication.jwt or authentication.oidc"
// +kubebuilder:validation:XValidation:rule="(has(self.public) && self.public) != (has(self.addresses) || has(self.authentication) || has(self.rules) || has(self.firewall) || has(self.rateLimits) && size(self.rateLimits) > 0)",message="set addresses, authentication, rules, rateLimits or firewall; or, to admit everybody, only public: true"
// +kubebuilder:validation:XValidation:rule="(!has(self.rules) || self.rules.all(r, !has(r.match) || !has(r.match.claims))) && (!has(self.rateLimits) || self.rateLimits.all(l, !has(l.match) || !has(l.match.claims))) || has(self.authentication) && (has(self.authentication.jwt) || has(self.authentication.oidc))",message="a match with claims needs authentication.jwt or authentication.oidc"
// +kubebuilder:validation:XValidation:rule="has(self.authentication) || !has(self.skipAuthentication) && (!has(self.satisfy) || self.satisfy != 'Any')",message="satisfy: Any and skipAuthentication need authentication"
// +kubebuilder:validation:XValidation:rule="!has(self.authentication) || has(self.satisfy) && self.satisfy == 'Any' || [has(self.authentication.jwt), has(self.authentication.oidc), has(self.authentication.basic), has(self.authentication.apiKey), has(self.authentication.forward)].filter(x, x).size() <= 1",message="several authentication methods need satisfy: Any"
// +kubebuilder:validation:XValidation:rule="!has(self.mode) || self.mode != 'Report' || !(has(self.public) && self.public) && (!has(self.authentication) || !has(self.authentication.oidc) && !has(self.authentication.forward))",message="public, oidc and forward have no mode Report"
// +kubebuilder:validation:XValidation:rule="!has(self.global) || !has(self.targetRefs) && !has(self.authentication) && !(has(self.public) && self.public)",message="a global policy has only addresses, rules, rateLimits and firewall: remove targetRefs, authentication and public"
// +kubebuilder:validation:XValidation:rule="!has(self.global) || !has(self.rules) || self.rules.exists(r, !has(r.match))",message="the rules of a global policy must say what happens to all other requests: end them with {action: Allow} or {action: Deny}"
type AccessPolicySpec struct {
	// targetRefs are Gateways, ListenerSets and routes in the policy's namespace. With sectionName, the policy applies
	// to one listener or named rule, where it replaces the policy of the whole object. A route rule can instead name
	// the policy in an ExtensionRef filter. That rule answers 500 while the policy is missing.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:XValidation:rule="self.all(t, t.group == 'gateway.networking.k8s.io' && t.kind in ['Gateway', 'ListenerSet', 'HTTPRoute', 'GRPCRoute', 'TLSRoute', 'TCPRoute', 'UDPRoute'])",message="a target is a Gateway, a ListenerSet or a route, of the group gateway.networking.k8s.io"
	// +listType=atomic
	// +optional
	TargetRefs []gatewayv1.LocalPolicyTargetReferenceWithSectionName `json:"targetRefs,omitempty"`
	// global applies the policy to the Gateways of all member clusters, in addition to their own policies. The policy
	// must be in the home cluster, in the installation's namespace. After an invalid edit, the last valid version stays
	// in force.
	Global *Global `json:"global,omitempty"`
	// mode is Enforce, or Report for shadow mode. In Report mode, the policy only counts and logs the requests that it
	// would deny. It changes no request, replaces no other policy, and does not fail closed if it is invalid. The
	// default is Enforce.
	Mode AccessMode `json:"mode,omitempty"`
	// public makes a policy that allows all requests. Use it to exempt one listener or rule from a wider policy.
	Public bool `json:"public,omitempty"`
	// addresses allows or denies requests by the client's IP address.
	Addresses *Addresses `json:"addresses,omitempty"`
	// authentication lists the methods by which clients authenticate.
	Authentication *Authentication `json:"authentication,omitempty"`
	// satisfy says whether a client must pass All checks of its address and credentials, or Any one. With Any, a client
	// needs an address in addresses.allow, or valid credentials for one authentication method. All other fields still
	// apply. The default is All.
	Satisfy Satisfy `json:"satisfy,omitempty"`
	// skipAuthentication selects requests that need no credentials, such as CORS preflights. Their credentials reach
	// the backend unchecked, except for a valid password or API key that is not forwarded. All
	// other fields except claims still apply.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:XValidation:rule="self.all(m, !has(m.claims))",message="a request without authentication has no claims"
	// +listType=atomic
	SkipAuthentication []RequestMatch `json:"skipAuthentication,omitempty"`
	// claims are conditions that the client's token or OIDC session must all meet. They are not checked for a request
	// that is allowed without a token or session.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	Claims []Claim `json:"claims,omitempty"`
	// rules allow or deny requests after authentication. The first rule that matches decides. A request that matches no
	// rule gets 403.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:XValidation:rule="size(self) == 0 || self.filter(r, !has(r.match)).size() == (has(self[size(self) - 1].match) ? 0 : 1)",message="a rule without a match takes all requests, so the rules after it are never reached: put it last"
	// +listType=atomic
	Rules []AccessRule `json:"rules,omitempty"`
	// absentClaims says whether a Deny rule or a rate limit matches a token or session that lacks the claim in its
	// match. With Match it matches, and with Ignore it does not. The default is Ignore, with a warning in the status.
	AbsentClaims AbsentClaims `json:"absentClaims,omitempty"`
	// rateLimits limit how often clients may send requests. A request that exceeds any limit gets 429.
	// +kubebuilder:validation:MaxItems=8
	// +listType=atomic
	RateLimits []RateLimit `json:"rateLimits,omitempty"`
	// firewall lets a web application firewall inspect the requests that pass the other checks. A request that its
	// rules refuse gets 403. All requests get 503 while the firewall does not answer.
	Firewall *Firewall `json:"firewall,omitempty"`
}

// AccessMode says whether a policy denies requests or only reports them.
// +kubebuilder:validation:Enum=Enforce;Report
type AccessMode string

// The modes of an AccessPolicy.
const (
	ModeEnforce AccessMode = "Enforce"
	ModeReport  AccessMode = "Report"
)

// AbsentClaims says whether a missing claim matches a Deny rule or a rate limit.
// +kubebuilder:validation:Enum=Match;Ignore
type AbsentClaims string

// The values of AbsentClaims.
const (
	AbsentMatch  AbsentClaims = "Match"
	AbsentIgnore AbsentClaims = "Ignore"
)

// Satisfy says whether a client must pass both the address check and authentication, or only one.
// +kubebuilder:validation:Enum=All;Any
type Satisfy string

// The values of Satisfy.
const (
	SatisfyAll Satisfy = "All"
	SatisfyAny Satisfy = "Any"
)

// Authentication is one authentication method, or several with satisfy: Any.
// +kubebuilder:validation:MinProperties=1
// +kubebuilder:validation:XValidation:rule="!has(self.oidc) || !has(self.forward)",message="set either oidc or forward"
// +kubebuilder:validation:XValidation:rule="!has(self.jwt) || !has(self.jwt.optional) || !self.jwt.optional || !(has(self.oidc) || has(self.basic) || has(self.apiKey) || has(self.forward))",message="an optional token cannot be combined with another authentication method"
type Authentication struct {
	// jwt requires a JSON Web Token. A request without a valid token gets 401.
	JWT *JWT `json:"jwt,omitempty"`
	// oidc sends browsers to an OpenID Connect provider to log in.
	OIDC *OIDC `json:"oidc,omitempty"`
	// basic requires a user name and password from an htpasswd file.
	Basic *Basic `json:"basic,omitempty"`
	// apiKey requires one of the API keys in a Secret.
	APIKey *APIKey `json:"apiKey,omitempty"`
	// forward lets an external authorization server decide about each request (forward auth).
	Forward *Forward `json:"forward,omitempty"`
}

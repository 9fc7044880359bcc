package v1alpha1

// RateLimit limits the number of requests in a period.
type RateLimit struct {
	// requests is the number of requests that are allowed in each period. They may all arrive in one burst.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10000000
	Requests int32 `json:"requests"`
	// per is the period.
	Per Period `json:"per"`
	// by is the key that identifies a client, so that each client has its own counter. The default is one counter for
	// all requests.
	By *LimitKey `json:"by,omitempty"`
	// match selects the requests that count towards the limit. The default is all requests.
	Match *RequestMatch `json:"match,omitempty"`
	// scope says which Envoys share a counter. With Proxy, each Envoy counts on its own. With Global, the Envoys of all
	// clusters share one counter for policies with the same namespace and name. Global needs a rate limit service.
	// While that service is missing or does not answer, each Envoy counts on its own. The default is Proxy.
	Scope LimitScope `json:"scope,omitempty"`
}

// Period is the period of a rate limit.
// +kubebuilder:validation:Enum=Second;Minute;Hour;Day
type Period string

// LimitScope says which Envoys share a counter.
// +kubebuilder:validation:Enum=Proxy;Global
type LimitScope string

// The scopes of rate limits.
const (
	ScopeProxy  LimitScope = "Proxy"
	ScopeGlobal LimitScope = "Global"
)

// LimitKey identifies the client of a request. Requests that lack the header or claim count as one client.
// +kubebuilder:validation:XValidation:rule="has(self.name) == (self.type != 'Address')",message="the types Header and Claim need a name, and Address has none"
// +kubebuilder:validation:XValidation:rule="self.type != 'Header' || !has(self.name) || self.name.matches('^[A-Za-z0-9_.-]+$')",message="the name of a header consists of letters, digits, '-', '_' and '.'"
type LimitKey struct {
	// type is Address for the client's IPv4 address or IPv6 /64 network, Header for a header of the request, or Claim
	// for a claim of the token that this policy has validated.
	Type LimitKeyType `json:"type"`
	// name is the name of the header or claim. A claim is written as in spec.claims.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9_.:/@#~+\\-]+$`
	Name string `json:"name,omitempty"`
}

// LimitKeyType is the source of a LimitKey.
// +kubebuilder:validation:Enum=Address;Header;Claim
type LimitKeyType string

// The values of LimitKeyType.
const (
	ByAddress LimitKeyType = "Address"
	ByHeader  LimitKeyType = "Header"
	ByClaim   LimitKeyType = "Claim"
)

package v1alpha1

// JWT validates bearer tokens. A request without a valid one is answered with 401.
// +kubebuilder:validation:XValidation:rule="!has(self.forwardToken) || self.forwardToken || !has(self.from) || self.from.all(f, !has(f.cookie))",message="a token in a cookie is always forwarded"
// +kubebuilder:validation:XValidation:rule="!has(self.otherIssuers) || self.otherIssuers.all(o, o.issuer != self.issuer)",message="otherIssuers repeats issuer"
type JWT struct {
	// issuer is the value that the claim iss must have.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Issuer string `json:"issuer"`
	// audiences lists values, one of which the claim aud must be or contain. If it is left out, tokens that the issuer
	// made for other applications are valid too.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	// +listType=atomic
	Audiences []string `json:"audiences,omitempty"`
	// keys are the issuer's public keys.
	Keys Keys `json:"keys"`
	// otherIssuers are trusted too, each with its own audiences and keys. The other fields apply to all issuers.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=7
	// +listType=map
	// +listMapKey=issuer
	OtherIssuers []Issuer `json:"otherIssuers,omitempty"`
	// optional lets a request without a token pass, without the headers of claimHeaders. An invalid one gets 401.
	Optional bool `json:"optional,omitempty"`
	// from lists where a token may be. The default is the header Authorization, after "Bearer ". If a request has
	// different tokens, it is refused.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=4
	// +listType=atomic
	From []TokenSource `json:"from,omitempty"`
	// claimHeaders pass claims on to the backend.
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=header
	ClaimHeaders []ClaimHeader `json:"claimHeaders,omitempty"`
	// forwardToken says whether the backend, and any later policy, gets the token. The default is true.
	ForwardToken *bool `json:"forwardToken,omitempty"`
	// allowNoExpiry accepts tokens without the claim exp, which are valid for as long as their key is.
	AllowNoExpiry bool `json:"allowNoExpiry,omitempty"`
}

// Issuer is a further issuer of tokens.
type Issuer struct {
	// issuer is the value of the claim iss.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Issuer string `json:"issuer"`
	// audiences lists values, one of which the claim aud must be or contain. If it is left out, tokens that this issuer
	// made for other applications are valid too.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	// +listType=atomic
	Audiences []string `json:"audiences,omitempty"`
	// keys are this issuer's public keys.
	Keys Keys `json:"keys"`
}

// Keys says where public keys come from.
// +kubebuilder:validation:XValidation:rule="has(self.url) != has(self.configMapRef)",message="set either url or configMapRef"
// +kubebuilder:validation:XValidation:rule="!has(self.caConfigMapRef) || has(self.url)",message="caConfigMapRef needs url"
type Keys struct {
	// url is the https URL of a JSON Web Key Set, which the proxies fetch.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^(https://[^/\s]|http://(localhost|127\.0\.0\.1)([:/]|$))`
	URL string `json:"url,omitempty"`
	// caConfigMapRef names PEM certificates that replace the system's authorities for url. The default key is ca.crt.
	CAConfigMapRef *KeyRef `json:"caConfigMapRef,omitempty"`
	// configMapRef names a JSON Web Key Set, or public keys in PEM. The default key is jwks.
	ConfigMapRef *KeyRef `json:"configMapRef,omitempty"`
}

// TokenSource is one place in a request.
// +kubebuilder:validation:XValidation:rule="[has(self.header), has(self.cookie), has(self.query)].filter(x, x).size() == 1",message="set one of header, cookie and query"
// +kubebuilder:validation:XValidation:rule="!has(self.prefix) || has(self.header)",message="prefix needs header"
type TokenSource struct {
	// header is the name of a header.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9_-]+$`
	Header string `json:"header,omitempty"`
	// prefix is what precedes the token in the header, such as "Bearer ".
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[ -~]+$`
	Prefix string `json:"prefix,omitempty"`
	// cookie is the name of a cookie.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9._-]+$`
	Cookie string `json:"cookie,omitempty"`
	// query is the name of a query parameter. Access logs show its value.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9._-]+$`
	Query string `json:"query,omitempty"`
}

// ClaimHeader copies a claim into a request header. A header of that name from the client is always removed.
type ClaimHeader struct {
	// claim is the name of the claim, as in claims. A list or an object is sent as JSON in base64.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Claim string `json:"claim"`
	// header is the name of the header.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9-]+$`
	Header string `json:"header"`
}

// Claim is a condition on a claim of a token. If it does not hold, the request is answered with 403.
type Claim struct {
	// name is the name of the claim. Dots lead into objects, as in realm_access.roles, unless the name has a slash, as
	// in https://example.com/roles. Write \. for another dot that belongs to a name.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Name string `json:"name"`
	// anyOf lists values, one of which the claim must be or contain. The claims scope and scp are split at spaces.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=256
	// +listType=atomic
	AnyOf []string `json:"anyOf"`
}

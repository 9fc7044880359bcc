package v1alpha1

// JWT validates bearer tokens. A request without a valid token gets 401.
// +kubebuilder:validation:XValidation:rule="!has(self.forwardToken) || self.forwardToken || !has(self.from) || self.from.all(f, !has(f.cookie))",message="a token in a cookie is always forwarded"
// +kubebuilder:validation:XValidation:rule="!has(self.otherIssuers) || self.otherIssuers.all(o, o.issuer != self.issuer)",message="otherIssuers repeats issuer"
type JWT struct {
	// issuer is the value that the claim iss must have.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Issuer string `json:"issuer"`
	// audiences lists the accepted values of the claim aud. Without this field, the issuer's tokens for other
	// applications are valid too. The default is any audience.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	// +listType=atomic
	Audiences []string `json:"audiences,omitempty"`
	// keys are the issuer's public keys.
	Keys Keys `json:"keys"`
	// otherIssuers lists more trusted issuers, each with its own audiences and keys. The remaining fields of jwt apply
	// to all issuers.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=7
	// +listType=map
	// +listMapKey=issuer
	OtherIssuers []Issuer `json:"otherIssuers,omitempty"`
	// optional allows requests without a token, which get no claimHeaders. An invalid token still gets 401.
	Optional bool `json:"optional,omitempty"`
	// from lists the places in a request where Envoy looks for the token. It validates the first token that it finds,
	// and removes different tokens from the other places. The default is the header Authorization, after "Bearer ".
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=4
	// +listType=atomic
	From []TokenSource `json:"from,omitempty"`
	// claimHeaders copy claims into request headers for the backend.
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=header
	ClaimHeaders []ClaimHeader `json:"claimHeaders,omitempty"`
	// forwardToken passes the token on to later policies and to the backend. It cannot be false if from names a cookie.
	// The default is true.
	ForwardToken *bool `json:"forwardToken,omitempty"`
	// allowNoExpiry accepts tokens without the claim exp. These tokens stay valid as long as their signing key is
	// trusted.
	AllowNoExpiry bool `json:"allowNoExpiry,omitempty"`
}

// Issuer is a further issuer of tokens.
type Issuer struct {
	// issuer is the value of the claim iss.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Issuer string `json:"issuer"`
	// audiences lists the accepted values of the claim aud. Without this field, the issuer's tokens for other
	// applications are valid too. The default is any audience.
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
	// url is the https URL of a JSON Web Key Set (JWKS), which each Envoy pod fetches.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^(https://[^/\s]|http://(localhost|127\.0\.0\.1)([:/]|$))`
	URL string `json:"url,omitempty"`
	// caConfigMapRef names a ConfigMap with the CA certificates in PEM that verify url, in place of the system's CAs.
	// The default key is ca.crt.
	CAConfigMapRef *KeyRef `json:"caConfigMapRef,omitempty"`
	// configMapRef names a ConfigMap with a JSON Web Key Set, or with public keys in PEM. The default key is jwks.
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
	// prefix is the text before the token in the header, such as "Bearer ".
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:Pattern=`^[ -~]+$`
	Prefix string `json:"prefix,omitempty"`
	// cookie is the name of a cookie.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9._-]+$`
	Cookie string `json:"cookie,omitempty"`
	// query is the name of a query parameter. Envoy's default access logs omit the query, but other logs may show it.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9._-]+$`
	Query string `json:"query,omitempty"`
}

// ClaimHeader copies a claim into a request header. A header of that name from the client is always removed.
type ClaimHeader struct {
	// claim is the name of the claim, written as in spec.claims. A list or an object is sent as JSON in base64.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Claim string `json:"claim"`
	// header is the name of the header.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9-]+$`
	Header string `json:"header"`
}

// Claim is a condition on a claim of a token. A request that does not meet it gets 403.
type Claim struct {
	// name is the name of the claim. A dot selects a nested claim, as in realm_access.roles. A name with a slash, such
	// as https://example.com/roles, is not split at dots. In other names, write \. for a literal dot.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Name string `json:"name"`
	// anyOf lists the matching values. The claim must equal one value, or be a list that contains one. The claims scope
	// and scp are split at spaces.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=256
	// +listType=atomic
	AnyOf []string `json:"anyOf"`
}

package v1alpha1

// JWT validates bearer tokens.
type JWT struct {
	// issuer is the value that the claim iss must have.
	Issuer string `json:"issuer"`
}

// OIDC logs users in at an OpenID Connect provider.
type OIDC struct {
	// issuer is the URL of the provider.
	Issuer string `json:"issuer"`
}

// Claim is a condition on a claim of a token.
type Claim struct {
	// name is the name of the claim.
	Name string `json:"name"`
	// anyOf lists values, one of which the claim must be or contain.
	AnyOf []string `json:"anyOf"`
}

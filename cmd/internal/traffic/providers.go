// SPDX-License-Identifier: Apache-2.0

package traffic

// ProviderFailure says that an agent cannot use an identity provider. It has no text from the provider. With
// only a Cause, it says that Envoy sheds load.
type ProviderFailure struct {
	// Policy is the NAMESPACE/NAME of an OIDC policy. It is empty for the keys of JWTs, which policies share.
	Policy string        `json:"policy,omitempty"`
	URL    string        `json:"url"` // the issuer, or the URL of the keys
	Cause  ProviderCause `json:"cause"`

	// For the cause BackendErrors and the causes of pickers, these fields describe the recent requests to a backend.
	Backend Key   `json:"backend,omitempty"`
	Count   Count `json:"count,omitzero"`
	// Seconds is the time that Count covers. It is 0 if that is unknown, as with an agent of an earlier release.
	Seconds float64 `json:"seconds,omitempty"`
}

// ProviderCause says why an identity provider cannot be used. It becomes the code of a finding.
type ProviderCause string

// These are the values of ProviderCause.
const (
	ProviderUnreachable    ProviderCause = "ProviderUnreachable"
	ProviderUnknownCA      ProviderCause = "ProviderUnknownCA"
	ProviderBadCertificate ProviderCause = "ProviderBadCertificate"
	ProviderBadAnswer      ProviderCause = "ProviderBadAnswer"
	ProviderRefusesClient  ProviderCause = "ProviderRefusesClient"
	ProviderNoTokens       ProviderCause = "ProviderNoTokens"
)

// These causes say why an Envoy sheds load.
const (
	ShortOfMemory     ProviderCause = "ShortOfMemory"
	AtConnectionLimit ProviderCause = "AtConnectionLimit"
)

// BackendErrors says that requests to a backend have failed.
const BackendErrors ProviderCause = "BackendErrors"

// Advice describes the cause and its remedy, given the field of the AccessPolicy that holds the provider's URL. It
// returns "" for an unknown cause.
func (c ProviderCause) Advice(field string) string {
	switch c {
	case ProviderUnreachable:
		return "it is down or unreachable: check that it runs, and that Envoy's pods can resolve and reach it"
	case ProviderUnknownCA:
		return "its certificate is from an unknown CA: put that CA into caConfigMapRef of the AccessPolicy"
	case ProviderBadCertificate:
		return "its certificate has expired or is for another name: renew it, or correct " + field +
			" of the AccessPolicy"
	case ProviderBadAnswer:
		return "its answer is not the expected document: check " + field + " of the AccessPolicy"
	case ProviderRefusesClient:
		return "it refuses the client: check clientID and the Secret of the AccessPolicy, and the client's grant types"
	case ProviderNoTokens:
		return "its token endpoint fails: check that Envoy's pods can reach it, and read the provider's log"
	}
	return ""
}

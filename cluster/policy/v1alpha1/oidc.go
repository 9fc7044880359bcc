package v1alpha1

// OIDC logs users in at an OpenID Connect provider, and keeps their sessions in encrypted cookies.
// +kubebuilder:validation:XValidation:rule="has(self.clientID) != has(self.clientIDRef)",message="set either clientID or clientIDRef"
type OIDC struct {
	// issuer is the https URL of the provider, as in the claim iss of its tokens. A final slash does not matter. Each
	// Envoy pod finds the provider's endpoints by OIDC discovery.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^(https://[^/\s]|http://(localhost|127\.0\.0\.1)([:/]|$))`
	Issuer string `json:"issuer"`
	// clientID is the client ID that the provider has issued for the application.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	ClientID string `json:"clientID,omitempty"`
	// clientIDRef names a Secret with the client ID, in place of clientID. The default key is client-id.
	ClientIDRef *KeyRef `json:"clientIDRef,omitempty"`
	// secretRef names a Secret with the client secret. Changing the client secret ends all sessions. The default key is
	// client-secret.
	SecretRef KeyRef `json:"secretRef"`
	// caConfigMapRef names a ConfigMap with the CA certificates in PEM that verify the provider, in place of the
	// system's CAs. The default key is ca.crt.
	CAConfigMapRef *KeyRef `json:"caConfigMapRef,omitempty"`
	// scopes are requested in addition to openid. The default is profile and email. Many providers issue refresh tokens
	// only for offline_access.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:Pattern=`^[!#-\[\]-~]+$`
	// +listType=atomic
	Scopes []string `json:"scopes,omitempty"`
	// loginParameters are added to the URL of the provider's login page, such as prompt: consent. They cannot replace
	// the parameters of the protocol, such as scope or state. Users can edit that URL, so they do not restrict access.
	// +kubebuilder:validation:MaxProperties=16
	// +kubebuilder:validation:XValidation:rule="!['client_id', 'client_secret', 'code_challenge', 'code_challenge_method', 'nonce', 'redirect_uri', 'request', 'request_uri', 'response_mode', 'response_type', 'scope', 'state'].exists(name, name in self)",message="must not set a parameter of the protocol, such as scope or state"
	LoginParameters map[string]string `json:"loginParameters,omitempty"`
	// callbackPath is the path of the redirect URI, on the host of the original request. The default is
	// /oauth2/NAMESPACE/NAME/callback, with the namespace and name of the policy.
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^(/\.?[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+$`
	CallbackPath string `json:"callbackPath,omitempty"`
	// logoutPath is the path at which a user logs out, also at the provider. The default is
	// /oauth2/NAMESPACE/NAME/logout.
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^(/\.?[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+$`
	LogoutPath string `json:"logoutPath,omitempty"`
	// afterLogoutPath is the path to which browsers return after a logout. Register its URL at the provider. By
	// default, browsers stay at the provider.
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^/([A-Za-z0-9._~-]+/?)*$`
	AfterLogoutPath string `json:"afterLogoutPath,omitempty"`
	// sessionLifetime is how long a session lasts after the login. Refreshing its tokens does not extend it. The
	// default is 24h.
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('5m') && duration(self) <= duration('720h')",message="must be between 5m and 720h"
	SessionLifetime BackendDuration `json:"sessionLifetime,omitempty"`
	// claimHeaders copy the user's claims into request headers for the backend.
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=header
	ClaimHeaders []ClaimHeader `json:"claimHeaders,omitempty"`
	// forwardAccessToken sends the user's access token to the backend, in the header Authorization.
	ForwardAccessToken bool `json:"forwardAccessToken,omitempty"`
}

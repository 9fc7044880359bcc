// Package login defines the identity provider settings that the compiler sends to the agent. Agents of other releases
// read them, so fields may be added, but existing fields must keep their meaning.
package login

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/fleetgate/fleetgate/translate/address"
)

// Check is the check name that Envoy sends to the agent to request OIDC authentication. Each such call also carries a
// Settings value, and the name of a secret that holds a Client.
const Check = "oidc"

// ClaimsHeader carries a user's claims from the agent to the next filter, as a google.protobuf.Value in base64.
const ClaimsHeader = "x-fleetgate-claims"

// PayloadNamespace is the dynamic metadata namespace in which JWT and OIDC authentication store a request's claims. The
// key is the policy's NAMESPACE/NAME.
const PayloadNamespace = "envoy.filters.http.jwt_authn"

// KeysPath is the agent's HTTP path that serves the public keys from the URL in the query parameter url. The optional
// parameter ca names the secret that holds the CA certificates to trust.
const KeysPath = "/keys"

// ScopeClaims lists the claims whose value is a space-separated list (RFC 8693, 4.2).
var ScopeClaims = []string{"scope", "scp"}

// Client is the confidential part of an OIDC configuration. It is stored encrypted.
type Client struct {
	Issuer      string `json:"issuer"`
	ID          string `json:"id"`
	Secret      string `json:"secret"`
	Authorities []byte `json:"authorities,omitempty"` // PEM; empty means the system's CAs
	CookieKey   []byte `json:"cookieKey"`             // 32 bytes
}

// Settings is the part of an OIDC configuration that is stored in routes.
type Settings struct {
	Policy          string   `json:"policy"` // NAMESPACE/NAME
	CallbackPath    string   `json:"callback"`
	LogoutPath      string   `json:"logout"`
	AfterLogoutPath string   `json:"afterLogout,omitempty"`
	Headers         []Header `json:"headers,omitempty"`
	Session         Contents `json:"session"`
	// Parameters is a URL-encoded query with extra parameters for the authorization request.
	Parameters string `json:"parameters,omitempty"`
	// Seconds is the lifetime of a session, counted from the login. Zero means DefaultLifetime.
	Seconds int64 `json:"seconds,omitempty"`
	// Challenge is the WWW-Authenticate value of a 401 response, if any. PasswordChallenge is the challenge for Basic
	// authentication. It precedes Challenge, but is not sent to browsers, which would show a password dialog.
	Challenge         string `json:"challenge,omitempty"`
	PasswordChallenge string `json:"passwordChallenge,omitempty"`
}

// DefaultLifetime is the lifetime of a session, counted from the login, if the policy does not set one.
const DefaultLifetime = 24 * time.Hour

// Contents describes what a session holds. A session that was created with different Contents is invalid.
type Contents struct {
	Scopes      []string   `json:"scopes"`
	Claims      [][]string `json:"claims"`                // key path of each claim that the policy reads
	AccessToken bool       `json:"accessToken,omitempty"` // the access token is forwarded
	// Denying lists the entries of Claims that Deny rules or rate limits match on. A session without such a claim would
	// escape the restriction. So the agent must never leave one out of a session merely because the lookup of the claim
	// failed.
	Denying [][]string `json:"denying,omitempty"`
}

// Header is a request header that holds a claim.
type Header struct {
	Name  string   `json:"name"` // in lower case
	Claim []string `json:"claim"`
}

// CheckURL returns an error if u is not acceptable as an identity provider's URL. Plain HTTP would let an attacker on
// the network replace keys, and let a policy's author send requests to Services in other namespaces. So HTTP is allowed
// only for loopback addresses, and only if allowLoopback is true. CheckURL does not resolve hostnames, so the caller
// must also check the IP addresses that the hostname resolves to.
func CheckURL(u *url.URL, allowLoopback bool) error {
	switch kind := address.ReservedHost(u.Hostname()); {
	case u.User != nil:
		return errors.New("has a user or password: remove them")
	case kind != "" && (kind != address.Loopback || !allowLoopback):
		return fmt.Errorf("has a reserved address (%s): use the provider's own name", kind)
	case u.Hostname() == "" || u.Scheme != "https" && (u.Scheme != "http" || kind != address.Loopback):
		return errors.New("is no https URL: write it like https://login.example.com")
	}
	return nil
}

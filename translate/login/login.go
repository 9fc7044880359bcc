// Package login has what the compiler tells the agent about identity providers. Proxies of other releases read it, so
// fields may be added, but never change their meaning.
package login

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/fleetgate/fleetgate/translate/address"
)

// Check is the name of the agent's checker. It gets Settings, and a Client as credentials.
const Check = "oidc"

// ClaimsHeader carries a user's claims from the agent to the next filter, as a google.protobuf.Value in base64.
const ClaimsHeader = "x-fleetgate-claims"

// PayloadNamespace is the namespace of dynamic metadata in which JWT and OIDC leave the claims of a request. The key is
// the policy's NAMESPACE/NAME.
const PayloadNamespace = "envoy.filters.http.jwt_authn"

// KeysPath is where the agent returns the public keys at the URL in the parameter url. The parameter ca may name
// credentials with the authorities to trust.
const KeysPath = "/keys"

// ScopeClaims hold words with spaces between them (RFC 8693, 4.2).
var ScopeClaims = []string{"scope", "scp"}

// Client is the sealed part of a login.
type Client struct {
	Issuer      string `json:"issuer"`
	ID          string `json:"id"`
	Secret      string `json:"secret"`
	Authorities []byte `json:"authorities,omitempty"` // PEM; none = those of the system
	CookieKey   []byte `json:"cookieKey"`             // 32 bytes
}

// Settings are the part of a login that routes hold.
type Settings struct {
	Policy          string   `json:"policy"` // NAMESPACE/NAME
	CallbackPath    string   `json:"callback"`
	LogoutPath      string   `json:"logout"`
	AfterLogoutPath string   `json:"afterLogout,omitempty"`
	Headers         []Header `json:"headers,omitempty"`
	Session         Contents `json:"session"`
	// Seconds is the time after a login at which its session ends, 0 = DefaultLifetime.
	Seconds int64 `json:"seconds,omitempty"`
	// Challenge is the WWW-Authenticate of a 401, "" = none. PasswordChallenge precedes it, except for browsers.
	Challenge         string `json:"challenge,omitempty"`
	PasswordChallenge string `json:"passwordChallenge,omitempty"`
}

// DefaultLifetime is the time after a login at which its session ends, unless the policy states one.
const DefaultLifetime = 24 * time.Hour

// Contents say what a session holds. A session with other contents is not valid.
type Contents struct {
	Scopes      []string   `json:"scopes"`
	Claims      [][]string `json:"claims"`                // the keys that lead to each claim that the policy reads
	AccessToken bool       `json:"accessToken,omitempty"` // the access token is forwarded
	// Denying are those of Claims that count against a user, so it must be certain that they are absent.
	Denying [][]string `json:"denying,omitempty"`
}

// Header is a request header that holds a claim.
type Header struct {
	Name  string   `json:"name"` // in lower case
	Claim []string `json:"claim"`
}

// CheckURL returns why a URL cannot belong to a provider. Plain HTTP would let others on the network replace keys, and
// let a policy's author send requests to the Services of other namespaces. It is only for loopback, where that is
// allowed. The addresses of a name must be checked when it is resolved.
func CheckURL(u *url.URL, loopback bool) error {
	switch kind := address.ReservedHost(u.Hostname()); {
	case u.User != nil:
		return errors.New("has a user or password: remove them")
	case kind != "" && (kind != address.Loopback || !loopback):
		return fmt.Errorf("has a reserved address (%s): use the provider's own name", kind)
	case u.Hostname() == "" || u.Scheme != "https" && (u.Scheme != "http" || kind != address.Loopback):
		return errors.New("is no https URL: write it like https://login.example.com")
	}
	return nil
}

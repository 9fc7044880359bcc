package agent

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
)

// maxLogoutHintSize is the size of the largest ID token that a session keeps for logout. A larger token would bloat the
// cookies of every request, and the logout URL. The limit does not apply if the provider requires the token for logout.
const maxLogoutHintSize = 2 << 10

// These patterns identify providers that deviate from the specifications. Okta is identified by the path of its logout
// URL, because its issuer can have any host.
var (
	googleIssuerPattern  = regexp.MustCompile(`^https://accounts\.google\.com$`)
	cognitoIssuerPattern = regexp.MustCompile(`^https://[a-z-]*cognito-idp\.[a-z0-9-]+\.amazonaws\.com/`)
	oktaLogoutURLPattern = regexp.MustCompile(`^https://[^/]+/oauth2/([^/]+/)?v1/logout$`)
)

// scopeParameters returns the authorization request parameters that ask for the given scopes.
//
// Google rejects the offline_access scope, and issues a refresh token only if the user has just consented.
// scopeParameters therefore sends it access_type=offline and prompt=consent instead. Other providers are not sent
// prompt=consent, which would make them prompt at every login.
func (e *discoveryDocument) scopeParameters(scopes []string) url.Values {
	query := url.Values{}
	if i := slices.Index(scopes, oidc.ScopeOfflineAccess); i >= 0 && googleIssuerPattern.MatchString(e.Issuer) {
		scopes = slices.Concat(scopes[:i], scopes[i+1:])
		query = url.Values{"access_type": {"offline"}, "prompt": {"consent"}}
	}
	query.Set("scope", strings.Join(scopes, " "))
	return query
}

// logoutHint returns the ID token if the session should keep it as the id_token_hint for logout, and "" otherwise.
func (e *discoveryDocument) logoutHint(token string) string {
	tooLarge := len(token) > maxLogoutHintSize && !oktaLogoutURLPattern.MatchString(e.EndSession)
	if tooLarge || e.EndSession == "" || cognitoIssuerPattern.MatchString(e.Issuer) {
		return ""
	}
	return token
}

// logoutParameters returns the query for OpenID Connect RP-Initiated Logout 1.0. It returns nil if the provider has no
// logout endpoint or would respond with an error. Okta requires the ID token. Cognito requires a redirect URL, in the
// nonstandard parameter logout_uri.
func (e *discoveryDocument) logoutParameters(clientID, token, postLogoutURL string) url.Values {
	cognito := cognitoIssuerPattern.MatchString(e.Issuer)
	if e.EndSession == "" || cognito && postLogoutURL == "" || oktaLogoutURLPattern.MatchString(e.EndSession) &&
		token == "" {
		return nil
	}
	if cognito {
		return url.Values{"client_id": {clientID}, "logout_uri": {postLogoutURL}}
	}
	query := url.Values{"client_id": {clientID}}
	if hint := e.logoutHint(token); hint != "" {
		query.Set("id_token_hint", hint)
	}
	if postLogoutURL != "" {
		query.Set("post_logout_redirect_uri", postLogoutURL)
	}
	return query
}

// withQueryParameters adds parameters to an endpoint URL, which may already have a query.
func withQueryParameters(endpoint string, more url.Values) string {
	u, _ := url.Parse(endpoint) // cannot fail: fetchDiscoveryDocument has already parsed it
	query := u.Query()
	maps.Copy(query, more)
	u.RawQuery = query.Encode()
	return u.String()
}

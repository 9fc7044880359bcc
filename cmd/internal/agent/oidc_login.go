package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"golang.org/x/oauth2"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

const (
	// loginAttemptLifetime is how long a user has to log in at the provider.
	loginAttemptLifetime = 15 * time.Minute
	// maxReturnPathLen limits the path that a browser returns to after login.
	maxReturnPathLen = 8 << 10
	// maxLandingPathLen limits session.Landing, the path that the browser returned to after login.
	maxLandingPathLen = 200
	// returnPathParameter is the query parameter that makes the callback URL start a login. Its value is the path to
	// return to after the login.
	returnPathParameter = "return"
)

// loginAttempt is the state of a login in progress. The browser stores it in a cookie.
type loginAttempt struct {
	Nonce    string `json:"nonce"`
	Verifier string `json:"verifier"` // PKCE
	Return   []byte `json:"return"`   // path and query; a JSON string would need six bytes for each &
	Expiry   int64  `json:"expiry"`
	// Failed is set if the provider was unavailable during the callback. The single-use authorization code may already
	// be spent, so a repeated callback starts a new login.
	Failed bool `json:"failed,omitempty"`
}

// landingPath returns the path and query that the browser returns to after login, for storing in the session. If they
// exceed maxLandingPathLen, it drops the query. If the path alone is too long, it returns "".
func (a loginAttempt) landingPath() string {
	path := string(a.Return)
	if len(path) > maxLandingPathLen {
		path, _, _ = strings.Cut(path, "?")
	}
	if len(path) > maxLandingPathLen {
		return ""
	}
	return path
}

// safeReturnPath returns path if a login can redirect back to it, and "/" otherwise. It drops a query that is too
// long.
func (v *oidcRequest) safeReturnPath(path string) string {
	bare, _, _ := strings.Cut(path, "?")
	if len(path) > maxReturnPathLen {
		path = bare
	}
	if !strings.HasPrefix(path, "/") || len(path) > maxReturnPathLen || bare == v.CallbackPath ||
		claimHeaderValue(path) == "" {
		return "/"
	}
	return path
}

// beginLogin redirects the browser to the provider.
func (v *oidcRequest) beginLogin(ctx context.Context, path string) *authv3.CheckResponse {
	// Only the browser would notice that the login page is down, because the discovery document is cached.
	v.requestProbe()
	e, err := v.client.cachedDiscoveryDocument(ctx)
	if err != nil {
		v.client.providers.logins.AddLogin(v.Policy, traffic.LoginError)
		return v.loginPageResponse(typev3.StatusCode_ServiceUnavailable, providerUnavailableText, path)
	}
	state, a := rand.Text(), loginAttempt{Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(),
		Return: []byte(v.safeReturnPath(path)), Expiry: v.nowMillis + loginAttemptLifetime.Milliseconds()}
	v.jar.addLoginAttempt(state, a)
	query := e.scopeParameters(v.Session.Scopes)
	extra, _ := url.ParseQuery(v.Parameters) // This cannot fail: the compiler has encoded them.
	maps.Copy(query, extra)
	query.Set("response_type", "code")
	query.Set("client_id", v.client.ID)
	query.Set("redirect_uri", v.origin+v.CallbackPath)
	query.Set("state", state)
	query.Set("nonce", a.Nonce)
	query.Set("code_challenge", oauth2.S256ChallengeFromVerifier(a.Verifier))
	query.Set("code_challenge_method", "S256")
	return v.redirect(typev3.StatusCode_Found, withQueryParameters(e.Authorization, query))
}

// handleCallback answers a request for the OAuth redirect URI, to which the provider sends the browser after a login.
func (v *oidcRequest) handleCallback(ctx context.Context, rawQuery string) *authv3.CheckResponse {
	query, _ := url.ParseQuery(rawQuery)
	if query.Has(returnPathParameter) && !query.Has("state") {
		return v.beginLogin(ctx, strings.ToValidUTF8(query.Get(returnPathParameter), ""))
	}
	a, ok := v.jar.takeLoginAttempt(query.Get("state"))
	switch {
	case !ok || v.nowMillis >= a.Expiry:
		if s, _ := v.currentSession(ctx); s != nil { // The user may have pressed the back button.
			return v.redirectToPath(cmp.Or(s.Landing, "/"))
		}
	case a.Failed:
		return v.redirectToPath(string(a.Return))
	case v.client.isIssuer(cmp.Or(query.Get("iss"), v.client.Issuer)): // RFC 9207
		return v.finishLogin(ctx, a, query)
	}
	v.client.providers.logins.AddLogin(v.Policy, traffic.LoginExpired)
	return v.loginPageResponse(typev3.StatusCode_BadRequest,
		"This login has expired, or did not begin in this browser.", string(a.Return))
}

// finishLogin completes a login attempt of this browser, and creates the session.
func (v *oidcRequest) finishLogin(ctx context.Context, a loginAttempt, query url.Values) *authv3.CheckResponse {
	s, err := (*session)(nil),
		oauthError{query.Get("error"), query.Get("error_description")}.toError("there is no code")
	code := query.Get("code")
	if code != "" {
		s, err = v.client.redeemCode(ctx, v.Session, a, v.origin+v.CallbackPath, code)
	}
	result := resultOf(err)
	if code == "" && slices.Contains([]string{"", "access_denied", "login_required"}, query.Get("error")) {
		result = traffic.LoginExpired // The user has not logged in, which needs no operator.
	}
	v.client.providers.logins.AddLogin(v.Policy, result)
	if err == nil {
		v.reportAbsentClaims(s)
		v.jar.setSession(s)
		return v.redirectToPath(string(a.Return))
	}
	v.client.warnRateLimited("a login has failed", fmt.Errorf("AccessPolicy %s: %w", v.Policy, err))
	v.requestProbe()
	switch {
	case isTransient(err):
		a.Failed = true // Reloading the page then starts a new login.
		v.jar.setLoginAttempt(query.Get("state"), a)
		return v.loginPageResponse(typev3.StatusCode_ServiceUnavailable, providerUnavailableText, string(a.Return))
	case errors.Is(err, errSessionTooLarge):
		return v.pageResponse(typev3.StatusCode_Forbidden, "You have more groups or other claims than a session holds.",
			v.LogoutPath, "Log out")
	}
	return v.loginPageResponse(typev3.StatusCode_Forbidden, "The identity provider has not confirmed the login.",
		string(a.Return))
}

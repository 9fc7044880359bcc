package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/url"
	"strings"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"golang.org/x/oauth2"
)

const (
	// attemptLifetime is the time that a user has at the provider.
	attemptLifetime = 15 * time.Minute
	// maxReturn is the length of the longest path that a browser returns to. It must fit into a cookie.
	maxReturn = 2000
	// maxLanding is the length of the longest such path that a session keeps.
	maxLanding = 200
	// returnParameter makes a request for the callback begin a login, and holds the path to return to.
	returnParameter = "return"
)

// attempt is what a browser holds of a login that has begun.
type attempt struct {
	Nonce    string `json:"nonce"`
	Verifier string `json:"verifier"` // PKCE
	Return   []byte `json:"return"`   // the path and query; as a string, each & would take six bytes
	Expiry   int64  `json:"expiry"`
	Failed   bool   `json:"failed,omitempty"` // the provider was away at the callback, and the code may be spent
}

// landing returns as much of the path to return to as a session keeps.
func (a attempt) landing() string {
	path := string(a.Return)
	if len(path) > maxLanding {
		path, _, _ = strings.Cut(path, "?")
	}
	if len(path) > maxLanding {
		return ""
	}
	return path
}

// returnPath returns a path if a login can lead back to it, or else the root.
func (v *visit) returnPath(path string) string {
	bare, _, _ := strings.Cut(path, "?")
	if !strings.HasPrefix(path, "/") || len(path) > maxReturn || bare == v.CallbackPath || claimText(path) == "" {
		return "/"
	}
	return path
}

// begin sends the browser to the provider.
func (v *visit) begin(ctx context.Context, path string) *authv3.CheckResponse {
	e, err := v.client.discover(ctx)
	if err != nil {
		return v.offerLogin(typev3.StatusCode_ServiceUnavailable, providerAway, path)
	}
	state, a := rand.Text(), attempt{Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(),
		Return: []byte(v.returnPath(path)), Expiry: v.now + attemptLifetime.Milliseconds()}
	v.jar.addAttempt(state, a)
	query := e.scopeParameters(v.Session.Scopes)
	query.Set("response_type", "code")
	query.Set("client_id", v.client.ID)
	query.Set("redirect_uri", v.origin+v.CallbackPath)
	query.Set("state", state)
	query.Set("nonce", a.Nonce)
	query.Set("code_challenge", oauth2.S256ChallengeFromVerifier(a.Verifier))
	query.Set("code_challenge_method", "S256")
	return v.redirect(typev3.StatusCode_Found, withParameters(e.Authorization, query))
}

// callback answers a request for the redirect URI.
func (v *visit) callback(ctx context.Context, rawQuery string) *authv3.CheckResponse {
	query, _ := url.ParseQuery(rawQuery)
	if query.Has(returnParameter) && !query.Has("state") {
		return v.begin(ctx, strings.ToValidUTF8(query.Get(returnParameter), ""))
	}
	a, ok := v.jar.takeAttempt(query.Get("state"))
	switch {
	case !ok || v.now >= a.Expiry:
		if s, _ := v.currentSession(ctx); s != nil { // the back button leads here
			return v.returnTo(cmp.Or(s.Landing, "/"))
		}
	case a.Failed:
		return v.returnTo(string(a.Return))
	case v.client.isIssuer(cmp.Or(query.Get("iss"), v.client.Issuer)): // RFC 9207
		return v.finish(ctx, a, query)
	}
	return v.offerLogin(typev3.StatusCode_BadRequest, "This login has expired, or did not begin in this browser.",
		string(a.Return))
}

// finish turns a login that this browser has begun into a session.
func (v *visit) finish(ctx context.Context, a attempt, query url.Values) *authv3.CheckResponse {
	s, err := (*session)(nil), oauthError{query.Get("error"), query.Get("error_description")}.err("there is no code")
	if code := query.Get("code"); code != "" {
		s, err = v.client.redeem(ctx, v.Session, a, v.origin+v.CallbackPath, code)
	}
	if err == nil {
		v.noteAbsentClaims(s)
		v.jar.setSession(s)
		return v.returnTo(string(a.Return))
	}
	v.client.warn("a login has failed", err)
	switch {
	case isAway(err):
		a.Failed = true // a reload then begins anew
		v.jar.setAttempt(query.Get("state"), a)
		return v.offerLogin(typev3.StatusCode_ServiceUnavailable, providerAway, string(a.Return))
	case errors.Is(err, errTooLarge):
		return v.answer(typev3.StatusCode_Forbidden, "You have more groups or other claims than a session holds.")
	}
	return v.offerLogin(typev3.StatusCode_Forbidden, "The identity provider has not confirmed the login.",
		string(a.Return))
}

package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/oauth2"

	"github.com/fleetgate/fleetgate/translate/login"
)

const (
	// attemptLifetime is the time that a user has at the provider.
	attemptLifetime = 15 * time.Minute
	// maxReturn is the length of the longest path that a browser returns to. It must fit into a cookie.
	maxReturn = 2000
	// renewalLifetime is how long requests with a refreshed session get its successor. They were on their way, and
	// their refresh token may be valid only once.
	renewalLifetime = time.Minute
	maxRenewals     = 4096
	// logoutPatience bounds the wait for the provider, so that a logout always deletes the cookies.
	logoutPatience = 5 * time.Second
)

// visit is a request to a host with an OpenID Connect login.
type visit struct {
	*request
	login.Settings
	client *oidcClient
	jar    *cookieJar
	origin string // SCHEME://HOST
	now    int64  // in Unix milliseconds
}

// checkLogin lets requests with a session pass, and runs the authorization code flow for browsers without one.
func (p *providers) checkLogin(ctx context.Context, r *request) (*authv3.CheckResponse, error) {
	v, err := p.newVisit(r)
	if err != nil {
		return nil, err
	}
	if r.metadata.GetFilterMetadata()[login.PayloadNamespace].GetFields()[v.Policy] != nil {
		// The policy also targets the Gateway, where it has admitted the request and removed its cookies.
		return allow(&authv3.OkHttpResponse{HeadersToRemove: []string{login.ClaimsHeader}}), nil
	}
	switch path, query, _ := strings.Cut(r.GetPath(), "?"); path {
	case v.CallbackPath:
		return v.finish(ctx, query), nil
	case v.LogoutPath:
		return v.logout(ctx), nil
	}
	switch s, err := v.currentSession(ctx); {
	case s != nil:
		return v.admit(s)
	case err != nil:
		return v.answer(typev3.StatusCode_ServiceUnavailable, providerAway), nil
	case !v.navigates():
		return v.answer(typev3.StatusCode_Unauthorized, "Log in with a browser first."), nil
	}
	return v.begin(ctx), nil
}

const providerAway = "The identity provider cannot be reached. Try again later."

func (p *providers) newVisit(r *request) (*visit, error) {
	v := &visit{request: r, now: p.now().UnixMilli()}
	err := json.Unmarshal(r.settings, &v.Settings)
	if err != nil || r.secret == nil {
		return nil, errors.New("the question about a login is incomplete")
	}
	if v.client, err = parsed(r.secret, p.parseClient); err != nil {
		return nil, err
	}
	aead, err := chacha20poly1305.NewX(v.client.CookieKey) // its nonces are long enough to be random
	if err != nil {
		return nil, err
	}
	// Envoy sets this header, unless a trusted proxy did. Over HTTP/2, the client chooses the request's own scheme.
	origin := url.URL{Scheme: "http", Host: strings.ToLower(r.GetHost())}
	if slices.Contains(r.headers("x-forwarded-proto"), "https") {
		origin.Scheme = "https"
	}
	v.origin = origin.String()
	binding := fmt.Sprintf("%s %q %q %q %t", origin.Scheme, origin.Hostname(), v.Session.Scopes, v.Session.Claims,
		v.Session.AccessToken)
	v.jar = newCookieJar(aead, v.Policy, binding, origin.Scheme == "https", r.headers("cookie"))
	return v, nil
}

// navigates reports whether a browser asks for a page, and so can show the provider's.
func (v *visit) navigates() bool {
	if v.GetMethod() != http.MethodGet {
		return false
	}
	if mode := v.headers("sec-fetch-mode"); len(mode) > 0 { // browsers send it only over HTTPS
		return mode[0] == "navigate"
	}
	return strings.Contains(strings.Join(v.headers("accept"), ","), "text/html")
}

// currentSession returns the valid session of the request, or nil. An error means that the provider is away.
//
// A session is refreshed before it expires, and a failed refresh keeps the session and its cookies. Another proxy may
// have used the same refresh token, in which case its response carries the new session.
func (v *visit) currentSession(ctx context.Context) (*session, error) {
	s := v.jar.session()
	lifetime := cmp.Or(time.Duration(v.Seconds)*time.Second, login.DefaultLifetime)
	if s == nil || v.now >= s.began()+lifetime.Milliseconds() {
		return nil, nil
	}
	valid, err := v.now < s.Expiry, error(nil)
	if s.RefreshToken != "" && v.now >= s.Renew {
		if valid {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, refetchPatience)
			defer cancel()
		}
		var next *session
		if next, err = v.renew(ctx, s); err == nil && v.now < next.Expiry {
			v.jar.setSession(next)
			return next, nil
		}
	}
	switch {
	case valid:
		return s, nil
	case errors.Is(err, errRefused) || errors.Is(err, errTooLarge):
		return nil, nil
	}
	return nil, err
}

// renew refreshes a session once for all requests that have it.
func (v *visit) renew(ctx context.Context, s *session) (*session, error) {
	c, want := v.client, v.Session
	id := sha256.Sum256(fmt.Appendf(nil, "%x %q %q %d", c.CookieKey, v.jar.binding, s.RefreshToken, s.Expiry))
	return c.providers.renewals.of(id).get(ctx, source[*session]{fresh: renewalLifetime, stale: renewalLifetime,
		now: c.providers.now, fetch: func(ctx context.Context) (*session, error) {
			next, err := c.refresh(ctx, want, s)
			if err != nil && !errors.Is(err, errRefused) { // that is how sessions end
				c.warn("a session cannot be refreshed", err)
			}
			return next, err
		}})
}

// admit lets the request pass with the user's claims, and without the policy's cookies.
func (v *visit) admit(s *session) (*authv3.CheckResponse, error) {
	claims, err := s.claimsHeader()
	if err != nil {
		return nil, err
	}
	out := &authv3.OkHttpResponse{}
	replace := func(name, value string) {
		if value == "" {
			out.HeadersToRemove = append(out.HeadersToRemove, name)
		} else {
			out.Headers = append(out.Headers, header(name, value))
		}
	}
	replace(login.ClaimsHeader, claims)
	replace("cookie", strings.Join(v.jar.others, "; "))
	for _, h := range v.Headers {
		replace(h.Name, claimText(claimAt(s.Claims, h.Claim)))
	}
	if v.Session.AccessToken {
		replace("authorization", claimText("Bearer "+s.AccessToken))
	}
	if len(v.jar.changes) > 0 { // no cache may give the session to others
		out.ResponseHeadersToAdd = append(v.jar.changes, addedHeader("cache-control", "no-store"))
	}
	return allow(out), nil
}

// begin sends the browser to the provider.
func (v *visit) begin(ctx context.Context) *authv3.CheckResponse {
	e, err := v.client.discover(ctx)
	if err != nil {
		return v.answer(typev3.StatusCode_ServiceUnavailable, providerAway)
	}
	state, a := rand.Text(), attempt{Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), Return: []byte("/"),
		Expiry: v.now + attemptLifetime.Milliseconds()}
	if path := v.GetPath(); strings.HasPrefix(path, "/") && len(path) <= maxReturn {
		a.Return = []byte(path)
	}
	v.jar.addAttempt(state, a)
	return v.redirect(v.client.config(e, v.origin+v.CallbackPath, v.Session.Scopes).AuthCodeURL(state,
		oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier)))
}

// finish answers the callback.
func (v *visit) finish(ctx context.Context, rawQuery string) *authv3.CheckResponse {
	query, _ := url.ParseQuery(rawQuery)
	a, ok := v.jar.takeAttempt(query.Get("state"))
	if !ok || v.now >= a.Expiry || cmp.Or(query.Get("iss"), v.client.Issuer) != v.client.Issuer { // RFC 9207
		return v.answer(typev3.StatusCode_BadRequest,
			"This login has expired, or did not begin in this browser. Open the page that you wanted again.")
	}
	s, err := (*session)(nil), fmt.Errorf("%w: the callback has the error %.40q", errRefused, query.Get("error"))
	if code := query.Get("code"); code != "" {
		s, err = v.client.redeem(ctx, v.Session, a, v.origin+v.CallbackPath, code)
	}
	if err == nil {
		v.jar.setSession(s)
		return v.redirect(v.origin + string(a.Return)) // without the origin, the path //other.example would be a host
	}
	switch v.client.warn("a login has failed", err); {
	case errors.Is(err, errRefused):
		return v.answer(typev3.StatusCode_Forbidden, "The identity provider has not confirmed the login.")
	case errors.Is(err, errTooLarge):
		return v.answer(typev3.StatusCode_Forbidden, "You have more groups or other claims than a session holds.")
	}
	return v.answer(typev3.StatusCode_ServiceUnavailable, providerAway)
}

// logout deletes the session, and sends the browser to the provider to end that one too.
func (v *visit) logout(ctx context.Context) *authv3.CheckResponse {
	ctx, cancel := context.WithTimeout(ctx, logoutPatience)
	defer cancel()
	s := cmp.Or(v.jar.session(), &session{})
	v.jar.deleteSession(0)
	e, err := v.client.discover(ctx)
	if err == nil && e.Revocation != "" && s.RefreshToken != "" {
		if err := v.client.revoke(ctx, e, s.RefreshToken); err != nil {
			v.client.warn("a refresh token cannot be revoked", err)
		}
	}
	switch {
	case err == nil && e.EndSession != "":
		return v.redirect(v.endSessionURL(e, s))
	case v.AfterLogoutPath != "":
		return v.redirect(v.origin + v.AfterLogoutPath)
	}
	return v.answer(typev3.StatusCode_OK, "You are logged out here, but perhaps not at the identity provider.")
}

// endSessionURL follows OpenID Connect RP-Initiated Logout 1.0.
func (v *visit) endSessionURL(e *endpoints, s *session) string {
	u, _ := url.Parse(e.EndSession) // fetchEndpoints has parsed it
	query := u.Query()
	query.Set("client_id", v.client.ID)
	if s.IDToken != "" {
		query.Set("id_token_hint", s.IDToken)
	}
	if v.AfterLogoutPath != "" {
		query.Set("post_logout_redirect_uri", v.origin+v.AfterLogoutPath)
	}
	u.RawQuery = query.Encode()
	return u.String()
}

// answer makes Envoy send a text, with the changes of cookies.
func (v *visit) answer(code typev3.StatusCode, text string) *authv3.CheckResponse {
	out := deny(code, append(v.jar.changes, header("cache-control", "no-store"))...)
	out.GetDeniedResponse().Body = text + "\n"
	return out
}

func (v *visit) redirect(to string) *authv3.CheckResponse {
	return deny(typev3.StatusCode_Found,
		append(v.jar.changes, header("cache-control", "no-store"), header("location", to))...)
}

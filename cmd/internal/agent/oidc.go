package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"golang.org/x/crypto/chacha20poly1305"

	"github.com/fleetgate/fleetgate/translate/login"
)

// oidcCheckTimeout limits how long a request waits for the identity provider. It is shorter than Envoy's 10 s timeout
// for the ext_authz check. If that timeout expired first, Envoy would send its own 503, without the agent's Set-Cookie
// headers.
const oidcCheckTimeout = 8 * time.Second

// oidcRequest is a request to a host that is protected by an OpenID Connect login.
type oidcRequest struct {
	*authRequest
	login.Settings
	client    *oidcClient
	jar       *cookieJar
	origin    string // SCHEME://HOST
	nowMillis int64  // in Unix milliseconds
}

// checkOIDCSession allows requests that have a session, and runs the authorization code flow for browsers without a
// session.
func (p *identityProviders) checkOIDCSession(ctx context.Context, r *authRequest) (*authv3.CheckResponse, error) {
	v, err := p.newOIDCRequest(r)
	if err != nil {
		return nil, err
	}
	if r.metadata.GetFilterMetadata()[login.PayloadNamespace].GetFields()[v.Policy] != nil {
		// If the policy targets both the route and the Gateway, Envoy checks the request twice, and this is the second
		// check. Allow the request: the first check has already allowed it, and removed the policy's cookies.
		return allow(&authv3.OkHttpResponse{HeadersToRemove: []string{login.ClaimsHeader}}), nil
	}
	ctx, cancel := context.WithTimeout(ctx, oidcCheckTimeout)
	defer cancel()
	switch path, query, _ := strings.Cut(r.GetPath(), "?"); path {
	case v.CallbackPath:
		return v.handleCallback(ctx, query), nil
	case v.LogoutPath:
		return v.logout(ctx), nil
	}
	switch s, failure := v.currentSession(ctx); {
	case s != nil:
		return v.allowSession(s)
	case isTransient(failure.err):
		return v.loginPageResponse(typev3.StatusCode_ServiceUnavailable, providerUnavailableText, r.GetPath()), nil
	case v.waitForRacingRefresh(ctx, failure.refusedSince):
		return v.redirect(typev3.StatusCode_TemporaryRedirect, v.origin+r.GetPath()), nil
	case !v.isNavigation():
		return v.unauthorizedResponse(), nil
	}
	return v.beginLogin(ctx, r.GetPath()), nil
}

func (p *identityProviders) newOIDCRequest(r *authRequest) (*oidcRequest, error) {
	v := &oidcRequest{authRequest: r, nowMillis: p.now().UnixMilli()}
	err := json.Unmarshal(r.settings, &v.Settings)
	if err != nil || r.secret == nil {
		return nil, errors.New("the OIDC auth check is incomplete")
	}
	if v.client, err = parseOnce(r.secret, p.parseOIDCClient); err != nil {
		return nil, err
	}
	aead, err := chacha20poly1305.NewX(v.client.CookieKey) // XChaCha20 nonces are long enough to be random.
	if err != nil {
		return nil, err
	}
	// Envoy or a trusted proxy sets X-Forwarded-Proto. The request's own scheme is not used, because an HTTP/2 client
	// can choose it.
	origin := url.URL{Scheme: "http", Host: strings.ToLower(r.GetHost())}
	if slices.Contains(r.headers("x-forwarded-proto"), "https") {
		origin.Scheme = "https"
	}
	v.origin = origin.String()
	binding := fmt.Sprintf("%s %q %q %q %t", origin.Scheme, origin.Hostname(), v.Session.Scopes, v.Session.Claims,
		v.Session.AccessToken)
	// Add the paths of the claims that deny rules read to the cookies' AEAD data, so that adding such a rule
	// invalidates existing sessions. An older session may lack the claim only because the provider refused the user
	// info request, and would then bypass the rule.
	if len(v.Session.Denying) > 0 {
		binding += fmt.Sprintf(" %q", v.Session.Denying)
	}
	v.jar = newCookieJar(aead, v.Policy, binding, origin.Scheme == "https", r.headers("cookie"))
	return v, nil
}

// isNavigation reports whether a browser is loading a page, and so can display the provider's login page.
func (v *oidcRequest) isNavigation() bool {
	if mode := v.headers("sec-fetch-mode"); len(mode) > 0 { // Browsers send this header only over HTTPS.
		return v.GetMethod() == http.MethodGet && mode[0] == "navigate"
	}
	return v.GetMethod() == http.MethodGet && v.acceptsHTML()
}

func (v *oidcRequest) acceptsHTML() bool {
	return strings.Contains(strings.Join(v.headers("accept"), ","), "text/html")
}

// allowSession allows the request. It adds the user's claims as headers and removes the policy's cookies.
func (v *oidcRequest) allowSession(s *session) (*authv3.CheckResponse, error) {
	claims, err := s.claimsHeader()
	if err != nil {
		return nil, err
	}
	out := &authv3.OkHttpResponse{}
	replace := func(name, value string) {
		if value == "" {
			out.HeadersToRemove = append(out.HeadersToRemove, name)
		} else {
			out.Headers = append(out.Headers, overwriteHeader(name, value))
		}
	}
	replace(login.ClaimsHeader, claims)
	replace("cookie", strings.Join(v.jar.otherCookies, "; "))
	for _, h := range v.Headers {
		replace(h.Name, claimHeaderValue(claimAt(s.Claims, h.Claim)))
	}
	if v.Session.AccessToken {
		replace("authorization", claimHeaderValue("Bearer "+s.AccessToken))
	}
	if len(v.jar.setCookieHeaders) > 0 { // A cache must not serve the session cookie to other users.
		out.ResponseHeadersToAdd = append(v.jar.setCookieHeaders, appendHeaderOption("cache-control", "no-store"))
	}
	return allow(out), nil
}

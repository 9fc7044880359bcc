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

// checkPatience bounds a request's wait for the provider. After 10 s, Envoy would answer 503 itself, without cookies.
const checkPatience = 8 * time.Second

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
	ctx, cancel := context.WithTimeout(ctx, checkPatience)
	defer cancel()
	switch path, query, _ := strings.Cut(r.GetPath(), "?"); path {
	case v.CallbackPath:
		return v.callback(ctx, query), nil
	case v.LogoutPath:
		return v.logout(ctx), nil
	}
	switch s, failure := v.currentSession(ctx); {
	case s != nil:
		return v.admit(s)
	case isAway(failure.err):
		return v.offerLogin(typev3.StatusCode_ServiceUnavailable, providerAway, r.GetPath()), nil
	case v.awaitsWinner(ctx, failure.refused):
		return v.redirect(typev3.StatusCode_TemporaryRedirect, v.origin+r.GetPath()), nil
	case !v.navigates():
		return v.challenge(), nil
	}
	return v.begin(ctx, r.GetPath()), nil
}

func (p *providers) newVisit(r *request) (*visit, error) {
	v := &visit{request: r, now: p.now().UnixMilli()}
	err := json.Unmarshal(r.settings, &v.Settings)
	if err != nil || r.secret == nil {
		return nil, errors.New("the OIDC auth check is incomplete")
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
	if len(v.Session.Denying) > 0 { // earlier sessions may lack these claims only because the user info was refused
		binding += fmt.Sprintf(" %q", v.Session.Denying)
	}
	v.jar = newCookieJar(aead, v.Policy, binding, origin.Scheme == "https", r.headers("cookie"))
	return v, nil
}

// navigates reports whether a browser asks for a page, and so can show the provider's.
func (v *visit) navigates() bool {
	if mode := v.headers("sec-fetch-mode"); len(mode) > 0 { // browsers send it only over HTTPS
		return v.GetMethod() == http.MethodGet && mode[0] == "navigate"
	}
	return v.GetMethod() == http.MethodGet && v.acceptsPage()
}

func (v *visit) acceptsPage() bool {
	return strings.Contains(strings.Join(v.headers("accept"), ","), "text/html")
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

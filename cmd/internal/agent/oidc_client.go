package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
	"golang.org/x/time/rate"

	"github.com/fleetgate/fleetgate/translate/login"
)

const (
	discoveryFresh = 10 * time.Minute
	discoveryStale = 12 * time.Hour
	// defaultLifetime is for a refresh whose answer says nothing about expiry.
	defaultLifetime = time.Hour
)

// errRefused means that the provider has refused a code or a refresh token, or answered with an invalid ID token.
var errRefused = errors.New("the login is refused")

// oidcClient talks to the provider of one policy.
type oidcClient struct {
	login.Client
	providers *providers
	http      *http.Client
	endpoints fetched[*endpoints]
	warnings  rate.Sometimes // anyone can cause a failed login
}

// endpoints is a provider's discovery document.
type endpoints struct {
	provider    *oidc.Provider
	EndSession  string   `json:"end_session_endpoint"`
	Revocation  string   `json:"revocation_endpoint"`
	AuthMethods []string `json:"token_endpoint_auth_methods_supported"`
}

func (p *providers) parseClient(data []byte) (c *oidcClient, err error) {
	c = &oidcClient{providers: p, warnings: rate.Sometimes{Interval: refetchDelay}}
	if json.Unmarshal(data, &c.Client) != nil || len(c.CookieKey) != 32 {
		return nil, errors.New("the credentials of the login are malformed")
	}
	c.http, err = p.client(c.Authorities)
	return c, err
}

func (c *oidcClient) warn(message string, err error) {
	c.warnings.Do(func() {
		c.providers.log.Warn(message, "issuer", c.Issuer, "client", c.ID, "err", fmt.Sprintf("%.400v", err))
	})
}

func (c *oidcClient) discover(ctx context.Context) (*endpoints, error) {
	return c.endpoints.get(ctx, source[*endpoints]{fresh: discoveryFresh, stale: discoveryStale, now: c.providers.now,
		fetch: func(ctx context.Context) (*endpoints, error) {
			e, err := c.fetchEndpoints(ctx)
			if err != nil {
				c.warn("the provider cannot be discovered: check issuer of the AccessPolicy", err)
			}
			return e, err
		}})
}

func (c *oidcClient) fetchEndpoints(ctx context.Context) (*endpoints, error) {
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, c.http), c.Issuer)
	if err != nil {
		return nil, err
	}
	e := &endpoints{provider: provider}
	if err := provider.Claims(e); err != nil {
		return nil, err
	}
	// Only browsers go to these, so the transport never checks them.
	for _, text := range []string{provider.Endpoint().AuthURL, cmp.Or(e.EndSession, c.Issuer)} {
		if u, err := url.Parse(text); err != nil || login.CheckURL(u, c.providers.loopback) != nil {
			return nil, fmt.Errorf("the endpoint %q is no https URL of a provider", text)
		}
	}
	return e, nil
}

// secretInBody reports whether the provider lacks Basic authentication of clients, which is the default.
func (e *endpoints) secretInBody() bool {
	return len(e.AuthMethods) > 0 && !slices.Contains(e.AuthMethods, "client_secret_basic")
}

func (c *oidcClient) config(e *endpoints, callback string, scopes []string) *oauth2.Config {
	out := &oauth2.Config{ClientID: c.ID, ClientSecret: c.Secret, Endpoint: e.provider.Endpoint(),
		RedirectURL: callback, Scopes: scopes}
	// Without a style, the library would send a refused token a second time.
	if out.Endpoint.AuthStyle = oauth2.AuthStyleInHeader; e.secretInBody() {
		out.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return out
}

// redeem turns the code of a callback into a session.
func (c *oidcClient) redeem(ctx context.Context, want login.Contents, a attempt,
	callback, code string) (*session, error) {
	e, err := c.discover(ctx)
	if err != nil {
		return nil, err
	}
	ctx = oidc.ClientContext(ctx, c.http)
	token, err := c.config(e, callback, nil).Exchange(ctx, code, oauth2.VerifierOption(a.Verifier))
	if err != nil {
		return nil, tokenError(err)
	}
	id, err := c.verify(ctx, e, token)
	if err != nil {
		return nil, err
	}
	if id == nil || id.Nonce != a.Nonce || id.Subject == "" {
		return nil, fmt.Errorf("%w: there is no ID token with a subject and the nonce of this login", errRefused)
	}
	return c.successor(ctx, e, want, &session{Subject: id.Subject, Login: c.providers.now().UnixMilli()}, token, id)
}

// refresh returns the session that follows another.
func (c *oidcClient) refresh(ctx context.Context, want login.Contents, old *session) (*session, error) {
	e, err := c.discover(ctx)
	if err != nil {
		return nil, err
	}
	ctx = oidc.ClientContext(ctx, c.http)
	token, err := c.config(e, "", nil).TokenSource(ctx, &oauth2.Token{RefreshToken: old.RefreshToken}).Token()
	if err != nil {
		return nil, tokenError(err)
	}
	id, err := c.verify(ctx, e, token)
	if err != nil {
		return nil, err
	}
	if id != nil && id.Subject != old.Subject {
		return nil, fmt.Errorf("%w: the new ID token has another subject", errRefused)
	}
	return c.successor(ctx, e, want, old, token, id)
}

// tokenError drops the body of the token endpoint's response, which may repeat credentials.
func tokenError(err error) error {
	r, ok := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case !ok:
		return err
	case r.Response.StatusCode >= http.StatusInternalServerError || r.Response.StatusCode == http.StatusTooManyRequests:
		return fmt.Errorf("the token endpoint answers %d", r.Response.StatusCode)
	}
	return fmt.Errorf("%w: the token endpoint answers %d %.40q", errRefused, r.Response.StatusCode, r.ErrorCode)
}

func rawIDToken(token *oauth2.Token) string {
	raw, _ := token.Extra("id_token").(string)
	return raw
}

// verify returns the ID token of a response, nil = it has none.
func (c *oidcClient) verify(ctx context.Context, e *endpoints, token *oauth2.Token) (*oidc.IDToken, error) {
	if rawIDToken(token) == "" {
		return nil, nil
	}
	id, err := e.provider.Verifier(&oidc.Config{ClientID: c.ID}).Verify(ctx, rawIDToken(token))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errRefused, err)
	}
	return id, nil
}

// successor returns the session for a response of the token endpoint. A refresh need not have an ID token.
func (c *oidcClient) successor(ctx context.Context, e *endpoints, want login.Contents, old *session,
	token *oauth2.Token, id *oidc.IDToken) (*session, error) {
	s := &session{Subject: old.Subject, Login: old.began(), RefreshToken: token.RefreshToken}
	if want.AccessToken {
		s.AccessToken = token.AccessToken
	}
	if e.EndSession != "" {
		s.IDToken = cmp.Or(rawIDToken(token), old.IDToken)
	}
	now, signed := c.providers.now().UnixMilli(), map[string]any{}
	s.endBy(now, now+s.lifetime(token, id).Milliseconds())
	if s.SignedExpiry = cmp.Or(old.SignedExpiry, old.Expiry); id != nil {
		s.SignedExpiry = now + min(time.Until(id.Expiry), maxLifetime).Milliseconds()
		if err := id.Claims(&signed); err != nil {
			return nil, err
		}
	}
	var info map[string]any
	if slices.ContainsFunc(want.Claims, func(path []string) bool { return claimAt(signed, path) == nil }) {
		info = c.userInfo(ctx, e, token, s.Subject)
	}
	all := map[string]any{"sub": s.Subject}
	maps.Copy(all, info)
	maps.Copy(all, signed)
	s.Claims = pickClaims(all, want.Claims)
	for name := range s.Claims {
		if signed[name] == nil && name != "sub" {
			s.FromUserInfo = append(s.FromUserInfo, name)
		}
	}
	if id == nil {
		s.carryClaims(old, info != nil, now)
	}
	return s, s.checkSize()
}

// carryClaims gives a session that was refreshed without an ID token the claims that the provider has not stated again,
// and ends it when these expire. A claim from the user info is gone if a new user info lacks it.
func (s *session) carryClaims(old *session, hasUserInfo bool, now int64) {
	for name, value := range old.Claims {
		switch fromUserInfo := slices.Contains(old.FromUserInfo, name); {
		case s.Claims[name] != nil || fromUserInfo && hasUserInfo:
		case fromUserInfo:
			s.Claims[name], s.FromUserInfo = value, append(s.FromUserInfo, name)
			s.endBy(now, old.Expiry)
		default:
			s.Claims[name] = value
			s.endBy(now, s.SignedExpiry)
		}
	}
}

// lifetime is that of the ID token. That of the access token counts if it is forwarded, or can be refreshed.
func (s *session) lifetime(token *oauth2.Token, id *oidc.IDToken) time.Duration {
	var ends []time.Time
	if id != nil {
		ends = append(ends, id.Expiry)
	}
	if !token.Expiry.IsZero() && (s.RefreshToken != "" || s.AccessToken != "") {
		ends = append(ends, token.Expiry)
	}
	if len(ends) == 0 {
		return defaultLifetime
	}
	return min(time.Until(slices.MinFunc(ends, time.Time.Compare)), maxLifetime)
}

// userInfo returns the claims that many providers leave out of ID tokens. After a failure, the user lacks them.
func (c *oidcClient) userInfo(ctx context.Context, e *endpoints, token *oauth2.Token, subject string) map[string]any {
	if e.provider.UserInfoEndpoint() == "" {
		return nil
	}
	var claims map[string]any
	info, err := e.provider.UserInfo(ctx, oauth2.StaticTokenSource(token))
	switch {
	case err != nil:
	case info.Subject != subject:
		err = errors.New("it has another subject than the ID token")
	default:
		err = info.Claims(&claims)
	}
	if err != nil {
		c.warn("the user info cannot be read, so only the claims of the ID token count", err)
		return nil
	}
	return claims
}

// revoke makes a refresh token useless (RFC 7009), so that a copy of the cookie ends with its session.
func (c *oidcClient) revoke(ctx context.Context, e *endpoints, token string) error {
	form := url.Values{"token": {token}, "token_type_hint": {"refresh_token"}}
	if e.secretInBody() {
		form["client_id"], form["client_secret"] = []string{c.ID}, []string{c.Secret}
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.Revocation, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if !e.secretInBody() {
		req.SetBasicAuth(url.QueryEscape(c.ID), url.QueryEscape(c.Secret))
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("the revocation endpoint answers %d", resp.StatusCode)
	}
	return nil
}

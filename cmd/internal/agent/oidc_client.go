package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/time/rate"

	"github.com/fleetgate/fleetgate/translate/login"
)

// oidcClient talks to the provider of one policy.
type oidcClient struct {
	login.Client
	providers *providers
	http      *http.Client
	endpoints fetched[*endpoints]
	keys      fetched[[]jose.JSONWebKey]

	slowUntil      atomic.Int64  // until when valid sessions begin no refresh, in Unix milliseconds
	revocations    atomic.Int32  // the number of revocations that wait for another try
	warnings       sync.Map      // a *rate.Sometimes for each message, since anyone can cause a failed login
	noRefreshToken sync.Once     // warns that offline_access has no effect
	absences       *rate.Limiter // of the lines about absent claims
}

func (p *providers) parseClient(data []byte) (c *oidcClient, err error) {
	c = &oidcClient{providers: p, absences: rate.NewLimiter(1, reportBurst)}
	if json.Unmarshal(data, &c.Client) != nil || len(c.CookieKey) != 32 {
		return nil, errors.New("the OIDC client's credentials are malformed")
	}
	c.http, err = p.client(c.Authorities)
	return c, err
}

func (c *oidcClient) warn(message string, err error) {
	limit, _ := c.warnings.LoadOrStore(message, &rate.Sometimes{Interval: refetchDelay})
	limit.(*rate.Sometimes).Do(func() {
		c.providers.log.Warn(message, "issuer", c.Issuer, "client", c.ID, "err", fmt.Sprintf("%.500v", err))
	})
}

// post sends a form with the client's credentials.
func (c *oidcClient) post(ctx context.Context, e *endpoints, to string, form url.Values) (providerAnswer, error) {
	if e.secretInBody() {
		form.Set("client_id", c.ID)
		form.Set("client_secret", c.Secret)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to, strings.NewReader(form.Encode()))
	if err != nil {
		return providerAnswer{}, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if !e.secretInBody() {
		req.SetBasicAuth(url.QueryEscape(c.ID), url.QueryEscape(c.Secret))
	}
	return ask(c.http, req, c.secretsOf(form)...)
}

func (c *oidcClient) secretsOf(form url.Values) []string {
	return []string{c.Secret, form.Get("code"), form.Get("code_verifier"), form.Get("refresh_token"), form.Get("token")}
}

// tokens is a response of the token endpoint.
type tokens struct {
	oauthError
	Access    string      `json:"access_token"`
	Refresh   string      `json:"refresh_token"`
	ID        string      `json:"id_token"`
	ExpiresIn json.Number `json:"expires_in"` // some providers put it in quotes
}

// accessLifetime returns how long the access token lasts, or 0 if the provider does not say.
func (t *tokens) accessLifetime() time.Duration {
	seconds, _ := t.ExpiresIn.Float64()
	return time.Duration(min(max(seconds, 0), maxLifetime.Seconds())) * time.Second
}

// requestTokens exchanges a code or a refresh token.
func (c *oidcClient) requestTokens(ctx context.Context, e *endpoints, form url.Values) (*tokens, error) {
	answer, err := c.post(ctx, e, e.Token, form)
	if err != nil {
		return nil, fmt.Errorf("asking for tokens: %w", err)
	}
	t := &tokens{}
	switch err := json.Unmarshal(answer.body, t); {
	case t.Code != "":
		return nil, t.err("asking for tokens: the status is 200", c.secretsOf(form)...)
	case err != nil || t.Access == "":
		return nil, errors.New("asking for tokens: the response has none")
	}
	return t, nil
}

// userInfo returns the claims that many providers leave out of ID tokens.
func (c *oidcClient) userInfo(ctx context.Context, e *endpoints, accessToken, subject string) (map[string]any, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, e.UserInfo, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+accessToken)
	answer, err := ask(c.http, req)
	if err == nil && strings.HasPrefix(answer.header.Get("Content-Type"), "application/jwt") {
		answer.body, err = c.signedPayload(ctx, e, string(answer.body))
	}
	if err != nil {
		return nil, err
	}
	var claims map[string]any
	if decodeExactly(answer.body, &claims) != nil || claims["sub"] == nil {
		return nil, errors.New("the response is no user info")
	}
	if claims["sub"] != subject {
		return nil, fmt.Errorf("%w: it has another subject than the ID token", errRefused)
	}
	return claims, nil
}

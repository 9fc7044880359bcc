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

// oidcClient talks to the identity provider of one AccessPolicy.
type oidcClient struct {
	login.Client
	providers       *identityProviders
	http            *http.Client
	discoveryCache  cachedValue[*discoveryDocument]
	signingKeyCache cachedValue[[]jose.JSONWebKey]
	tokenFailure    atomic.Pointer[recentFailure] // the failure of the last token request, or nil

	refreshPausedUntil atomic.Int64 // Unix milliseconds; until then, only expired sessions are refreshed
	pendingRevocations atomic.Int32 // number of revocations waiting for a retry
	// maps each warning message to a *rate.Sometimes, so that failed logins cannot flood the log
	warnLimiters          sync.Map
	noRefreshTokenWarning sync.Once     // logs once that the provider ignored the offline_access scope
	absentClaimsLimiter   *rate.Limiter // limits the log lines about absent claims
}

func (p *identityProviders) parseOIDCClient(data []byte) (c *oidcClient, err error) {
	c = &oidcClient{providers: p, absentClaimsLimiter: rate.NewLimiter(1, policyLogBurst)}
	if json.Unmarshal(data, &c.Client) != nil || len(c.CookieKey) != 32 {
		return nil, errors.New("the OIDC client's credentials are malformed")
	}
	c.http, err = p.newHTTPClient(c.Authorities)
	return c, err
}

func (c *oidcClient) warnRateLimited(message string, err error) {
	limit, _ := c.warnLimiters.LoadOrStore(message, &rate.Sometimes{Interval: refetchDelay})
	limit.(*rate.Sometimes).Do(func() {
		c.providers.log.Warn(message, "issuer", c.Issuer, "client", c.ID, "err", fmt.Sprintf("%.500v", err))
	})
}

// postForm sends a form with the client's credentials.
func (c *oidcClient) postForm(ctx context.Context, e *discoveryDocument, endpointURL string,
	form url.Values) (providerResponse,
	error) {
	if e.needsSecretInBody() {
		form.Set("client_id", c.ID)
		form.Set("client_secret", c.Secret)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, endpointURL, strings.NewReader(form.Encode()))
	if err != nil {
		return providerResponse{}, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if !e.needsSecretInBody() {
		req.SetBasicAuth(url.QueryEscape(c.ID), url.QueryEscape(c.Secret))
	}
	return doUserRequest(c.http, req, c.secretsToRedact(form)...)
}

func (c *oidcClient) secretsToRedact(form url.Values) []string {
	return []string{c.Secret, form.Get("code"), form.Get("code_verifier"), form.Get("refresh_token"), form.Get("token")}
}

// tokenResponse is a response of the token endpoint.
type tokenResponse struct {
	oauthError
	Access    string      `json:"access_token"`
	Refresh   string      `json:"refresh_token"`
	ID        string      `json:"id_token"`
	ExpiresIn json.Number `json:"expires_in"` // some providers send it as a string
}

// accessTokenLifetime returns how long the access token lasts, or 0 if the provider does not say.
func (t *tokenResponse) accessTokenLifetime() time.Duration {
	seconds, _ := t.ExpiresIn.Float64()
	return time.Duration(min(max(seconds, 0), maxSessionValidity.Seconds())) * time.Second
}

// requestTokens exchanges an authorization code or a refresh token for new tokens.
func (c *oidcClient) requestTokens(ctx context.Context, e *discoveryDocument,
	form url.Values) (_ *tokenResponse, err error) {
	defer func() { c.noteTokenResult(err) }()
	answer, err := c.postForm(ctx, e, e.Token, form)
	if err != nil {
		return nil, fmt.Errorf("asking for tokens: %w", err)
	}
	t := &tokenResponse{}
	switch err := json.Unmarshal(answer.body, t); {
	case t.Code != "":
		return nil, t.toError("asking for tokens: the status is 200", c.secretsToRedact(form)...)
	case err != nil || t.Access == "":
		return nil, errors.New("asking for tokens: the response has none")
	}
	return t, nil
}

// fetchUserInfo fetches claims from the user info endpoint. Many providers leave some claims out of their ID tokens.
func (c *oidcClient) fetchUserInfo(ctx context.Context, e *discoveryDocument, accessToken,
	subject string) (map[string]any,
	error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, e.UserInfo, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+accessToken)
	answer, err := doUserRequest(c.http, req)
	if err == nil && strings.HasPrefix(answer.header.Get("Content-Type"), "application/jwt") {
		answer.body, err = c.verifySignature(ctx, e, string(answer.body))
	}
	if err != nil {
		return nil, err
	}
	var claims map[string]any
	if decodeKeepingNumbers(answer.body, &claims) != nil || claims["sub"] == nil {
		return nil, errors.New("the response is no user info")
	}
	if claims["sub"] != subject {
		return nil, fmt.Errorf("%w: it has another subject than the ID token", errLoginRefused)
	}
	return claims, nil
}

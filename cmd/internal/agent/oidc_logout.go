package agent

import (
	"context"
	"net/url"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
)

const (
	// logoutTimeout limits the wait for the provider, so that a logout always deletes the cookies.
	logoutTimeout = 5 * time.Second
	// maxPendingRevocations limits how many refresh token revocations can wait for a retry, per AccessPolicy.
	maxPendingRevocations = 256
)

// revocationRetryDelays are the delays between retries of a revocation while the provider is unavailable.
var revocationRetryDelays = []time.Duration{10 * time.Second, time.Minute, 10 * time.Minute, time.Hour}

// logout deletes the session, and redirects the browser to the provider to end the provider's session too.
func (v *oidcRequest) logout(ctx context.Context) *authv3.CheckResponse {
	ctx, cancel := context.WithTimeout(ctx, logoutTimeout)
	defer cancel()
	s, after := &session{}, ""
	if held := v.cookieSession(); held != nil {
		s = v.client.providers.refreshes.newestSession(v.Policy, held)
		v.client.providers.refreshes.forget(v.Policy, held)
	}
	v.jar.deleteParts(sessionCookiePrefix, 0)
	if s.RefreshToken != "" {
		v.client.revokeRefreshToken(ctx, s.RefreshToken, revocationRetryDelays)
	}
	if v.AfterLogoutPath != "" {
		after = v.origin + v.AfterLogoutPath
	}
	if e, err := v.client.cachedDiscoveryDocument(ctx); err == nil {
		if query := e.logoutParameters(v.client.ID, s.IDToken, after); query != nil {
			return v.redirect(typev3.StatusCode_Found, withQueryParameters(e.EndSession, query))
		}
	}
	if after != "" {
		return v.redirect(typev3.StatusCode_Found, after)
	}
	return v.textResponse(typev3.StatusCode_OK, "You are logged out here, but perhaps not at the identity provider.")
}

// revokeRefreshToken invalidates a refresh token (RFC 7009), so that a copied cookie cannot be refreshed after logout.
// While the provider is unavailable, the revocation is retried in the background after each of the given delays.
func (c *oidcClient) revokeRefreshToken(ctx context.Context, token string, delays []time.Duration) {
	e, err := c.cachedDiscoveryDocument(ctx)
	if err == nil && e.Revocation != "" {
		_, err = c.postForm(ctx, e, e.Revocation, url.Values{"token": {token}, "token_type_hint": {"refresh_token"}})
	}
	if err != nil {
		c.warnRateLimited("a refresh token cannot be revoked", err)
	}
	if !isTransient(err) || len(delays) == 0 {
		return
	}
	if c.pendingRevocations.Add(1) > maxPendingRevocations {
		c.pendingRevocations.Add(-1)
		return
	}
	time.AfterFunc(delays[0], func() {
		c.pendingRevocations.Add(-1)
		_, _ = fetchRecoveringPanic(func(ctx context.Context) (any, error) {
			c.revokeRefreshToken(ctx, token, delays[1:])
			return nil, nil
		})
	})
}

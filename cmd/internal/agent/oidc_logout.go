package agent

import (
	"context"
	"net/url"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
)

const (
	// logoutPatience bounds the wait for the provider, so that a logout always deletes the cookies.
	logoutPatience = 5 * time.Second
	// maxRevocations bounds the revocations of one policy that wait for another try.
	maxRevocations = 256
)

// revocationDelays are the times between the tries of a revocation while the provider is away.
var revocationDelays = []time.Duration{10 * time.Second, time.Minute, 10 * time.Minute, time.Hour}

// logout deletes the session, and sends the browser to the provider to end that one too.
func (v *visit) logout(ctx context.Context) *authv3.CheckResponse {
	ctx, cancel := context.WithTimeout(ctx, logoutPatience)
	defer cancel()
	s, after := &session{}, ""
	if held := v.heldSession(); held != nil {
		s = v.client.providers.renewals.newest(v.Policy, held)
		v.client.providers.renewals.forget(v.Policy, held)
	}
	v.jar.deleteSession(0)
	if s.RefreshToken != "" {
		v.client.revoke(ctx, s.RefreshToken, revocationDelays)
	}
	if v.AfterLogoutPath != "" {
		after = v.origin + v.AfterLogoutPath
	}
	if e, err := v.client.discover(ctx); err == nil {
		if query := e.logoutParameters(v.client.ID, s.IDToken, after); query != nil {
			return v.redirect(typev3.StatusCode_Found, withParameters(e.EndSession, query))
		}
	}
	if after != "" {
		return v.redirect(typev3.StatusCode_Found, after)
	}
	return v.answer(typev3.StatusCode_OK, "You are logged out here, but perhaps not at the identity provider.")
}

// revoke makes a refresh token useless (RFC 7009), so that a copy of the cookie ends with its session. While the
// provider is away, it tries again in the background after each of some delays.
func (c *oidcClient) revoke(ctx context.Context, token string, delays []time.Duration) {
	e, err := c.discover(ctx)
	if err == nil && e.Revocation != "" {
		_, err = c.post(ctx, e, e.Revocation, url.Values{"token": {token}, "token_type_hint": {"refresh_token"}})
	}
	if err != nil {
		c.warn("a refresh token cannot be revoked", err)
	}
	if !isAway(err) || len(delays) == 0 {
		return
	}
	if c.revocations.Add(1) > maxRevocations {
		c.revocations.Add(-1)
		return
	}
	time.AfterFunc(delays[0], func() {
		c.revocations.Add(-1)
		_, _ = fetchSafely(func(ctx context.Context) (any, error) {
			c.revoke(ctx, token, delays[1:])
			return nil, nil
		})
	})
}

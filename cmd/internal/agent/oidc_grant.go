package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/fleetgate/fleetgate/translate/login"
)

const (
	// defaultRefreshedSessionLifetime is the session lifetime if a refresh response states no expiry.
	defaultRefreshedSessionLifetime = time.Hour
	// refreshTimeout ends a refresh before the browser's request times out, so that the response to the browser can
	// still carry the new refresh token in its cookies.
	refreshTimeout = oidcCheckTimeout - time.Second
)

// prefetchDiscoveryAndKeys fetches the discovery document and the signing keys, which are needed to verify tokens.
// Callers fetch both first, so that a failed fetch does not waste a single-use authorization code or refresh token.
func (c *oidcClient) prefetchDiscoveryAndKeys(ctx context.Context) (*discoveryDocument, error) {
	e, err := c.cachedDiscoveryDocument(ctx)
	if err == nil {
		_, err = c.signingKeys(ctx, e)
	}
	return e, err
}

// redeemCode exchanges the authorization code from a callback for a session.
func (c *oidcClient) redeemCode(ctx context.Context, want login.Contents, a loginAttempt,
	callback, code string) (*session, error) {
	e, err := c.prefetchDiscoveryAndKeys(ctx)
	if err != nil {
		return nil, err
	}
	t, err := c.requestTokens(ctx, e, url.Values{"grant_type": {"authorization_code"}, "code": {code},
		"redirect_uri": {callback}, "code_verifier": {a.Verifier}})
	if err != nil {
		return nil, err
	}
	id, err := c.verifyIDToken(ctx, e, t.ID)
	if err != nil {
		return nil, err
	}
	if id == nil || id.Nonce != a.Nonce || id.Subject == "" {
		return nil, fmt.Errorf("%w: there is no ID token with a subject and the nonce of this login", errLoginRefused)
	}
	if t.Refresh == "" && slices.Contains(want.Scopes, oidc.ScopeOfflineAccess) {
		c.noRefreshTokenWarning.Do(func() {
			c.providers.log.Warn("offline_access has brought no refresh token, so sessions end with their first ID "+
				"token: allow refresh tokens for the client at the provider, and if it requires consent, set "+
				"loginParameters to {prompt: consent}", "issuer", c.Issuer, "client", c.ID)
		})
	}
	first := &session{Subject: id.Subject, Login: c.providers.now().UnixMilli(), Landing: a.landingPath()}
	return c.sessionFromTokens(ctx, e, want, first, t, id)
}

// refresh returns the session that replaces old. If a step fails after the provider has rotated the tokens, refresh
// returns both the error and a copy of old with the new tokens.
func (c *oidcClient) refresh(ctx context.Context, want login.Contents, old *session) (*session, error) {
	shortCtx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	e, err := c.prefetchDiscoveryAndKeys(shortCtx)
	if err != nil {
		return nil, err
	}
	// Use ctx rather than shortCtx, so that the refresh timeout does not discard the response: it may hold the only
	// valid refresh token. If the response is lost anyway, retry at once, while the provider still accepts the old
	// refresh token.
	form := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {old.RefreshToken}}
	t, err := c.requestTokens(ctx, e, form)
	if errors.Is(err, errNoResponse) && ctx.Err() == nil {
		t, err = c.requestTokens(ctx, e, form)
	}
	if err != nil {
		return nil, err
	}
	t.Refresh = cmp.Or(t.Refresh, old.RefreshToken)
	id, err := c.verifyIDToken(shortCtx, e, t.ID)
	switch {
	case isTransient(err):
		return old.withTokens(t), err
	case err != nil:
		return nil, err
	case id != nil && id.Subject != old.Subject:
		return nil, fmt.Errorf("%w: the new ID token has another subject", errLoginRefused)
	}
	next, err := c.sessionFromTokens(shortCtx, e, want, old, t, id)
	if err != nil {
		return old.withTokens(t), err
	}
	return next, nil
}

// withTokens returns a copy of s with new tokens. The copy keeps the claims and times, so it is still due for a
// refresh. withTokens returns nil if the tokens are unchanged or do not fit in a session.
func (s *session) withTokens(t *tokenResponse) *session {
	next := *s
	next.ID, next.RefreshToken = rand.Text(), t.Refresh
	if s.AccessToken != "" {
		next.AccessToken = t.Access
	}
	if next.RefreshToken == s.RefreshToken && next.AccessToken == s.AccessToken || next.checkSize() != nil {
		return nil
	}
	return &next
}

// sessionFromTokens builds a session from a token response. id is nil if the response to a refresh has no ID token.
func (c *oidcClient) sessionFromTokens(ctx context.Context, e *discoveryDocument, want login.Contents, old *session,
	t *tokenResponse,
	id *oidc.IDToken) (*session, error) {
	s := &session{ID: rand.Text(), Subject: old.Subject, Login: old.loginTime(), Landing: old.Landing,
		RefreshToken: t.Refresh, IDToken: cmp.Or(e.logoutHint(t.ID), e.logoutHint(old.IDToken))}
	if want.AccessToken {
		s.AccessToken = t.Access
	}
	now, signed := c.providers.now().UnixMilli(), map[string]any{"sub": s.Subject}
	s.capExpiry(now, now+s.lifetime(t, id).Milliseconds())
	s.SignedExpiry = cmp.Or(old.SignedExpiry, old.Expiry)
	if id != nil {
		s.SignedExpiry = now + min(time.Until(id.Expiry), maxSessionValidity).Milliseconds()
		var payload json.RawMessage
		_ = id.Claims(&payload) // cannot fail: the token was already decoded
		if err := decodeKeepingNumbers(payload, &signed); err != nil {
			return nil, err
		}
	}
	if id == nil { // Without a new ID token, the session keeps its existing claims.
		want.Denying = slices.DeleteFunc(slices.Clone(want.Denying),
			func(path []string) bool { return claimAt(old.Claims, path) != nil })
	}
	all, err := c.fetchMissingClaims(ctx, e, want, old, t, signed)
	if err != nil {
		return nil, err
	}
	maps.Copy(all, signed)
	s.Claims, s.receivedClaims = pickClaims(all, want.Claims), slices.Sorted(maps.Keys(all))
	for name := range s.Claims {
		if signed[name] == nil {
			s.FromUserInfo = append(s.FromUserInfo, name)
		}
	}
	if id == nil {
		s.inheritIDTokenClaims(old, now)
	}
	if s.Expiry <= now { // The session has already expired, and a refresh cannot extend it, so drop the refresh token.
		s.RefreshToken = ""
	}
	return s, s.checkSize()
}

// fetchMissingClaims fetches the user info if the policy reads a claim that the ID token lacks.
//
// Some providers always refuse the user info request, as Entra ID does for an access token issued for another API. Such
// a refusal is an error only if the old session has claims from the user info, or if a rule could deny access based on
// a missing claim.
func (c *oidcClient) fetchMissingClaims(ctx context.Context, e *discoveryDocument, want login.Contents, old *session,
	t *tokenResponse, signed map[string]any) (map[string]any, error) {
	isMissing := func(path []string) bool { return claimAt(signed, path) == nil }
	if e.UserInfo == "" || !slices.ContainsFunc(want.Claims, isMissing) {
		return map[string]any{}, nil
	}
	info, err := c.fetchUserInfo(ctx, e, t.Access, old.Subject)
	switch {
	case err == nil:
		return info, nil
	case isTransient(err) || len(old.FromUserInfo) > 0 || slices.ContainsFunc(want.Denying, isMissing):
		return nil, fmt.Errorf("asking for the user info: %w", err)
	}
	c.warnRateLimited("the user info is refused, so only the claims of the ID token count", err)
	return map[string]any{}, nil
}

// inheritIDTokenClaims copies into s the claims that the old session took from its ID token and that s lacks. It is
// called after a refresh that returned no new ID token. If any claim is copied, s expires no later than the old ID
// token.
func (s *session) inheritIDTokenClaims(old *session, now int64) {
	for name, value := range old.Claims {
		if s.Claims[name] == nil && !slices.Contains(old.FromUserInfo, name) {
			s.Claims[name] = value
			s.capExpiry(now, s.SignedExpiry)
		}
	}
}

// lifetime returns how long the session is valid, which is the ID token's remaining lifetime. The access token's
// lifetime also limits the result if the access token is forwarded or can be refreshed.
func (s *session) lifetime(t *tokenResponse, id *oidc.IDToken) time.Duration {
	var spans []time.Duration
	if id != nil {
		spans = append(spans, time.Until(id.Expiry))
	}
	if d := t.accessTokenLifetime(); d > 0 && (s.RefreshToken != "" || s.AccessToken != "") {
		spans = append(spans, d)
	}
	if len(spans) == 0 {
		return defaultRefreshedSessionLifetime
	}
	return min(slices.Min(spans), maxSessionValidity)
}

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
	// defaultLifetime is for a refresh whose answer says nothing about expiry.
	defaultLifetime = time.Hour
	// refreshPatience ends a refresh while its request still waits, so that the response carries the new refresh token.
	refreshPatience = checkPatience - time.Second
)

// prepare fetches all that is needed to check tokens, before a code or a refresh token is spent on them.
func (c *oidcClient) prepare(ctx context.Context) (*endpoints, error) {
	e, err := c.discover(ctx)
	if err == nil {
		_, err = c.signingKeys(ctx, e)
	}
	return e, err
}

// redeem turns the code of a callback into a session.
func (c *oidcClient) redeem(ctx context.Context, want login.Contents, a attempt,
	callback, code string) (*session, error) {
	e, err := c.prepare(ctx)
	if err != nil {
		return nil, err
	}
	t, err := c.requestTokens(ctx, e, url.Values{"grant_type": {"authorization_code"}, "code": {code},
		"redirect_uri": {callback}, "code_verifier": {a.Verifier}})
	if err != nil {
		return nil, err
	}
	id, err := c.verify(ctx, e, t.ID)
	if err != nil {
		return nil, err
	}
	if id == nil || id.Nonce != a.Nonce || id.Subject == "" {
		return nil, fmt.Errorf("%w: there is no ID token with a subject and the nonce of this login", errRefused)
	}
	if t.Refresh == "" && slices.Contains(want.Scopes, oidc.ScopeOfflineAccess) {
		c.noRefreshToken.Do(func() {
			c.providers.log.Warn("offline_access has brought no refresh token, so sessions end with their first ID "+
				"token: allow refresh tokens for the client at the provider", "issuer", c.Issuer, "client", c.ID)
		})
	}
	first := &session{Subject: id.Subject, Login: c.providers.now().UnixMilli(), Landing: a.landing()}
	return c.successor(ctx, e, want, first, t, id)
}

// refresh returns the session that follows another. If a step fails after the provider has replaced the tokens, it
// returns the error together with the old session that has the new tokens.
func (c *oidcClient) refresh(ctx context.Context, want login.Contents, old *session) (*session, error) {
	brief, cancel := context.WithTimeout(ctx, refreshPatience)
	defer cancel()
	e, err := c.prepare(brief)
	if err != nil {
		return nil, err
	}
	// This answer may hold the only valid refresh token, so it is awaited for longer. If it is lost, a second request
	// at once is within the provider's grace period.
	form := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {old.RefreshToken}}
	t, err := c.requestTokens(ctx, e, form)
	if errors.Is(err, errNoAnswer) && ctx.Err() == nil {
		t, err = c.requestTokens(ctx, e, form)
	}
	if err != nil {
		return nil, err
	}
	t.Refresh = cmp.Or(t.Refresh, old.RefreshToken)
	id, err := c.verify(brief, e, t.ID)
	switch {
	case isAway(err):
		return old.withTokens(t), err
	case err != nil:
		return nil, err
	case id != nil && id.Subject != old.Subject:
		return nil, fmt.Errorf("%w: the new ID token has another subject", errRefused)
	}
	next, err := c.successor(brief, e, want, old, t, id)
	if err != nil {
		return old.withTokens(t), err
	}
	return next, nil
}

// withTokens returns a session with the same claims and times, which is therefore still due for a refresh. It returns
// nil if the tokens are the same too, or do not fit.
func (s *session) withTokens(t *tokens) *session {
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

// successor returns the session for a response of the token endpoint. A refresh need not have an ID token.
func (c *oidcClient) successor(ctx context.Context, e *endpoints, want login.Contents, old *session, t *tokens,
	id *oidc.IDToken) (*session, error) {
	s := &session{ID: rand.Text(), Subject: old.Subject, Login: old.began(), Landing: old.Landing,
		RefreshToken: t.Refresh, IDToken: cmp.Or(e.logoutHint(t.ID), e.logoutHint(old.IDToken))}
	if want.AccessToken {
		s.AccessToken = t.Access
	}
	now, signed := c.providers.now().UnixMilli(), map[string]any{"sub": s.Subject}
	s.endBy(now, now+s.lifetime(t, id).Milliseconds())
	s.SignedExpiry = cmp.Or(old.SignedExpiry, old.Expiry)
	if id != nil {
		s.SignedExpiry = now + min(time.Until(id.Expiry), maxLifetime).Milliseconds()
		var payload json.RawMessage
		_ = id.Claims(&payload) // it has been decoded before
		if err := decodeExactly(payload, &signed); err != nil {
			return nil, err
		}
	}
	if id == nil { // the session keeps the claims that it has
		want.Denying = slices.DeleteFunc(slices.Clone(want.Denying),
			func(path []string) bool { return claimAt(old.Claims, path) != nil })
	}
	all, err := c.missingClaims(ctx, e, want, old, t, signed)
	if err != nil {
		return nil, err
	}
	maps.Copy(all, signed)
	s.Claims, s.received = pickClaims(all, want.Claims), slices.Sorted(maps.Keys(all))
	for name := range s.Claims {
		if signed[name] == nil {
			s.FromUserInfo = append(s.FromUserInfo, name)
		}
	}
	if id == nil {
		s.carryClaims(old, now)
	}
	if s.Expiry <= now { // no refresh can mend that
		s.RefreshToken = ""
	}
	return s, s.checkSize()
}

// missingClaims returns the user info if the policy reads a claim that is not signed.
//
// Some providers always refuse, as Entra ID does with an access token for another API, and then the ID token suffices.
// It does not for a session that has claims from the user info, or if a missing claim may deny.
func (c *oidcClient) missingClaims(ctx context.Context, e *endpoints, want login.Contents, old *session, t *tokens,
	signed map[string]any) (map[string]any, error) {
	isMissing := func(path []string) bool { return claimAt(signed, path) == nil }
	if e.UserInfo == "" || !slices.ContainsFunc(want.Claims, isMissing) {
		return map[string]any{}, nil
	}
	info, err := c.userInfo(ctx, e, t.Access, old.Subject)
	switch {
	case err == nil:
		return info, nil
	case isAway(err) || len(old.FromUserInfo) > 0 || slices.ContainsFunc(want.Denying, isMissing):
		return nil, fmt.Errorf("asking for the user info: %w", err)
	}
	c.warn("the user info is refused, so only the claims of the ID token count", err)
	return map[string]any{}, nil
}

// carryClaims gives a session that was refreshed without an ID token the claims that only an ID token has stated, and
// ends it when that expires.
func (s *session) carryClaims(old *session, now int64) {
	for name, value := range old.Claims {
		if s.Claims[name] == nil && !slices.Contains(old.FromUserInfo, name) {
			s.Claims[name] = value
			s.endBy(now, s.SignedExpiry)
		}
	}
}

// lifetime is that of the ID token. That of the access token counts if it is forwarded, or can be refreshed.
func (s *session) lifetime(t *tokens, id *oidc.IDToken) time.Duration {
	var spans []time.Duration
	if id != nil {
		spans = append(spans, time.Until(id.Expiry))
	}
	if d := t.accessLifetime(); d > 0 && (s.RefreshToken != "" || s.AccessToken != "") {
		spans = append(spans, d)
	}
	if len(spans) == 0 {
		return defaultLifetime
	}
	return min(slices.Min(spans), maxLifetime)
}

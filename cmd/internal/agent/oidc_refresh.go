package agent

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/translate/login"
)

const (
	// pauseAfterSlowRefresh is how long the agent stops refreshing still-valid sessions after a refresh was slow and
	// then failed. The pause keeps an unresponsive provider from delaying requests. Expired sessions are still
	// refreshed.
	pauseAfterSlowRefresh = 30 * time.Second
	// refreshRaceDelay is how long a request waits after the provider has refused its refresh token. Another proxy may
	// have just used that token, and needs time to send the refreshed session to the browser.
	refreshRaceDelay = time.Second
	// refreshRaceWindow is the period, starting when the provider first refuses a refresh token, in which requests with
	// that token are delayed by refreshRaceDelay and then retried.
	refreshRaceWindow = 3 * time.Second
)

// cookieSession returns the session in the request's cookies, which may have expired, or nil.
func (v *oidcRequest) cookieSession() *session {
	s := v.jar.session()
	if s != nil && s.ID == "" { // An earlier Fleetgate release wrote this session, without an ID.
		text := fmt.Appendf(nil, "%x %q %q %d", v.client.CookieKey, v.jar.associatedData, s.RefreshToken, s.Expiry)
		id := sha256.Sum256(text)
		s.ID, s.Claims = base64.RawURLEncoding.EncodeToString(id[:16]), withoutLargeNumbers(s.Claims)
	}
	return s
}

// currentSession returns the request's valid session. If there is none, it returns nil and the result of the failed
// refresh, if any.
//
// A session is refreshed before it expires. A failed refresh never deletes the cookies, because another proxy may have
// used the same refresh token, and that proxy's response then carries the new session.
func (v *oidcRequest) currentSession(ctx context.Context) (*session, refreshResult) {
	held := v.cookieSession()
	if held == nil {
		return nil, refreshResult{}
	}
	end := held.loginTime() + cmp.Or(time.Duration(v.Seconds)*time.Second, login.DefaultLifetime).Milliseconds()
	if v.nowMillis >= end {
		return nil, refreshResult{}
	}
	s := v.client.providers.refreshes.newestSession(v.Policy, held)
	result := v.refreshIfDue(ctx, s)
	s = cmp.Or(result.refreshedSession, s)
	if s != held {
		sent := *s
		sent.Parent = held.ID
		v.jar.setSession(&sent)
	}
	if v.nowMillis >= min(s.Expiry, end) {
		return nil, result
	}
	return s, refreshResult{}
}

// refreshIfDue refreshes a session that is due. All requests with the same session share one refresh. The request that
// starts the refresh waits for it even if the session is still valid, because the other proxies learn the new refresh
// token only from the cookies in that request's response.
func (v *oidcRequest) refreshIfDue(ctx context.Context, s *session) refreshResult {
	c, want, valid := v.client, v.Session, v.nowMillis < s.Expiry
	if s.RefreshToken == "" || v.nowMillis < s.Renew || valid && v.nowMillis < c.refreshPausedUntil.Load() {
		return refreshResult{}
	}
	e, began := c.providers.refreshes.startRefresh(v.Policy, s.ID, func(ctx context.Context) (*session, error) {
		next, err := c.refresh(ctx, want, s)
		c.providers.logins.AddRefresh(v.Policy, resultOf(err))
		if isTransient(err) || errors.Is(err, errClientRefused) {
			v.requestProbe()
		}
		// A refused token is the normal end of a session, so it is not logged.
		if err != nil && (next != nil || !errors.Is(err, errLoginRefused)) {
			c.warnRateLimited("a session cannot be refreshed", err)
		}
		return next, err
	})
	if valid && !began {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, maxRefreshWait)
		defer cancel()
	}
	result, before := c.providers.refreshes.await(ctx, e), v.nowMillis
	v.nowMillis = c.providers.now().UnixMilli()
	if began && isTransient(result.err) && v.nowMillis-before > maxRefreshWait.Milliseconds() {
		c.refreshPausedUntil.Store(v.nowMillis + pauseAfterSlowRefresh.Milliseconds())
	}
	return result
}

// waitForRacingRefresh delays a request whose refresh token was refused, because another proxy may have just used the
// token and be sending the new session to the browser. It reports whether the browser should retry the request.
//
// The time of the first refusal is stored in a cookie, so that the retries end even if they reach different proxies. A
// page navigation waits only once, since it can start a new login instead.
func (v *oidcRequest) waitForRacingRefresh(ctx context.Context, refusedSinceMillis int64) bool {
	if refusedSinceMillis == 0 || !strings.HasPrefix(v.GetPath(), "/") {
		return false
	}
	length, id := refreshRaceWindow, v.cookieSession().ID
	if v.isNavigation() {
		length = refreshRaceDelay
	}
	refusedSinceMillis = min(refusedSinceMillis, cmp.Or(v.jar.refreshRefusedSince(id), refusedSinceMillis))
	if v.nowMillis >= refusedSinceMillis+length.Milliseconds() {
		return false
	}
	v.jar.setRefreshRefusedSince(id, refusedSinceMillis)
	select {
	case <-time.After(refreshRaceDelay):
	case <-ctx.Done():
	}
	return true
}

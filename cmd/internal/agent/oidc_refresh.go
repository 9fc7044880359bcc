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
	// slowPause is how long valid sessions begin no refresh after one has kept its request waiting in vain.
	slowPause = 30 * time.Second
	// raceDelay is how long a request waits for the response with which another proxy sends the refreshed session.
	raceDelay = time.Second
	// raceLength is the time after a refusal during which requests wait like that.
	raceLength = 3 * time.Second
)

// heldSession returns the session in the request's cookies, which may have expired, or nil.
func (v *visit) heldSession() *session {
	s := v.jar.session()
	if s != nil && s.ID == "" { // an earlier release has written it
		text := fmt.Appendf(nil, "%x %q %q %d", v.client.CookieKey, v.jar.binding, s.RefreshToken, s.Expiry)
		id := sha256.Sum256(text)
		s.ID, s.Claims = base64.RawURLEncoding.EncodeToString(id[:16]), withoutLargeNumbers(s.Claims)
	}
	return s
}

// currentSession returns the valid session of the request, or else nil and why no refresh has brought one.
//
// A session is refreshed before it expires, and a failed refresh never deletes its cookies. Another proxy may have used
// the same refresh token, in which case its response carries the new session.
func (v *visit) currentSession(ctx context.Context) (*session, outcome) {
	held := v.heldSession()
	if held == nil {
		return nil, outcome{}
	}
	end := held.began() + cmp.Or(time.Duration(v.Seconds)*time.Second, login.DefaultLifetime).Milliseconds()
	if v.now >= end {
		return nil, outcome{}
	}
	s := v.client.providers.renewals.newest(v.Policy, held)
	result := v.renew(ctx, s)
	s = cmp.Or(result.next, s)
	if s != held {
		sent := *s
		sent.Parent = held.ID
		v.jar.setSession(&sent)
	}
	if v.now >= min(s.Expiry, end) {
		return nil, result
	}
	return s, outcome{}
}

// renew refreshes a session that is due, once for all requests that have it. The request that begins a refresh waits
// for it even if the session is valid, since only its response takes the new refresh token to the other proxies.
func (v *visit) renew(ctx context.Context, s *session) outcome {
	c, want, valid := v.client, v.Session, v.now < s.Expiry
	if s.RefreshToken == "" || v.now < s.Renew || valid && v.now < c.slowUntil.Load() {
		return outcome{}
	}
	e, began := c.providers.renewals.begin(v.Policy, s.ID, func(ctx context.Context) (*session, error) {
		next, err := c.refresh(ctx, want, s)
		if err != nil && (next != nil || !errors.Is(err, errRefused)) { // a refused token is how sessions end
			c.warn("a session cannot be refreshed", err)
		}
		return next, err
	})
	if valid && !began {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, refetchPatience)
		defer cancel()
	}
	result, before := c.providers.renewals.await(ctx, e), v.now
	v.now = c.providers.now().UnixMilli()
	if began && isAway(result.err) && v.now-before > refetchPatience.Milliseconds() {
		c.slowUntil.Store(v.now + slowPause.Milliseconds())
	}
	return result
}

// awaitsWinner delays a request whose refresh token another proxy may just have used, and reports whether the browser
// should repeat it. A cookie bounds the repetitions across proxies. A page waits only once, since it can log in.
func (v *visit) awaitsWinner(ctx context.Context, refused int64) bool {
	if refused == 0 || !strings.HasPrefix(v.GetPath(), "/") {
		return false
	}
	length, id := raceLength, v.heldSession().ID
	if v.navigates() {
		length = raceDelay
	}
	refused = min(refused, cmp.Or(v.jar.refusal(id), refused))
	if v.now >= refused+length.Milliseconds() {
		return false
	}
	v.jar.setRefusal(id, refused)
	select {
	case <-time.After(raceDelay):
	case <-ctx.Done():
	}
	return true
}

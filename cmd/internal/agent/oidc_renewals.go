package agent

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// refreshGracePeriod is how long the cache still maps an old session to the refreshed one after the browser has
	// started to send the refreshed one. Requests with the old session may still be in flight, and they need the
	// mapping because a single-use refresh token cannot be redeemed twice.
	refreshGracePeriod = time.Minute
	maxRefreshEntries  = 4096
)

// refreshCache holds a proxy's recent session refreshes, keyed by the ID of the old session. It keeps a refreshed
// session until the browser has received it, since the response that sets the cookies may be late or lost.
type refreshCache struct {
	now     func() time.Time
	mu      sync.Mutex // also guards the fields of all entries
	entries *namespaceFairCache[refreshEntry]
}

// refreshEntry tracks the refresh of one session.
type refreshEntry struct {
	refreshResult
	refreshDone chan struct{} // closed when the refresh ends; nil if no refresh is running
	lastAttempt time.Time     // when the last refresh ended
	deliveredAt time.Time     // when a request first carried the refreshed session
}

// refreshResult is the result of a session's last refresh.
type refreshResult struct {
	refreshedSession *session // the refreshed session; may be set along with err, see oidcClient.refresh
	err              error
	refusedSince     int64 // Unix milliseconds of the provider's first refusal, or 0
}

func newRefreshCache(now func() time.Time) *refreshCache {
	return &refreshCache{now: now, entries: newNamespaceFairCache[refreshEntry](maxRefreshEntries)}
}

// find returns the entry of a session, or nil. The caller holds mu.
func (r *refreshCache) find(policy, id string) *refreshEntry {
	e := r.entries.get(policy, id)
	if e != nil && !e.deliveredAt.IsZero() && r.now().Sub(e.deliveredAt) >= refreshGracePeriod {
		r.entries.remove(policy, id)
		return nil
	}
	return e
}

// newestSession returns the newest session that has replaced the browser's session, through one or more cached
// refreshes. If there is none, it returns the browser's session.
func (r *refreshCache) newestSession(policy string, browserSession *session) *session {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.find(policy, browserSession.Parent); e != nil && e.deliveredAt.IsZero() {
		e.deliveredAt = r.now()
	}
	s, first := browserSession, r.find(policy, browserSession.ID)
	for e := first; e != nil && e.refreshedSession != nil; e = r.find(policy, s.ID) {
		// Link the first entry directly to the newest session, so that lost responses do not lengthen the lookup.
		s, first.refreshResult = e.refreshedSession, e.refreshResult
	}
	return s
}

// forget removes the entries for s and for the session that s replaced.
func (r *refreshCache) forget(policy string, s *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries.remove(policy, s.Parent)
	r.entries.remove(policy, s.ID)
}

// startRefresh starts refreshing a session in a goroutine, which continues after the request ends. It starts nothing if
// a refresh of this session has succeeded, is running, or failed less than refetchDelay ago.
func (r *refreshCache) startRefresh(policy, id string,
	refresh func(context.Context) (*session, error)) (e *refreshEntry, began bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e = r.find(policy, id)
	if e == nil {
		e = &refreshEntry{}
		r.entries.put(policy, id, e)
	}
	if e.refreshedSession != nil || e.refreshDone != nil || r.now().Sub(e.lastAttempt) < refetchDelay {
		return e, false
	}
	e.refreshDone = make(chan struct{})
	go r.runRefresh(policy, e, refresh)
	return e, true
}

func (r *refreshCache) runRefresh(policy string, e *refreshEntry, refresh func(context.Context) (*session, error)) {
	next, err := fetchRecoveringPanic(refresh)
	r.mu.Lock()
	defer r.mu.Unlock()
	result := refreshResult{refreshedSession: next, err: err}
	if next == nil && errors.Is(err, errLoginRefused) {
		result.refusedSince = cmp.Or(e.refusedSince, r.now().UnixMilli())
	}
	e.refreshResult, e.lastAttempt = result, r.now()
	if next != nil && err != nil { // The new session is still due for a refresh. Delay the retry.
		r.entries.put(policy, next.ID,
			&refreshEntry{refreshResult: refreshResult{err: err}, lastAttempt: e.lastAttempt})
	}
	close(e.refreshDone)
	e.refreshDone = nil
}

// await waits for a running refresh to end, and returns its result.
func (r *refreshCache) await(ctx context.Context, e *refreshEntry) refreshResult {
	r.mu.Lock()
	running := e.refreshDone
	r.mu.Unlock()
	if running != nil {
		select {
		case <-running:
		case <-ctx.Done():
			return refreshResult{err: errProviderTimeout}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return e.refreshResult
}

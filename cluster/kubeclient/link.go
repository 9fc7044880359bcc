package kubeclient

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/fleetgate/fleetgate/cluster/internal/retryafter"
)

// All client-go reflectors of one API server share a Link. While the server is down, the reflectors take turns probing
// it. The server's first response wakes them all, and their pauses stay short until the server has had time to start.
//
// If each reflector had its own backoff, the backoff would be at its maximum when the server comes back. The reflector
// would also wait that long several times, because a restarted server first answers 429 while it fills its caches, and
// then ends each resumed watch as expired.

const (
	probeInterval    = 250 * time.Millisecond // time between attempts, across all reflectors, while the server is down
	firstPause       = 100 * time.Millisecond
	longestPause     = 5 * time.Second
	startupPeriod    = 20 * time.Second       // how long a server counts as starting after an outage
	maxStartupPause  = 400 * time.Millisecond // the longest pause during startupPeriod
	backoffResetTime = 2 * time.Minute        // after this long without a pause, the backoff restarts at firstPause
	pauseJitter      = 0.25
	// manyRefused is the number of refused reflectors at which each of them pauses for the longest time at once.
	// Per-reflector backoff is not enough: it restarts with each new reflector, and moving shards keep creating them.
	manyRefused = 8
)

// Link coordinates the retries of all client-go reflectors of one API server. The zero value is ready to use.
type Link struct {
	mu          sync.Mutex
	outage      *outage   // nil if the server answered the last request
	recoveredAt time.Time // when the last outage ended

	refused atomic.Int64 // the number of reflectors whose last watch was refused
}

// outage represents a period during which the server does not answer.
type outage struct {
	probeSlot chan struct{} // held by the reflector that makes the next attempt
	ended     chan struct{}
}

// isDown reports whether err means that the server is unreachable, either from this process or from its load balancer.
func isDown(err error) bool {
	if status := apierrors.APIStatus(nil); errors.As(err, &status) {
		return status.Status().Code == http.StatusBadGateway || status.Status().Code == http.StatusServiceUnavailable
	}
	request, network := (*url.Error)(nil), (*net.OpError)(nil)
	return errors.As(err, &request) &&
		(errors.As(err, &network) || utilnet.IsConnectionRefused(err) || utilnet.IsProbableEOF(request))
}

// isRefused reports whether a running server has rejected a valid request. It returns false for the validation error
// of a server that does not support streamed lists.
func isRefused(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) || apierrors.IsInternalError(err) ||
		isExpired(err) || errors.Is(err, ErrSilent) || apierrors.IsTooManyRequests(err) && !isInitializing(err)
}

// recordRequestResult records the outcome of a request.
func (l *Link) recordRequestResult(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch status := apierrors.APIStatus(nil); {
	case isDown(err):
		if l.outage == nil {
			l.outage = &outage{probeSlot: make(chan struct{}, 1), ended: make(chan struct{})}
		}
	case l.outage != nil && (err == nil || errors.As(err, &status)):
		close(l.outage.ended)
		l.outage, l.recoveredAt = nil, time.Now()
	}
}

// outageState returns the current outage, if any, and whether the server may still be starting after the last one.
func (l *Link) outageState() (_ *outage, starting bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.outage, !l.recoveredAt.IsZero() && time.Since(l.recoveredAt) < startupPeriod
}

// awaitProbeSlot waits until it is the caller's turn to try the server, or until the outage ends.
func (o *outage) awaitProbeSlot(ctx context.Context) {
	select {
	case o.probeSlot <- struct{}{}:
		sleep(ctx, probeInterval)
		<-o.probeSlot
	case <-o.ended:
		sleep(ctx, firstPause) // a server that fails only some requests must not cause a busy loop
	case <-ctx.Done():
	}
}

// pacer decides how long one client-go reflector pauses before it retries a list or watch.
type pacer struct {
	link *Link

	mu               sync.Mutex
	lastErr          error         // outcome of the last request
	pausedAfterError bool          // the last pause followed a failed request
	pause            time.Duration // previous pause, without jitter
	pausedAt         time.Time
	refused          bool // this reflector counts in Link.refused
}

func (p *pacer) observe(err error) {
	p.link.recordRequestResult(err)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastErr = err
}

func (p *pacer) setRefused(refused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if refused && !p.refused {
		p.link.refused.Add(1)
	} else if !refused && p.refused {
		p.link.refused.Add(-1)
	}
	p.refused = refused
}

// isAmongManyRefused reports whether the server refuses this reflector and many others. The caller holds mu.
func (p *pacer) isAmongManyRefused() bool {
	return isRefused(p.lastErr) && p.link.refused.Load() >= manyRefused
}

// waitBeforeFallback delays the list that follows a refused request, if the server is refusing many reflectors.
func (p *pacer) waitBeforeFallback(ctx context.Context) {
	p.mu.Lock()
	waits := p.isAmongManyRefused()
	p.mu.Unlock()
	if waits {
		p.wait(ctx)
	}
}

// wait pauses before the next attempt.
func (p *pacer) wait(ctx context.Context) {
	if down, pause := p.nextPause(); down != nil {
		down.awaitProbeSlot(ctx)
	} else {
		sleep(ctx, wait.Jitter(pause, pauseJitter))
	}
}

// nextPause returns either the outage that the reflector must wait on, or the length of its next pause.
func (p *pacer) nextPause() (*outage, time.Duration) {
	down, starting := p.link.outageState()
	p.mu.Lock()
	defer p.mu.Unlock()
	resumed := p.pausedAfterError && p.lastErr == nil // The first watch after an outage has ended, probably as expired.
	if starting && resumed || time.Since(p.pausedAt) >= backoffResetTime {
		p.pause = 0
	}
	p.pausedAfterError, p.pausedAt = p.lastErr != nil, time.Now()
	if down != nil && isDown(p.lastErr) {
		p.pause = 0
		return down, 0
	}
	// All watches may expire at once without overload, and a starting server answers 403 until it has read its roles.
	amongMany := p.isAmongManyRefused()
	if amongMany && !starting && (p.pause > 0 || !isExpired(p.lastErr)) {
		p.pause = longestPause
	}
	p.pause = min(max(2*p.pause, firstPause), longestPause)
	if starting && !amongMany {
		p.pause = min(p.pause, maxStartupPause)
	}
	if starting && isInitializing(p.lastErr) {
		return nil, p.pause
	}
	return nil, max(p.pause, retryafter.Of(p.lastErr))
}

// isInitializing reports whether an API server refused a request because its watch cache is still filling, which is not
// a sign of load. Only the message distinguishes this case from other 429 responses.
func isInitializing(err error) bool {
	return apierrors.IsTooManyRequests(err) && strings.Contains(err.Error(), "initializing")
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

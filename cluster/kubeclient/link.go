package kubeclient

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/wait"
)

// A backoff for each reflector has grown to its maximum by the time that an API server is back, and it applies more
// than once: the restarted server first answers 429 while it fills its caches, and then ends each resumed watch as
// expired. So the reflectors of a server share what they know. While it is down, they take turns to try it. Its first
// answer releases all of them, and their pauses stay short until it has had the time to start.

const (
	probeEvery   = 250 * time.Millisecond // between attempts of all reflectors together, while the server is down
	firstPause   = 100 * time.Millisecond
	longestPause = 5 * time.Second
	startTime    = 20 * time.Second       // how long a server counts as starting after an outage
	startPause   = 400 * time.Millisecond // the longest pause during startTime
	calmTime     = 2 * time.Minute        // without a pause, after which pauses begin at firstPause again
	pauseJitter  = 0.25
)

// Link paces the reflectors of one API server. The zero value is ready to use.
type Link struct {
	mu       sync.Mutex
	outage   *outage   // nil = the server has answered the last request
	returned time.Time // when the last outage ended
}

// outage is a time in which the server does not answer.
type outage struct {
	turn chan struct{} // holds a value while a reflector waits to make the next attempt
	over chan struct{}
}

// isDown reports whether an error means that the server was not reached, directly or by its load balancer.
func isDown(err error) bool {
	if status := apierrors.APIStatus(nil); errors.As(err, &status) {
		return status.Status().Code == http.StatusBadGateway || status.Status().Code == http.StatusServiceUnavailable
	}
	request, network := (*url.Error)(nil), (*net.OpError)(nil)
	return errors.As(err, &request) &&
		(errors.As(err, &network) || utilnet.IsConnectionRefused(err) || utilnet.IsProbableEOF(request))
}

// observe records the outcome of a request.
func (l *Link) observe(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch status := apierrors.APIStatus(nil); {
	case isDown(err):
		if l.outage == nil {
			l.outage = &outage{turn: make(chan struct{}, 1), over: make(chan struct{})}
		}
	case l.outage != nil && (err == nil || errors.As(err, &status)):
		close(l.outage.over)
		l.outage, l.returned = nil, time.Now()
	}
}

// state returns the current outage, if any, and whether the server may still be starting after the last one.
func (l *Link) state() (_ *outage, starting bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.outage, !l.returned.IsZero() && time.Since(l.returned) < startTime
}

// awaitTurn waits until the caller may try the server, or the outage is over.
func (o *outage) awaitTurn(ctx context.Context) {
	select {
	case o.turn <- struct{}{}:
		sleep(ctx, probeEvery)
		<-o.turn
	case <-o.over:
		sleep(ctx, firstPause) // a server that fails only some requests must not cause a busy loop
	case <-ctx.Done():
	}
}

// pacer decides how long one reflector pauses.
type pacer struct {
	link *Link

	mu     sync.Mutex
	last   error         // outcome of the last request
	failed bool          // the last pause followed a failed request
	pause  time.Duration // previous pause, without jitter
	paused time.Time
}

func (p *pacer) observe(err error) {
	p.link.observe(err)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last = err
}

// wait pauses before the next attempt.
func (p *pacer) wait(ctx context.Context) {
	if down, pause := p.next(); down != nil {
		down.awaitTurn(ctx)
	} else {
		sleep(ctx, wait.Jitter(pause, pauseJitter))
	}
}

// next returns the outage in which the reflector must wait for its turn, or else its pause.
func (p *pacer) next() (*outage, time.Duration) {
	down, starting := p.link.state()
	p.mu.Lock()
	defer p.mu.Unlock()
	resumed := p.failed && p.last == nil // its first watch after the outage has ended, probably as expired
	if starting && resumed || time.Since(p.paused) >= calmTime {
		p.pause = 0
	}
	p.failed, p.paused = p.last != nil, time.Now()
	if down != nil && isDown(p.last) {
		p.pause = 0
		return down, 0
	}
	p.pause = min(max(2*p.pause, firstPause), longestPause)
	if starting {
		p.pause = min(p.pause, startPause)
	}
	return nil, p.pause
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

package kubeclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
)

// The requests of a reflector have no deadline, and client-go waits forever for an API server that accepts a request
// but does not answer it. A working API server ends every request except watches after a minute. On each watch, it
// sends a bookmark once a minute, but older versions do so only after the first change of the kind.
const (
	answerTimeout    = 2 * time.Minute
	maxSilence       = 15 * time.Minute
	maxBookmarkDelay = 3 * time.Minute // on a watch that has had a bookmark
	// Maximum silence of a watch that has something to send at once, or whose predecessor was silent. While watches are
	// silent, this is the interval of the lists that replace them.
	shortSilence = 30 * time.Second
)

// ErrSilent means that watches of an API server deliver nothing, although it answers other requests.
var ErrSilent = errors.New("its watches deliver nothing, so changes are noticed late, by listing")

var errNoStream = errors.New("the API server's cache is behind, so it cannot stream a list")

// stream starts the watches of one reflector, and ends those that are silent.
type stream struct {
	report func(error)

	mu     sync.Mutex // held during report, so that the last report is the newest
	silent error      // ErrSilent after a watch went silent, until a watch delivers an event
}

// reportOutcome reports the outcome of a request. A list that succeeds does not mean that watches work again.
func (s *stream) reportOutcome(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report(cmp.Or(err, s.silent))
}

func (s *stream) setSilent(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.silent != err {
		s.silent = err
		s.report(err)
	}
}

// start starts a watch. initial means that it begins with a list: the reflector falls back to an ordinary list if the
// watch ends with an error that it does not know how to retry.
func (s *stream) start(ctx context.Context, initial bool,
	start func(context.Context) (watch.Interface, error)) (watch.Interface, error) {
	ctx, cancel := context.WithCancel(ctx)
	late := time.AfterFunc(answerTimeout, cancel)
	w, err := start(ctx)
	if !late.Stop() && err != nil {
		err = fmt.Errorf("starting a watch: %w", context.DeadlineExceeded)
	}
	if err != nil {
		cancel()
		if initial && isExpired(err) { // the reflector would repeat the request at once, forever
			s.setSilent(ErrSilent)
			err = ErrSilent
		} else if initial && apierrors.IsTimeout(err) { // likewise, if its cause is a cache that is behind
			err = errNoStream
		}
		return nil, err
	}
	events := make(chan watch.Event)
	out := watch.NewProxyWatcher(events)
	go func() {
		defer cancel()
		defer w.Stop()
		defer close(events)
		s.pass(w, events, out.StopChan(), initial)
	}()
	return out, nil
}

// silentEvent ends a watch, and makes the reflector list.
var silentEvent = watch.Event{Type: watch.Error, Object: &metav1.Status{Status: metav1.StatusFailure,
	Code: http.StatusGatewayTimeout, Reason: metav1.StatusReasonTimeout, Message: ErrSilent.Error()}}

func isExpired(err error) bool { return apierrors.IsResourceExpired(err) || apierrors.IsGone(err) }

// firstEventTimeout returns how long a watch may take to deliver its first event.
func (s *stream) firstEventTimeout(initial bool) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if initial || s.silent != nil {
		return shortSilence
	}
	return maxSilence
}

// pass passes on events until the watch ends, is stopped or is silent for too long.
func (s *stream) pass(w watch.Interface, to chan<- watch.Event, stopped <-chan struct{}, initial bool) {
	limit, listing := maxSilence, initial
	silence := time.NewTimer(s.firstEventTimeout(initial))
	defer silence.Stop()
	for {
		var e watch.Event
		select {
		case <-stopped:
			return
		case <-silence.C:
			s.setSilent(ErrSilent)
			e = silentEvent
		case got, open := <-w.ResultChan():
			if !open {
				return
			}
			e = got
			if e.Type != watch.Error {
				s.setSilent(nil)
			} else if initial && isExpired(apierrors.FromObject(e.Object)) { // as in start
				s.setSilent(ErrSilent)
				e = silentEvent
			} else if listing && apierrors.IsTimeout(apierrors.FromObject(e.Object)) {
				e = silentEvent
			}
		}
		select {
		case to <- e:
		case <-stopped:
			return
		}
		if e.Type == watch.Error {
			return
		}
		switch {
		case e.Type != watch.Bookmark:
		case listing: // This one only ends the list. A kind without a cache, such as events, gets no others.
			listing = false
		default:
			limit = maxBookmarkDelay
		}
		silence.Reset(limit) // now, because the receiver may have been busy
	}
}

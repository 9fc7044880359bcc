package kubeclient

import (
	"context"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	"github.com/fleetgate/fleetgate/cluster/internal/retryafter"
)

// restarting is an API server whose requests fail on demand. Like a real one after a restart, it ends resumed watches
// as expired.
type restarting struct {
	requests atomic.Int64

	mu       sync.Mutex
	fault    error
	watching []*watch.FakeWatcher // that began with a list
}

func (s *restarting) set(fault error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = fault
	for _, w := range s.watching {
		w.Stop()
	}
	s.watching = nil
}

func (s *restarting) following() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.watching)
}

func (s *restarting) list(context.Context, metav1.ListOptions) (runtime.Object, error) {
	s.requests.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	return &corev1.ServiceList{}, s.fault
}

func (s *restarting) watch(_ context.Context, o metav1.ListOptions) (watch.Interface, error) {
	s.requests.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fault != nil {
		return nil, s.fault
	}
	w := watch.NewFakeWithOptions(watch.FakeOptions{ChannelSize: 1})
	if o.SendInitialEvents == nil {
		w.Error(new(apierrors.NewResourceExpired("too old").Status()))
		return w, nil
	}
	w.Action(watch.Bookmark, &corev1.Service{ObjectMeta: metav1.ObjectMeta{ResourceVersion: "1",
		Annotations: map[string]string{metav1.InitialEventsAnnotationKey: "true"}}})
	s.watching = append(s.watching, w)
	return w, nil
}

// followedBy runs reflectors with one Link until the test ends.
func followedBy(t *testing.T, reflectors int) *restarting {
	s, link := &restarting{}, &Link{}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for range reflectors {
		running.Go(func() {
			link.Reflect(t.Context(), "Service", &cache.ListWatch{ListWithContextFunc: s.list,
				WatchFuncWithContext: s.watch}, cache.NewStore(cache.MetaNamespaceKeyFunc))
		})
	}
	time.Sleep(time.Minute)
	return s
}

// TestReflectorsFollowAServerThatIsBack: the number of requests to a server that is down does not depend on the number
// of reflectors, and all have listed again within a second after it is ready. The clock is simulated.
func TestReflectorsFollowAServerThatIsBack(t *testing.T) {
	refused := &url.Error{Op: "Get", Err: &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}}
	faults := map[string]error{"refused": refused, "behind a proxy": apierrors.NewServiceUnavailable("")}
	for name, down := range faults {
		for _, reflectors := range []int{3, 30} {
			for _, starting := range []time.Duration{0, 7 * time.Second} {
				synctest.Test(t, func(t *testing.T) {
					s := followedBy(t, reflectors)
					s.set(down)
					time.Sleep(time.Minute)
					s.requests.Store(0)
					time.Sleep(time.Minute)
					if n := s.requests.Load(); n > 8*61 { // an attempt is a watch, and may fall back to a list
						t.Errorf("%s: %d reflectors send %d requests in a minute", name, reflectors, n)
					}
					s.set(apierrors.NewTooManyRequests("storage is initializing", 1))
					time.Sleep(starting)
					s.set(nil)
					time.Sleep(time.Second)
					if n := s.following(); n != reflectors {
						t.Errorf("%s, starting for %v: %d of %d reflectors follow", name, starting, n, reflectors)
					}
				})
			}
		}
	}
}

// TestRefusalsCauseLittleLoad covers a server that refuses only watches, and one that refuses lists too.
func TestRefusalsCauseLittleLoad(t *testing.T) {
	for _, refusal := range []error{apierrors.NewForbidden(corev1.Resource("services"), "", nil),
		apierrors.NewInternalError(syscall.EIO), apierrors.NewResourceExpired("")} {
		for _, ofLists := range []error{nil, refusal} {
			synctest.Test(t, func(t *testing.T) {
				lists, watches := &restarting{fault: ofLists}, &restarting{fault: refusal}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				link, running := &Link{}, &sync.WaitGroup{}
				for range 100 {
					running.Go(func() {
						link.Reflect(ctx, "Service", ListWatch(NewBudget(0, 0).Reserve(), func(*metav1.ListOptions) {},
							func(error) {}, lists.list, watches.watch), cache.NewStore(cache.MetaNamespaceKeyFunc))
					})
				}
				running.Wait()
				l, w := lists.requests.Load(), watches.requests.Load()
				needsLists := ofLists != nil || isExpired(refusal)
				if l+w > 1800 || l < 200 || needsLists != (l > 300) || link.refused.Load() != 0 {
					t.Errorf("%v, for lists %v: %d lists and %d watches of 100 reflectors in a minute", refusal, ofLists, l, w)
				}
			})
		}
	}
}

// TestRefusalsAfterAnOutageCauseLittleLoad also checks that a short refusal does not cause a long pause.
func TestRefusalsAfterAnOutageCauseLittleLoad(t *testing.T) {
	for refusal, within := range map[time.Duration]time.Duration{time.Second: 4 * time.Second,
		15 * time.Second: 12 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := followedBy(t, 60)
			s.set(apierrors.NewServiceUnavailable(""))
			time.Sleep(time.Minute)
			s.requests.Store(0)
			s.set(apierrors.NewForbidden(corev1.Resource("services"), "", nil))
			time.Sleep(refusal)
			if n := s.requests.Load(); n > 60*9 {
				t.Errorf("60 reflectors send %d requests in %v", n, refusal)
			}
			s.set(nil)
			time.Sleep(within)
			if n := s.following(); n != 60 {
				t.Errorf("%v after a refusal of %v, %d of 60 reflectors follow", within, refusal, n)
			}
		})
	}
}

func TestOneRefusedWatchCausesFewLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lists, watches := &restarting{}, &restarting{fault: apierrors.NewInternalError(syscall.EIO)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		Reflect(ctx, "Service", ListWatch(NewBudget(0, 0).Reserve(), func(*metav1.ListOptions) {}, func(error) {},
			lists.list, watches.watch), cache.NewStore(cache.MetaNamespaceKeyFunc))
		if n := lists.requests.Load(); n < 2 || n > 3 {
			t.Errorf("%d lists in a minute, want 2 or 3", n)
		}
	})
}

// TestReflectorsObeyRetryAfter: they obey it even right after an outage, but wait no longer than retryafter.Max.
func TestReflectorsObeyRetryAfter(t *testing.T) {
	for _, seconds := range []int{12, 3600} {
		synctest.Test(t, func(t *testing.T) {
			s := followedBy(t, 1)
			s.set(apierrors.NewServiceUnavailable(""))
			time.Sleep(time.Minute)
			s.requests.Store(0)
			s.set(apierrors.NewTooManyRequests("", seconds))
			time.Sleep(12 * time.Second)
			if n := s.requests.Load(); n < 1 || n > 3 { // An attempt may have been under way.
				t.Errorf("Retry-After %d: %d requests in 12 s", seconds, n)
			}
			s.set(nil)
			time.Sleep(2 * retryafter.Max)
			if s.following() != 1 {
				t.Errorf("Retry-After %d: the reflector still waits", seconds)
			}
		})
	}
}

// TestReflectorsSpareAnOverloadedServer: a server that answers 429 gets long pauses, also after an outage.
func TestReflectorsSpareAnOverloadedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := followedBy(t, 10)
		s.set(apierrors.NewServiceUnavailable(""))
		time.Sleep(time.Minute)
		s.set(apierrors.NewTooManyRequests("", 1))
		time.Sleep(time.Minute)
		s.requests.Store(0)
		time.Sleep(time.Minute)
		if n := s.requests.Load(); n < 10 || n > 10*13 {
			t.Errorf("10 reflectors send %d requests in a minute, want one each in 5 s", n)
		}
	})
}

package kubeclient

import (
	"context"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/utils/clock"

	"github.com/fleetgate/fleetgate/cluster/contain"
)

// ListWatch returns a ListerWatcher that passes the outcome of every request to report, and whose lists count against
// the budget of their cluster. narrow selects what to list and watch.
func ListWatch(arriving *Reservation, narrow func(*metav1.ListOptions), report func(error),
	list func(context.Context, metav1.ListOptions) (runtime.Object, error),
	start func(context.Context, metav1.ListOptions) (watch.Interface, error)) *cache.ListWatch {
	watches := &stream{report: report}
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			narrow(&o)
			ctx, cancel := context.WithTimeout(ctx, answerTimeout)
			defer cancel()
			l, err := list(ctx, o)
			if o.Continue == "" { // otherwise it is another page of the same list
				_ = arriving.Release()
			}
			if err == nil {
				if err = arriving.page(l); err != nil {
					l = nil
				}
			}
			watches.reportOutcome(err)
			return l, err
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			narrow(&o)
			o.Watch = true
			initial := o.SendInitialEvents != nil // a list in the form of a watch: Transformer counts its objects
			if initial {
				_ = arriving.Release()
			}
			w, err := watches.start(ctx, initial,
				func(ctx context.Context) (watch.Interface, error) { return start(ctx, o) })
			watches.reportOutcome(err)
			return w, err
		},
	}
}

// Reflect is Link.Reflect for a reflector that shares its Link with no other.
func Reflect(ctx context.Context, kind string, listWatch cache.ListerWatcher, into cache.ReflectorStore) {
	new(Link).Reflect(ctx, kind, listWatch, into)
}

// Reflect keeps a store up to date with what listWatch returns, until ctx ends. It logs nothing: ListWatch reports the
// outcome of each request. The store never goes back to an earlier state, unless the cluster does.
func (l *Link) Reflect(ctx context.Context, kind string, listWatch cache.ListerWatcher, into cache.ReflectorStore) {
	quiet, pace := klog.Logger{}, &pacer{link: l}
	defer pace.setRefused(false)
	requests := pace.requests(consistent(cache.ToListerWatcherWithContext(listWatch)))
	r := cache.NewReflectorWithOptions(requests, nil, into,
		cache.ReflectorOptions{Name: kind, TypeDescription: kind, Logger: &quiet,
			Clock: pacedClock{wait: func() { pace.wait(ctx) }}})
	for ctx.Err() == nil {
		contain.Keep(ctx, nil, "following "+kind, func(ctx context.Context) {
			_ = r.ListAndWatchWithContext(klog.NewContext(ctx, quiet)) // reported by ListWatch
		})
		pace.wait(ctx)
	}
}

// consistent returns a ListerWatcher whose lists, streamed or not, name no resourceVersion, and so return the newest
// state. A reflector asks for "0" or for the last version that it saw, and the cache of an API server that lags then
// answers with older objects than this replica or another one has acted on.
func consistent(next cache.ListerWatcherWithContext) *cache.ListWatch {
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			o.ResourceVersion, o.ResourceVersionMatch = "", ""
			return next.ListWithContext(ctx, o)
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			if o.SendInitialEvents != nil {
				o.ResourceVersion = ""
			}
			return next.WatchWithContext(ctx, o)
		},
	}
}

// watchAttempts is how many times the watch after a list is tried before the reflector may list again.
const watchAttempts = 6

// requests returns a ListerWatcher that tells p the outcome of each request. It retries a refused watch, because the
// reflector would otherwise list again, which only an expired watch requires.
func (p *pacer) requests(next cache.ListerWatcherWithContext) *cache.ListWatch {
	var listed atomic.Bool
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			p.waitBeforeFallback(ctx)
			list, err := next.ListWithContext(ctx, o)
			p.observe(err)
			listed.Store(err == nil)
			return list, err
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			for try, repeats := 1, listed.Swap(false); ; try++ {
				w, err := next.WatchWithContext(ctx, o)
				p.observe(err)
				p.setRefused(isRefused(err))
				if !repeats || !isRefused(err) || isExpired(err) || try == watchAttempts || ctx.Err() != nil {
					return w, err
				}
				p.wait(ctx)
			}
		},
	}
}

// pacedClock replaces the backoff of a reflector, which calls After only to pause before it repeats a request.
type pacedClock struct {
	clock.RealClock
	wait func()
}

// After implements clock.Clock.
func (c pacedClock) After(time.Duration) <-chan time.Time {
	over := make(chan time.Time, 1)
	c.wait()
	over <- time.Now()
	return over
}

package kube

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
)

// delta is one observation of a follower or of discovery; exactly one group of its fields is set.
type delta struct {
	from *follower

	changed  member.Object // created or updated
	by       string        // who changed it, "" = unknown
	lost     *key          // deleted, according to the watch
	whole    bool          // objects is a complete list
	objects  []member.Object
	revision string // resourceVersion of the change or the list

	served   map[*kind]string // result of discovery
	began    time.Time        // of discovery
	id       types.UID        // the cluster that answered discovery or a list; "" = unknown
	restored bool             // the cluster has gone back to an earlier state
	failed   error            // error of a request; nil if result is set and it succeeded
	result   bool
	flood    bool // the kind changes too fast
	behind   bool // a watch has ended, or a request for a list begins
	resumed  bool // a watch continues where the last one ended

	call   func()  // for the loop to call; see runner.post
	caller *runner // the runner whose loop must make the call, because the inbox outlasts a Run

	size int // of changed and objects, in bytes
}

// follower lists and watches a kind in one place, or a single object of it if only is set. It is a
// cache.TransformingStore that passes each change on to the loop as a delta.
type follower struct {
	kind    *kind
	version string
	in      string // see place.namespace
	only    *member.Ref
	feeds   *index // the index whose watch it is, nil = none
	out     *inbox
	stop    context.CancelFunc
	synced  bool // a complete list was processed; only the loop uses it
	denied  bool // an event has reported that its objects may not be read; only the loop uses it

	// Only the loop uses these.
	failures int       // of requests, since it last worked
	skipped  bool      // the Source has synced without its first list
	awaited  bool      // it was started for events that wait for its list
	started  time.Time // for a member of an index: when it was requested
	behind   bool      // it has no watch, or its list has not been processed
	listedAt time.Time // when its last list was processed
	revision string    // resourceVersion up to which its changes were processed, "" = none

	reading

	origin   func() types.UID // returns which cluster answers, or "" if unknown; nil if lists need no such check
	arriving *kubeclient.Reservation
	ended    <-chan struct{} // closed when the follower is stopped
	pace     *rate.Limiter   // of changes
	flooded  atomic.Bool     // the loop knows that changes are delayed
}

// start runs the reflector until the follower is stopped or ctx ends.
func (f *follower) start(ctx context.Context, a *api, running *sync.WaitGroup) {
	ctx, f.stop = context.WithCancel(ctx)
	f.pace = rate.NewLimiter(changesPerSecond, changesAtOnce)
	f.ended, f.started = ctx.Done(), time.Now()
	namespace, name := f.selects()
	requests := a.listWatch(f.arriving, f.kind, f.version, namespace, name, f.report)
	if f.only == nil && f.feeds == nil {
		f.announceGaps(requests)
		f.origin = func() types.UID {
			id, _ := a.awaitIdentity(ctx) // A failure proves nothing.
			return id
		}
	}
	running.Go(func() {
		a.link.Reflect(ctx, f.kind.name, requests, f)
		_ = f.arriving.Release()
	})
}

// replayTime is how long a resumed watch has to replay the missed events, or to report that it has expired. An API
// server does either at once, but does not mark the end of the replay.
const replayTime = 250 * time.Millisecond

// announceGaps tells the loop when the known objects may be outdated without any error: during a list, and between two
// watches.
func (f *follower) announceGaps(requests *cache.ListWatch) {
	list, start := requests.ListWithContextFunc, requests.WatchFuncWithContext
	requests.ListWithContextFunc = func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
		f.put(delta{behind: true})
		return list(ctx, o)
	}
	requests.WatchFuncWithContext = func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
		if o.SendInitialEvents != nil {
			f.put(delta{behind: true})
		}
		w, err := start(ctx, o)
		if err != nil {
			return nil, err
		}
		replayed := time.AfterFunc(replayTime, func() {
			if o.SendInitialEvents == nil {
				f.put(delta{resumed: true})
			}
		})
		return announcedWatch{w, sync.OnceFunc(func() {
			replayed.Stop()
			f.put(delta{behind: true})
		})}, nil
	}
}

// announcedWatch calls ended when it is stopped. A reflector stops each watch that has ended.
type announcedWatch struct {
	watch.Interface
	ended func()
}

// Stop implements watch.Interface.
func (w announcedWatch) Stop() {
	w.Interface.Stop()
	w.ended()
}

// selects returns the namespace and the name to which the follower's requests are limited, "" = all.
func (f *follower) selects() (namespace, name string) {
	switch {
	case f.only != nil:
		return f.only.Namespace, f.only.Name
	case !f.kind.namespaced: // the place is a single Namespace, or the whole cluster
		return "", f.in
	}
	return f.in, ""
}

func (f *follower) report(err error) { f.put(delta{failed: err, result: true}) }

func (f *follower) put(d delta) {
	d.from = f
	f.out.put(d, f.ended)
}

// Add implements cache.ReflectorStore.
func (f *follower) Add(in any) error { return f.Update(in) }

// Update implements cache.ReflectorStore.
func (f *follower) Update(in any) error {
	f.awaitTurn()
	by := lastManager(in)
	if o, ok := f.kind.shape(in); ok {
		f.put(delta{changed: o, by: by, revision: o.GetResourceVersion(), size: kubeclient.SizeOf(o)})
	}
	return nil
}

// Delete implements cache.ReflectorStore.
func (f *follower) Delete(in any) error {
	f.awaitTurn()
	if o, ok := in.(member.Object); ok {
		id := keyOf(o)
		f.put(delta{lost: &id, revision: o.GetResourceVersion()})
	}
	return nil
}

// Replace implements cache.ReflectorStore.
func (f *follower) Replace(list []any, revision string) error {
	size := f.arriving.Size()
	if err := f.arriving.Release(); err != nil {
		f.report(err)
		return err
	}
	objects := make([]member.Object, 0, len(list))
	for _, in := range list {
		if o, ok := f.kind.shape(in); ok {
			objects = append(objects, o)
		}
	}
	d := delta{whole: true, objects: objects, revision: revision, size: size}
	if f.origin != nil {
		d.id = f.origin()
	}
	f.put(d)
	return nil
}

// Resync implements cache.ReflectorStore.
func (f *follower) Resync() error { return nil }

// Transformer implements cache.TransformingStore. While a list is still arriving, it drops unused fields and counts the
// objects against the budget.
func (f *follower) Transformer() cache.TransformFunc {
	return func(in any) (any, error) {
		if o, ok := f.kind.shape(in); ok {
			in = o
		}
		return in, f.arriving.Add(in)
	}
}

// maxQueued is the approximate number of bytes that the inbox holds before put blocks. Without a limit, the inbox could
// grow forever while the loop waits for its sink and the watches keep delivering.
const maxQueued = 64 << 20

// deltaSize is the approximate size of a delta in bytes, without its objects.
const deltaSize = 256

// inbox queues deltas for the loop.
type inbox struct {
	mu    sync.Mutex
	queue []delta
	bytes int
	taken chan struct{} // closed when the loop empties the inbox
	wake  chan struct{}
}

func newInbox() *inbox { return &inbox{wake: make(chan struct{}, 1), taken: make(chan struct{})} }

// put adds a delta. If the inbox is full, put blocks until the loop empties it, or drops the delta once stopped is
// closed.
func (i *inbox) put(d delta, stopped <-chan struct{}) {
	size := d.size + deltaSize
	i.mu.Lock()
	for i.bytes > 0 && i.bytes+size > maxQueued {
		taken := i.taken
		i.mu.Unlock()
		select {
		case <-taken:
		case <-stopped:
			return
		}
		i.mu.Lock()
	}
	i.queue = append(i.queue, d)
	i.bytes += size
	i.mu.Unlock()
	i.signal()
}

func (i *inbox) signal() {
	select {
	case i.wake <- struct{}{}:
	default:
	}
}

func (i *inbox) take() []delta {
	i.mu.Lock()
	defer i.mu.Unlock()
	out := i.queue
	i.queue, i.bytes = nil, 0
	close(i.taken)
	i.taken = make(chan struct{})
	return out
}

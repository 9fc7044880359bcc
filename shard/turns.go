package shard

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// turns limits the number of controllers that compute at the same time to GOMAXPROCS. When a replica starts or takes
// over shards, dozens of controllers need seconds of CPU time. Without a limit they delay all other goroutines,
// including the one that sends heartbeats, and the leader moves the shards of a replica whose heartbeats are late.
type turns struct {
	mu       sync.Mutex
	free     int   // number of unused turns
	arrived  queue // controllers with new work, most of which need a single short turn
	resuming queue // controllers that have used up a turn
	ahead    int   // consecutive turns given to arrived
	resumed  int   // turns given to resuming
}

// queue holds the waiting controllers.
type queue []waiter

type waiter struct {
	begins chan struct{} // closed when its turn begins
	quiet  *atomic.Bool  // see turn
}

func newTurns() *turns { return &turns{free: runtime.GOMAXPROCS(0)} }

// longestTurn is how long a controller may compute while others wait.
const longestTurn = time.Millisecond

// mostAhead is how many consecutive turns arrived may get while a controller waits in resuming.
const mostAhead = 3

// quietEvery is the distance between the turns of resuming that a quiet controller gets although others wait.
const quietEvery = 16

// give passes the caller's turn to the next controller, if one waits. The caller holds mu.
func (t *turns) give() {
	from, next := &t.arrived, 0
	if t.ahead++; len(t.arrived) == 0 || len(t.resuming) > 0 && t.ahead > mostAhead {
		from, t.ahead = &t.resuming, 0
		if t.resumed++; t.resumed%quietEvery != 0 {
			next = max(0, slices.IndexFunc(t.resuming, func(w waiter) bool { return !w.quiet.Load() }))
		}
	}
	if len(*from) == 0 {
		t.free++
		return
	}
	close((*from)[next].begins)
	*from = slices.Delete(*from, next, next+1)
}

// turn is the turn of one controller. During its turn, a controller must not wait for another one that needs a turn.
type turn struct {
	all   *turns
	since time.Time
	quiet atomic.Bool // it is taking over a shard in which nothing has changed, so others go first; see recent
}

func (t *turn) begin() {
	t.all.mu.Lock()
	begins := t.join(&t.all.arrived)
	if t.all.free > 0 {
		t.all.free--
		t.all.give()
	}
	t.all.mu.Unlock()
	<-begins
	t.since = time.Now()
}

// join adds the controller to a queue. The caller holds the mutex of all.
func (t *turn) join(in *queue) (begins <-chan struct{}) {
	w := waiter{make(chan struct{}), &t.quiet}
	*in = append(*in, w)
	return w.begins
}

func (t *turn) end() {
	t.all.mu.Lock()
	defer t.all.mu.Unlock()
	t.all.give()
}

// pass yields to the next controller if this turn has lasted for longestTurn.
func (t *turn) pass() {
	if time.Since(t.since) >= longestTurn {
		t.all.mu.Lock()
		begins := t.join(&t.all.resuming)
		t.all.give()
		t.all.mu.Unlock()
		<-begins
		t.since = time.Now()
	}
	runtime.Gosched()
}

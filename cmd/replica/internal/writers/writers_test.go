// SPDX-License-Identifier: Apache-2.0

package writers

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
)

var clusters = []string{"a", "b"}

// world is a group whose Raft is only a term and a leader. Its Leaders, Locals and HTTP clients are real.
type world struct {
	*testing.T
	nodes   []*node
	running sync.WaitGroup

	mu      sync.Mutex
	rand    *rand.Rand
	term    uint64
	leader  *node
	epoch   uint64
	slow    bool
	since   map[uint64]time.Time // when the writer of an epoch was replaced
	newest  map[string]write     // by cluster: the first write of the highest epoch that has written
	written map[uint64]bool      // by epoch
}

type write struct {
	epoch uint64
	sent  time.Time
}

// node is a replica. It learns of elections late, or never.
type node struct {
	w        *world
	session  string
	leads    Leader
	handlers map[string]group.Handler
	elected  group.Signal
	renamed  group.Signal

	// world.mu guards these fields.
	follows *node
	term    uint64
	endTerm context.CancelFunc
	named   map[string]shard.Writer
	deaf    bool // It gets no updates, and learns of no election.
}

func (n *node) Handle(name string, h group.Handler)       { n.handlers[name] = h }
func (n *node) HandleAction(name string, h group.Handler) { n.handlers[name] = h }
func (n *node) LeaderChanges() <-chan struct{}            { return n.elected.Wait() }
func (n *node) WaitApplied(context.Context, uint64) error { return nil }

func (n *node) Call(context.Context, string, string, []byte) ([]byte, error) {
	return nil, group.ErrNotReached
}

func locked[T any](w *world, f func() T) T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return f()
}

func (n *node) IsLeader() bool { return locked(n.w, func() bool { return n.follows == n }) }
func (n *node) Term() uint64   { return locked(n.w, func() uint64 { return n.term }) }

// travel takes the time of a message.
func (w *world) travel(ctx context.Context) {
	loop.Pause(ctx, locked(w, func() time.Duration {
		if w.slow && w.rand.IntN(4) == 0 {
			return time.Duration(w.rand.IntN(400)) * time.Millisecond
		}
		return time.Millisecond
	}))
}

func (n *node) CallLeader(ctx context.Context, name string, body []byte) ([]byte, error) {
	to := locked(n.w, func() *node { return n.follows })
	n.w.travel(ctx)
	out, err := to.handlers[name](ctx, n.session, body)
	n.w.travel(ctx)
	if name == string(feedCall) && locked(n.w, func() bool { return n.deaf }) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return out, err
}

func (n *node) AskCommitIndex(ctx context.Context) (uint64, error) {
	n.w.travel(ctx)
	if !locked(n.w, func() bool { return n.w.leader == n && n.w.term == n.term }) {
		return 0, group.ErrNoLeader
	}
	n.w.travel(ctx)
	return 1, nil
}

func (n *node) Propose(_ context.Context, c store.Command) (store.Result, error) {
	return store.Result{}, locked(n.w, func() error {
		if n.w.leader != n {
			return group.ErrNoLeader
		}
		epoch, _ := strconv.ParseUint(c.Fleet.Name, 10, 64)
		if deposed, was := n.w.since[epoch]; was && time.Since(deposed) > 0 {
			n.w.Errorf("epoch %d commits a fleet %v after it was replaced", epoch, time.Since(deposed))
		}
		return nil
	})
}

func (n *node) writers() (map[string]shard.Writer, <-chan struct{}) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return n.named, n.renamed.Wait()
}

// name gives a cluster another writer. The caller holds mu.
func (w *world) name(cluster string) {
	named, to := maps.Clone(w.leader.named), w.nodes[w.rand.IntN(len(w.nodes))]
	w.epoch++
	w.since[named[cluster].Epoch] = time.Now()
	named[cluster] = shard.Writer{Session: to.session, Epoch: w.epoch, Leads: to == w.leader && w.rand.IntN(2) == 0}
	w.leader.named = named
	w.leader.renamed.Fire()
}

// elect begins a term. The caller holds mu.
func (w *world) elect(ctx context.Context) {
	n, named := w.nodes[w.rand.IntN(len(w.nodes))], map[string]shard.Writer{}
	if w.leader != nil {
		named = w.leader.named
	}
	w.term++
	w.leader, n.named, n.deaf = n, named, false
	for _, cluster := range clusters {
		if named[cluster].Leads || named[cluster].Session == "" {
			w.name(cluster)
		}
	}
	w.spread()
	ctx, n.endTerm = context.WithCancel(ctx)
	parts := LeaderConfig{Session: n.session, Group: n, Assignments: n.writers, Applied: func() uint64 { return 0 },
		AwaitReports: func(context.Context) bool { return true },
		Subscribe:    func([]string, func()) *converge.Subscription { return nil },
		Verdicts:     func([]string) []dns.Verdict { return nil }}
	term := w.term
	w.running.Go(func() {
		loop.Pause(ctx, time.Millisecond) // The tasks of its last term end first.
		if ctx.Err() == nil {
			n.leads.Lead(ctx, term, parts)
		}
	})
}

// spread tells the nodes that hear of the last election. The caller holds mu.
func (w *world) spread() {
	for _, n := range w.nodes {
		if !n.deaf && n.term != w.term {
			n.endTerm()
			n.follows, n.term = w.leader, w.term
			n.elected.Fire()
		}
	}
}

type attemptKey struct{}

// RoundTrip is the API server. It knows when each write has entered the client.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	a, began := r.Context().Value(assignmentContextKey{}).(*assignment), r.Context().Value(attemptKey{}).(time.Time)
	w.mu.Lock()
	defer w.mu.Unlock()
	epoch, newest := a.writer.Epoch, w.newest[a.cluster]
	if deposed, was := w.since[epoch]; was && began.Sub(deposed) >= leaseDuration {
		w.Errorf("%+v writes %v after it was replaced", a.writer, began.Sub(deposed))
	}
	if epoch < newest.epoch && began.After(newest.sent) {
		w.Errorf("%+v begins a write after epoch %d has written", a.writer, newest.epoch)
	}
	if epoch > newest.epoch {
		w.newest[a.cluster] = write{epoch, time.Now()}
	}
	w.written[epoch] = true
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

// run lets a node write all the time, to each cluster that it takes for its own.
func (n *node) run(ctx context.Context) {
	client, err := rest.HTTPClientFor(kubeclient.Prepare(&rest.Config{Transport: n.w}, n.session))
	if err != nil {
		n.w.Fatal(err)
	}
	l := NewLocal(LocalConfig{Session: n.session, Group: n, OnUpdate: func(*Update) {},
		Log:        slog.New(slog.DiscardHandler),
		AwaitIndex: func(context.Context, string, uint64) error { return nil }})
	n.w.running.Go(func() { l.Follow(ctx) })
	n.w.running.Go(func() {
		l.RunPerCluster(ctx, func(ctx context.Context, cluster string) {
			epoch := ctx.Value(assignmentContextKey{}).(*assignment).writer.Epoch
			for i := 1; loop.Pause(ctx, 23*time.Millisecond); i++ {
				r, _ := http.NewRequestWithContext(context.WithValue(ctx, attemptKey{}, time.Now()), http.MethodPatch,
					"http://"+cluster+".invalid/", nil)
				if resp, err := client.Do(r); err == nil {
					_ = resp.Body.Close()
				}
				if i%8 == 0 {
					n.w.running.Go(func() { _ = l.CommitFleet(ctx, store.Fleet{Name: fmt.Sprint(epoch)}) })
				}
			}
		})
	})
}

func (w *world) disturb(ctx context.Context) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch n := w.nodes[w.rand.IntN(len(w.nodes))]; w.rand.IntN(6) {
	case 0, 1:
		w.name(clusters[w.rand.IntN(len(clusters))])
	case 2:
		w.elect(ctx)
	case 3, 4:
		n.deaf = !n.deaf
		w.spread()
	case 5:
		w.slow = !w.slow
	}
	return time.Duration(2+w.rand.IntN(300))*time.Millisecond + 137*time.Microsecond
}

// TestAReplacedWriterNeverWrites replaces writers and leaders at random, while messages are slow and some replicas
// learn of nothing. Once all is well, the last writers must write.
func TestAReplacedWriterNeverWrites(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runWorld(t, seed) })
		})
	}
}

func runWorld(t *testing.T, seed uint64) {
	w := &world{T: t, rand: rand.New(rand.NewPCG(seed, 0)), since: map[uint64]time.Time{}, newest: map[string]write{},
		written: map[uint64]bool{}}
	ctx, stop := context.WithCancel(t.Context())
	defer w.running.Wait()
	defer stop()
	for i := range 4 {
		n := &node{w: w, session: fmt.Sprintf("r%d@1", i), handlers: map[string]group.Handler{}, endTerm: func() {}}
		n.leads.Handle(n)
		w.nodes = append(w.nodes, n)
	}
	w.mu.Lock()
	w.elect(ctx)
	w.mu.Unlock()
	for _, n := range w.nodes {
		n.run(ctx)
	}
	for range 50 {
		time.Sleep(w.disturb(ctx))
	}
	w.mu.Lock()
	for _, n := range w.nodes {
		n.deaf = false
	}
	w.slow = false
	w.spread()
	clear(w.written)
	w.mu.Unlock()
	time.Sleep(2 * feedPollTimeout)
	w.mu.Lock()
	defer w.mu.Unlock()
	for cluster, writer := range w.leader.named {
		if !w.written[writer.Epoch] {
			t.Errorf("%+v never writes to %s", writer, cluster)
		}
	}
}

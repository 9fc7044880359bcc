package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// Feed feeds edge replicas from the store of a replica. It implements http.Handler for Path.
type Feed struct {
	Store *store.Store
	// Authenticate returns the pod that sent a request if it is an edge replica of the cluster. Otherwise it writes an
	// error response and returns false.
	Authenticate func(w http.ResponseWriter, r *http.Request, cluster string) (pod string, ok bool)
	// Identify, if it is set, takes the place of Authenticate. It may also admit an edge replica whose token could not
	// be reviewed. Its offers are ignored, and it must connect again after at most maxUnreviewed, and when a member
	// cluster's entry changes.
	Identify func(w http.ResponseWriter, r *http.Request, cluster string) (pod string, reviewed, ok bool)
	// Open opens the secrets of a record.
	Open func(store.Change) (store.Change, error)
	// Traffic returns the authority for traffic between a cluster and others.
	Traffic func(cluster string) ([]byte, error)
	// Keys returns the notice about the keys of the group (keys.go); nil = there is none.
	Keys func() []byte
	// Committed returns the index up to which the group has committed.
	Committed func(context.Context) (uint64, error)
	// Admit returns an error if an edge replica is better fed by another replica. copied is the index of its copy, or 0 if
	// that is not of this group. Refuse is the same for those that are being fed, and does not block. Both may be nil.
	// An edge replica that is admitted despite an error from Refuse is fed for 20 s before it must try the other
	// replicas again.
	Admit  func(ctx context.Context, copied uint64) error
	Refuse func() error
	// Age returns how long ago this replica was last known to be current, and does not block; nil = it always is.
	Age func() time.Duration
	// Offer makes the proxies of a cluster use its edge replicas.
	Offer func(ctx context.Context, cluster string, o Offer) error
	// Report receives the reports of an edge replica's proxies. It does not block.
	Report func(xds.Report)
	Log    *slog.Logger
	// HomeAddresses lists the addresses that stay in DNS if the home cluster is lost, separated by spaces. It is nil if
	// they are unknown.
	HomeAddresses atomic.Pointer[string]

	needs func(*store.Record) int // lets tests make records of a higher format level

	mu       sync.Mutex
	sessions map[*session]bool
	asked    uint64 // the ID of the last question for agents
}

// Followers returns how many edge replicas of a cluster this replica feeds.
func (f *Feed) Followers(cluster string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count(cluster)
}

// count returns the number of sessions of a cluster. The caller holds mu.
func (f *Feed) count(cluster string) (n int) {
	for s := range f.sessions {
		if s.cluster == cluster {
			n++
		}
	}
	return n
}

// admit adds a session. It returns false, and changes nothing, if its cluster would have too many.
func (f *Feed) admit(s *session) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.count(s.cluster) >= maxFollowers {
		return false
	}
	if f.sessions == nil {
		f.sessions = map[*session]bool{}
	}
	f.sessions[s] = true
	return true
}

func (f *Feed) release(s *session) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.sessions, s)
}

// maxUnreviewed is how long an edge replica without a reviewed token is fed before it must connect again.
const maxUnreviewed = 10 * time.Minute

func (f *Feed) identify(w http.ResponseWriter, r *http.Request, cluster string) (pod string, reviewed, ok bool) {
	if f.Identify != nil {
		return f.Identify(w, r, cluster)
	}
	pod, ok = f.Authenticate(w, r, cluster)
	return pod, true, ok
}

// ServeHTTP implements http.Handler.
func (f *Feed) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	cluster := r.URL.Query().Get("cluster")
	pod, reviewed, ok := f.identify(w, r, cluster)
	if !ok {
		return
	}
	if err := f.vet(r); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	s := &session{Feed: f, cluster: cluster, pod: pod, level: format.Parse(r.URL.Query().Get("level")),
		log: f.Log.With("cluster", cluster, "edge", pod), catchUps: make(chan catchUp, 1),
		proxies: map[string]xds.Report{}, questions: make(chan question, maxQuestions),
		askers: map[uint64]chan<- [][]byte{}, unreviewed: !reviewed}
	if f.refusal() != nil { // The edge replica may have found no better replica.
		s.stays = time.Now().Add(idleTimeout)
	}
	if !f.admit(s) {
		http.Error(w, fmt.Sprintf("this replica already feeds %d edge replicas of %s: run fewer", maxFollowers, cluster),
			http.StatusTooManyRequests)
		return
	}
	defer f.release(s)
	conn, in, err := http.NewResponseController(w).Hijack()
	if err != nil {
		http.Error(w, "edge replicas are fed over HTTP/1.1", http.StatusHTTPVersionNotSupported)
		return
	}
	defer func() { _ = conn.Close() }()
	if _, err := fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n",
		protocol); err != nil {
		return
	}
	s.log.Info("feeding an edge replica", "reviewed", reviewed)
	s.link = &link{conn: conn, in: in.Reader}
	s.log.Info("no longer feeding an edge replica", "why", s.run(context.WithoutCancel(r.Context())))
}

// vet returns an error if the edge replica that sent a request must try another replica. It would replace its copy
// with whatever it is sent.
func (f *Feed) vet(r *http.Request) error {
	if f.Admit == nil {
		return nil
	}
	var copied uint64
	if q := r.URL.Query(); q.Get("group") == f.Store.ClusterID() {
		copied, _ = strconv.ParseUint(q.Get("index"), 10, 64) // earlier releases send none
	}
	return f.Admit(r.Context(), copied)
}

// session is the connection of one edge replica.
type session struct {
	*Feed
	*link
	cluster  string
	pod      string
	level    int // highest format level that the edge replica supports
	log      *slog.Logger
	stays    time.Time // Feed.Refuse does not end the session before this time
	catchUps chan catchUp
	proxies  map[string]xds.Report // the last reports of connected proxies, by fleet and proxy; guarded by mu

	unreviewed bool // see Feed.Identify

	keyNotice []byte // the last one sent, nil = none yet
	keyReport []byte // the last one received; guarded by mu

	questions chan question              // that wait to be sent
	askers    map[uint64]chan<- [][]byte // who waits for the replies to each; guarded by mu

	part    *part
	seen    uint64         // index of the last event that was processed
	drains  []record.Drain // the last ones sent
	waiting []catchUp      // requests that are not answered yet

	passed  time.Time // all that the store had by then was processed
	awaited moment    // passed becomes its time once seen reaches its index
}

// moment is the index that the store had at a time.
type moment struct {
	index uint64
	at    time.Time
}

// catchUp is a request that is answered once everything up to an index has been sent.
type catchUp struct{ ask, index uint64 }

var errUnreviewed = errors.New("the edge replica was admitted without a review of its token, and must connect again")

func (s *session) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if s.unreviewed { // The time is drawn, so that the edge replicas of a cluster do not all reconnect at once.
		defer time.AfterFunc(maxUnreviewed-rand.N(maxUnreviewed/2), func() { cancel(errUnreviewed) }).Stop()
	}
	defer context.AfterFunc(ctx, func() { _ = s.conn.Close() })()
	var first followerMessage
	if err := s.receive(&first); err != nil {
		return err
	}
	listening := make(chan struct{})
	go func() {
		defer close(listening)
		cancel(contain.Call(nil, "reading the reports of an edge replica", func() error { return s.listen(ctx) }))
	}()
	err := s.feed(ctx, first.Have)
	cancel(err)
	_ = s.conn.Close()
	<-listening
	s.endReports()
	return context.Cause(ctx)
}

// listen handles the messages of the edge replica.
func (s *session) listen(ctx context.Context) error {
	for {
		var m followerMessage
		if err := s.receive(&m); err != nil {
			return err
		}
		s.noteKeyReport(m.Keys)
		s.noteReplies(m.Replies)
		for _, r := range m.Reports {
			s.report(r)
		}
		if m.Offer != nil && !s.unreviewed {
			if err := s.Offer(ctx, s.cluster, *m.Offer); err != nil {
				s.log.Warn("cannot switch the proxies of a member cluster to its edge replicas, retrying", "err", err)
			}
		}
		if m.Ask == 0 {
			continue
		}
		index, err := s.Committed(ctx)
		if err != nil {
			continue // without a leader there is no answer
		}
		select {
		case s.catchUps <- catchUp{m.Ask, index}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

var errRestart = errors.New("the state of this replica was replaced, or the cluster was removed")

// feed sends the cluster's part of the store once it is complete, and then each change to it.
func (s *session) feed(ctx context.Context, have []byte) error {
	events, cancel := s.Store.Subscribe()
	defer cancel()
	tick := time.NewTicker(feedInterval)
	defer tick.Stop()
	for {
		if err := s.begin(have); err != nil {
			return err
		}
		var err error
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
			err = s.heartbeat()
		case q := <-s.questions:
			err = s.send(feedMessage{Question: &q})
		case c := <-s.catchUps:
			s.waiting = append(s.waiting, c)
		case e, ok := <-events:
			if !ok || e.Reset || e.Removed == s.cluster {
				return errRestart
			}
			if s.unreviewed && e.ClustersMoved { // The key that has admitted it may be revoked.
				return errUnreviewed
			}
			err = s.pass(e)
		}
		if err == nil {
			err = s.reply()
		}
		if err != nil {
			return err
		}
	}
}

// heartbeat tells the edge replica that its copy is as current as this replica, unless another one is better.
func (s *session) heartbeat() error {
	if err := s.refusal(); err != nil && time.Now().After(s.stays) {
		return err
	}
	return s.send(feedMessage{HomeAddresses: s.HomeAddresses.Load()})
}

func (f *Feed) refusal() error {
	if f.Refuse == nil {
		return nil
	}
	return f.Refuse()
}

// send sends a message with the age of what the edge replica then has: that of this replica, and of the events that
// still wait. Only the goroutine of feed calls it.
func (s *session) send(m feedMessage) error {
	now, applied := time.Now(), s.Store.Applied()
	if s.seen >= s.awaited.index {
		s.passed, s.awaited = cmp.Or(s.awaited.at, now), moment{applied, now}
	}
	if s.seen >= applied {
		s.passed = now
	}
	m.Age = now.Sub(s.passed)
	if s.Age != nil {
		m.Age += s.Age()
	}
	return s.link.send(m)
}

// begin sends the differences between the part and what the edge replica has, once the store has the whole
// configuration of the cluster. Any earlier, the edge replica would delete records that the store does not have yet.
// From then on, it sends only changes of the keys.
func (s *session) begin(have []byte) error {
	if s.part != nil {
		return s.sendKeys()
	}
	if complete, err := s.Store.IsComplete(s.cluster); err != nil || !complete {
		return err
	}
	if err := s.sendKeys(); err != nil {
		return err
	}
	had := digests(have)
	var changes []store.Change
	p, index, err := newPart(s.Store, s.cluster, func(c store.Change) error {
		if s.readable(c).Record == nil {
			return nil
		}
		d, err := digestOf(c)
		if _, known := had[d]; !known { // do not keep the others in memory
			changes = append(changes, c)
		} else {
			had[d] = false // must not be deleted
		}
		return err
	})
	if err != nil {
		return err
	}
	var gone []byte
	for d, left := range had {
		if left {
			gone = append(gone, d[:]...)
		}
	}
	s.part, s.seen = p, index
	return s.sendChanges(index, changes, gone)
}

// pass sends the changes to the part that an event causes.
func (s *session) pass(e store.Event) error {
	if s.part == nil || e.Index <= s.seen {
		return nil
	}
	s.seen = e.Index
	changes, err := s.part.changes(e)
	if err != nil || len(changes) == 0 && !e.DrainsMoved && !e.LevelRaised {
		return err
	}
	return s.sendChanges(e.Index, changes, nil)
}

// sendChanges sends an update, in as many messages as it needs.
func (s *session) sendChanges(index uint64, changes []store.Change, gone []byte) error {
	next, size := feedMessage{Group: s.Store.ClusterID(), Index: index, Gone: gone}, 0
	for _, c := range changes {
		c, err := s.Open(s.readable(c))
		if err != nil {
			return err
		}
		next.Changes = append(next.Changes, c)
		if size += sizeOf(c); size < batch {
			continue
		}
		next.More = true
		if err := s.send(next); err != nil {
			return err
		}
		next, size = feedMessage{Group: next.Group, Index: index}, 0
	}
	s.drains = s.part.drains()
	next.Drains, next.Level = s.drains, s.sharedLevel()
	return s.send(next)
}

// sizeOf returns the approximate size of a change in bytes.
func sizeOf(c store.Change) int {
	n := c.Key.LogSize()
	if c.Record == nil {
		return n
	}
	for content := range c.Record.Contents() {
		n += content.LogSize()
	}
	return n
}

// reply answers the catch-up requests whose index has been sent.
func (s *session) reply() error {
	for len(s.waiting) > 0 && s.part != nil && s.waiting[0].index <= s.seen {
		answer := feedMessage{Group: s.Store.ClusterID(), Index: s.seen, Answer: s.waiting[0].ask, Drains: s.drains}
		if err := s.send(answer); err != nil {
			return err
		}
		s.waiting = s.waiting[1:]
	}
	return nil
}

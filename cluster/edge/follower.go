package edge

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/retry"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds"
)

// Follower keeps the store of an edge replica up to date.
type Follower struct {
	Store   *store.Store
	Cluster string
	Address string                      // host:port at which the replicas of the group issue certificates
	TLS     func() (*tls.Config, error) // configuration for verifying them
	Token   string                      // file with this pod's token
	// Prove adds a header to the request that opens a connection, by which the group knows this edge replica while its
	// token cannot be reviewed. It may be nil.
	Prove func(*tls.ConnectionState, http.Header) error
	// Voter is the address that a voter in this cluster would have, or "". It is tried before Address.
	Voter string
	// Seal seals the secrets of a record, which arrive unsealed.
	Seal func(store.Change) (store.Change, error)
	// Traffic receives the authority for traffic between this cluster and others.
	Traffic func([]byte) error
	// Keys receives the notice about the keys of the group, and KeyReport returns the answer (keys.go). Both may be nil.
	Keys      func([]byte) error
	KeyReport func() []byte
	// Reports returns the reports of this replica's proxies: all of them, or only new ones. Reported delivers a value when
	// there are new ones.
	Reports  func(all bool) []xds.Report
	Reported <-chan struct{}
	Offer    func() (Offer, error)
	Log      *slog.Logger
	Stamp    string // file whose time tells the age of the copy after a restart; "" = none
	// Age returns how old the configuration is that this replica serves; nil = as old as the copy.
	Age func() time.Duration
	// HomeAddresses receives Feed.HomeAddresses about once a second. It may be nil.
	HomeAddresses func(string)
	// HasEndpoints reports whether this replica watches the endpoints of its cluster. A nil function counts as true.
	HasEndpoints func() bool
	// AskAgents returns the answers of a fleet's agents, as xds.Server.AskAgents does. It may be nil.
	AskAgents func(ctx context.Context, fleet string, question []byte) [][]byte

	mu       sync.Mutex
	link     *link         // nil = not connected
	asked    uint64        // number of the last catch-up request
	answered uint64        // number of the last one that was answered
	changed  chan struct{} // closed and replaced when answered or link changes
	fed      atomic.Bool

	current atomic.Pointer[time.Time] // see Current
	trouble atomic.Pointer[error]     // see Trouble
	stamped time.Time                 // when Stamp was written; only Run uses it
	tried   string                    // the address of the last attempt to connect; only Run uses it
	found   []string                  // the addresses from the last lookup that succeeded; only Run uses it
	reached bool                      // one of them answered at the last attempt; only Run uses it
}

// Retries begin after minPause, which doubles up to maxPause.
const minPause, maxPause = time.Second / 4, 10 * time.Second

// offerInterval is how often an edge replica repeats its offer. This has no effect if the group already has the offer.
const offerInterval = time.Minute

// ErrAway means that no replica of the group feeds this one.
var ErrAway = errors.New("no replica of the group is connected")

// Connected reports whether a replica of the group feeds this one.
func (f *Follower) Connected() bool { return f.fed.Load() }

// Run follows any replica of the group until ctx ends.
func (f *Follower) Run(ctx context.Context) error {
	backoff := retry.Backoff{First: minPause, Longest: maxPause}
	for first := true; ctx.Err() == nil; first = false {
		err := f.follow(ctx)
		if ctx.Err() != nil {
			break
		}
		f.trouble.Store(&err)
		level := slog.LevelDebug // the group may be unreachable for weeks
		if f.fed.Swap(false) || first {
			level = slog.LevelWarn
			backoff.Reset()
		}
		pause := backoff.Next()
		f.Log.Log(ctx, level, "this edge replica receives no changes from the group, and serves proxies from its disk",
			"retry in", pause.String(), "err", err)
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
	return nil
}

// follow follows one replica until the connection ends.
func (f *Follower) follow(ctx context.Context) error {
	l, err := f.connect(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(ctx, func() { _ = l.conn.Close() })
	var sending sync.WaitGroup
	defer func() { cancel(nil); stop(); _ = l.conn.Close(); sending.Wait(); f.setLink(nil) }()
	have, names, err := f.digests()
	if err != nil {
		return err
	}
	if err := l.send(followerMessage{Have: have}); err != nil {
		return err
	}
	f.setLink(l)
	begun := make(chan struct{})
	sending.Go(func() {
		cancel(contain.Call(nil, "reporting to the group", func() error { return f.sendReports(ctx, l, begun) }))
	})
	next := incoming{names: names, gone: map[store.Key]bool{}}
	for {
		var a feedMessage
		if err := l.receiveWithin(f.patience(), &a); err != nil {
			if cause := context.Cause(ctx); cause != nil {
				return cause
			}
			return err
		}
		if err := f.takeKeys(a); err != nil {
			return err
		}
		if a.HomeAddresses != nil && f.HomeAddresses != nil {
			f.HomeAddresses(*a.HomeAddresses)
		}
		if a.Question != nil {
			sending.Go(func() { contain.Do(f.Log, "asking agents", func() { f.relay(ctx, l, *a.Question) }) })
			continue
		}
		if a.Index == 0 {
			if f.fed.Load() { // a heartbeat: nothing has changed
				f.markCurrent(a.Age)
			}
			if n := f.unanswered(); n != 0 { // The group drops a request during an election.
				sending.Go(func() { // This loop notices a broken connection.
					contain.Do(f.Log, "asking the group", func() { _ = l.send(followerMessage{Ask: n}) })
				})
			}
			continue
		}
		if err := next.add(a, f.Seal); err != nil {
			return err
		}
		if a.More {
			continue
		}
		if err := f.Store.ApplyCopy(store.Copy{Group: a.Group, Index: a.Index, Cluster: f.Cluster,
			Changes: next.changes(), Drains: a.Drains, Level: a.Level}); err != nil {
			return err
		}
		next = incoming{gone: map[store.Key]bool{}}
		f.markCurrent(a.Age)
		if !f.fed.Swap(true) {
			close(begun)
			f.Log.Info("this edge replica is up to date", "index", a.Index)
		}
		f.noteAnswer(a.Answer)
	}
}

// patience returns how long the replica that feeds this one may be silent. It may take long to prepare the first update.
func (f *Follower) patience() time.Duration {
	if f.fed.Load() {
		return feedTimeout
	}
	return idleTimeout
}

// incoming is an update that arrives in several messages.
type incoming struct {
	names map[digest]store.Key // of the records in the store; only the first update refers to them
	puts  []store.Change
	gone  map[store.Key]bool
}

// add adds a message. It seals the secrets in it with seal.
func (i *incoming) add(a feedMessage, seal func(store.Change) (store.Change, error)) error {
	for d := range digests(a.Gone) {
		i.gone[i.names[d]] = true
	}
	for _, c := range a.Changes {
		c, err := seal(c)
		if err != nil {
			return err
		}
		i.puts = append(i.puts, c)
		delete(i.gone, c.Key) // the digest was that of another version
	}
	return nil
}

// changes returns the changes of the whole update.
func (i *incoming) changes() []store.Change {
	for k := range i.gone {
		i.puts = append(i.puts, store.Change{Key: k})
	}
	return i.puts
}

// digests returns the digests of all records in the store, and the keys that belong to them.
func (f *Follower) digests() (all []byte, keys map[digest]store.Key, err error) {
	keys = map[digest]store.Key{}
	_, err = f.Store.Snapshot(func(c store.Change) error {
		d, err := digestOf(c)
		all = append(all, d[:]...)
		keys[d] = c.Key
		return err
	})
	return all, keys, err
}

// connect tries the addresses of the group until a replica feeds this one. The one that was tried last comes last.
func (f *Follower) connect(ctx context.Context) (l *link, err error) {
	limit := idleTimeout
	if f.reached { // Only addresses that fail are worth the wait for a slow name server.
		limit = dialTimeout
	}
	var voter []string
	if f.Voter != "" && f.Voter != f.Address {
		// Most clusters have no voter. Their name servers then forward the query upstream, where it may time out.
		lookup, cancel := context.WithTimeout(ctx, time.Second)
		voter, _ = resolve(lookup, f.Voter)
		cancel()
	}
	lookup, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	addresses, err := resolve(lookup, f.Address)
	if err == nil { // Otherwise DNS may be down. TLS still checks who answers at the earlier addresses.
		f.found = addresses
	}
	addresses = slices.Concat(voter, f.found)
	if len(addresses) == 0 {
		return nil, fmt.Errorf("connecting to the group at %s: %w", f.Address, err)
	}
	if i := slices.Index(addresses, f.tried); i >= 0 {
		addresses = append(slices.Delete(addresses, i, i+1), f.tried)
	}
	for _, f.tried = range addresses {
		if l, err = f.connectTo(ctx, f.tried); err == nil || ctx.Err() != nil {
			break
		}
	}
	f.reached = err == nil
	return l, err
}

// dialTimeout is how long one replica may take to accept a connection.
const dialTimeout = 3 * time.Second

// connectTo opens a connection to a replica, and upgrades it to protocol.
func (f *Follower) connectTo(ctx context.Context, address string) (*link, error) {
	ctx, cancel := context.WithTimeout(ctx, idleTimeout)
	defer cancel()
	config, err := f.TLS()
	if err != nil {
		return nil, err
	}
	token, err := os.ReadFile(f.Token)
	if err != nil {
		return nil, fmt.Errorf("reading this pod's token: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+f.Address+Path+"?"+url.Values{
		"cluster": {f.Cluster}, "level": {strconv.Itoa(format.Newest)},
		"group": {f.Store.ClusterID()}, "index": {strconv.FormatUint(f.Store.Applied(), 10)}}.Encode(), http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", protocol)
	conn, err := (&tls.Dialer{Config: config, NetDialer: &net.Dialer{Timeout: dialTimeout}}).DialContext(ctx, "tcp",
		address)
	if err != nil {
		return nil, err
	}
	if f.Prove != nil {
		if err := f.Prove(new(conn.(*tls.Conn).ConnectionState()), req.Header); err != nil {
			f.Log.Warn("the group cannot admit this edge replica while the cluster's API server is down", "err", err)
		}
	}
	l := &link{conn: conn, in: bufio.NewReader(conn)}
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	if err = req.Write(conn); err == nil {
		var resp *http.Response
		if resp, err = http.ReadResponse(l.in, req); err == nil && resp.StatusCode != http.StatusSwitchingProtocols {
			text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
			err = fmt.Errorf("%s: %s", resp.Status, strings.TrimSpace(string(text)))
		}
	}
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("connecting to the group at %s: %w", f.Address, err)
	}
	return l, nil
}

// sendReports sends the reports of this replica's proxies and, once it is up to date, its offer.
func (f *Follower) sendReports(ctx context.Context, l *link, begun <-chan struct{}) error {
	tick, again := time.NewTicker(heartbeatInterval), time.NewTicker(offerInterval)
	defer tick.Stop()
	defer again.Stop()
	next := followerMessage{Reports: f.Reports(true)}
	for {
		if err := l.send(next); err != nil {
			return err
		}
		next = followerMessage{}
		offer := false
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
			if f.KeyReport != nil {
				next.Keys = f.KeyReport()
			}
		case <-f.Reported:
			next.Reports = f.Reports(false)
		case <-again.C:
			offer = f.fed.Load()
		case <-begun:
			begun, offer = nil, true
		}
		if offer {
			o, err := f.Offer()
			if err != nil {
				return err
			}
			next.Offer = &o
		}
	}
}

func (f *Follower) setLink(l *link) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.link = l
	f.wake()
}

// unanswered returns the number of the last catch-up request, or 0 if that has been answered.
func (f *Follower) unanswered() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.answered >= f.asked {
		return 0
	}
	return f.asked
}

func (f *Follower) noteAnswer(n uint64) {
	if n == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.answered = max(f.answered, n)
	f.wake()
}

// wake wakes CatchUp. The caller holds mu.
func (f *Follower) wake() {
	if f.changed != nil {
		close(f.changed)
	}
	f.changed = make(chan struct{})
}

// CatchUp waits until the store has everything that the group has committed by now. It returns an error after
// idleTimeout, because a group without a leader does not answer.
func (f *Follower) CatchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, idleTimeout)
	defer cancel()
	f.mu.Lock()
	f.asked++
	l, n := f.link, f.asked
	f.mu.Unlock()
	if l == nil {
		return ErrAway
	}
	if err := l.send(followerMessage{Ask: n}); err != nil {
		return err
	}
	for {
		f.mu.Lock()
		answered, changed, now := f.answered, f.changed, f.link
		f.mu.Unlock()
		switch {
		case answered >= n:
			return nil
		case now != l:
			return ErrAway
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

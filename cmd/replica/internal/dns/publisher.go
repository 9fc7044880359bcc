// SPDX-License-Identifier: Apache-2.0

// Package dns publishes each hostname with the addresses of all clusters that serve it, through external-dns.
//
// An address enters on proof that it works, and leaves on proof that it should. Silence therefore changes nothing. The
// function decide has these rules, and the DNSEndpoints carry its last results from one leader to the next.
package dns

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A round writes at most writesPerRound objects at once, which makes at most 50 in a second.
const (
	roundInterval  = 200 * time.Millisecond
	writesPerRound = 10
	retryInterval  = 5 * time.Second
)

// unreadTimeout is more than twice the default interval of external-dns.
const unreadTimeout = 150 * time.Second

// Client is what a Publisher needs of an *endpoint.Client.
type Client interface {
	Follow(ctx context.Context, observe endpoint.Observer, report func(error))
	Write(ctx context.Context, hostname string, o *endpoint.Object) error
}

// A Publisher keeps the DNSEndpoints up to date while its replica leads.
type Publisher struct {
	// Forward tells the writers of other replicas which routes and verdicts have changed. It may be nil.
	Forward func(routes []record.Key, verdicts []Verdict)

	settings Settings
	source   source
	restate  func(routes []record.Key)
	log      *slog.Logger
	inbox    inbox
	summary  atomic.Pointer[Summary] // summary is nil unless Lead runs.
	unheeded atomic.Bool             // unheeded means that external-dns has read nothing for unreadTimeout.

	mu     sync.Mutex
	table  *table                // table is nil unless Lead runs.
	mirror map[[2]string]verdict // mirror has the leader's verdicts, by Verdict.Name and fleet.
}

// New returns a Publisher that reads the state of a Keeper, and tells it which conditions have changed.
func New(s Settings, k *statuses.Keeper, log *slog.Logger) *Publisher {
	return &Publisher{settings: s, source: replicaSource{&k.State}, restate: k.Review, log: log,
		inbox: inbox{clusters: map[string]bool{}}}
}

// Touch notes that the objects of some records may have changed. It does not block.
func (p *Publisher) Touch(keys []record.Key) {
	if p.settings.Enabled() {
		p.inbox.touch(keys)
	}
}

// Lead writes DNSEndpoints until ctx is done. Without domains, it returns at once.
func (p *Publisher) Lead(ctx context.Context, connect func() (Client, error)) {
	if !p.settings.Enabled() {
		return
	}
	defer p.summary.Store(nil)
	for again := true; again; again = loop.Pause(ctx, retryInterval) {
		client, err := connect()
		if err == nil {
			p.run(ctx, client)
			return
		}
		p.publish(Summary{Problem: unchanged(err)})
	}
}

func (p *Publisher) run(ctx context.Context, client Client) {
	p.setTable(newTable(&p.settings, p.source, &p.inbox))
	defer p.inbox.close()
	defer p.setTable(nil)
	var following sync.WaitGroup
	defer following.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	follow := func(ctx context.Context) { client.Follow(ctx, p.inbox.observe, p.inbox.report) }
	following.Go(func() { contain.Keep(ctx, p.log, "following DNSEndpoints", follow) })
	for loop.Pause(ctx, roundInterval) {
		p.round(ctx, client, time.Now())
	}
}

func (p *Publisher) setTable(t *table) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.table = t
	if t != nil { // At the end of a term, the mirror may have the next leader's verdicts already.
		p.mirror = nil
	}
}

// write is one change of an object.
type write struct {
	hostname string
	object   *endpoint.Object
	err      error
}

// round reads what has changed, and writes some objects. It holds no lock while it waits for the API server.
func (p *Publisher) round(ctx context.Context, client Client, now time.Time) {
	writes := p.plan(now)
	var writing sync.WaitGroup
	for _, w := range writes {
		writing.Go(func() {
			w.err = contain.Call(p.log, "writing a DNSEndpoint", func() error {
				return client.Write(ctx, w.hostname, w.object)
			})
		})
	}
	writing.Wait()
	if ctx.Err() == nil {
		p.finish(writes, now)
	}
}

func (p *Publisher) plan(now time.Time) (out []*write) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.table
	t.refresh(now)
	for _, h := range t.next(writesPerRound, now) {
		t.evaluate(h) // An Envoy may have gone while the hostname waited.
		if t.pending[h] {
			out = append(out, &write{hostname: h.name, object: h.want})
		}
	}
	return out
}

func (p *Publisher) finish(writes []*write, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.table
	for _, w := range writes {
		h := t.hosts[endpoint.Name(w.hostname)]
		if w.err != nil {
			t.failed[h], h.attempt = w.err, w
			t.hold(h, now.Add(retryInterval))
			continue
		}
		t.writes++
		h.object, h.attempt = w.object, nil
		t.evaluate(h)
	}
	if p.Forward != nil && len(t.rejudged) > 0 {
		p.Forward(t.restated, t.rejudged)
	}
	if len(t.restated) > 0 {
		p.restate(t.restated)
	}
	t.restated, t.rejudged = nil, nil
	p.unheeded.Store(len(t.unread) > 0 && now.Sub(t.heeded) > unreadTimeout)
	p.publish(t.summarize())
}

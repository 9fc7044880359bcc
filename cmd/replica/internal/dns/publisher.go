// SPDX-License-Identifier: Apache-2.0

// Package dns publishes each hostname with the addresses of all clusters that serve it, through external-dns.
//
// An address is added only on evidence that it works, and removed only on evidence that it should go. A cluster that
// stops responding therefore changes nothing. The function decideAddresses implements these rules, and the DNSEndpoints
// carry its last results from one leader to the next.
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

// A round writes at most writesPerRound DNSEndpoints concurrently, which limits the rate to 50 writes per second.
const (
	roundInterval  = 200 * time.Millisecond
	writesPerRound = 10
	retryInterval  = 5 * time.Second
)

// unreadTimeout is more than twice the default interval of external-dns.
const unreadTimeout = 150 * time.Second

// Client is the subset of *endpoint.Client that a Publisher uses.
type Client interface {
	Follow(ctx context.Context, observe endpoint.Observer, report func(error))
	Write(ctx context.Context, hostname string, o *endpoint.Object) error
}

// A Publisher keeps the DNSEndpoints up to date while its replica leads.
type Publisher struct {
	// Forward tells the writers of other replicas which routes and verdicts have changed. It may be nil.
	Forward func(routes []record.Key, verdicts []Verdict)

	settings      Settings
	source        source
	queueStatuses func(routes []record.Key)
	log           *slog.Logger
	inbox         inbox
	summary       atomic.Pointer[Summary] // summary is nil unless Lead runs.
	readsStalled  atomic.Bool             // readsStalled means that external-dns has read nothing for unreadTimeout.

	mu               sync.Mutex
	table            *table                // table is nil unless Lead runs.
	mirroredVerdicts map[[2]string]verdict // the leader's verdicts, by Verdict.Name and fleet
}

// New returns a Publisher that reads the replica's state through k, and tells k which route conditions have changed.
func New(s Settings, k *statuses.Keeper, log *slog.Logger) *Publisher {
	return &Publisher{settings: s, source: replicaSource{&k.State}, queueStatuses: k.Review, log: log,
		inbox: inbox{clusters: map[string]bool{}}}
}

// Touch tells the Publisher that the given records may have changed. It does not block.
func (p *Publisher) Touch(keys []record.Key) {
	if p.settings.Enabled() {
		p.inbox.addRecords(keys)
	}
}

// Lead writes DNSEndpoints until ctx is done. It returns at once if no domain is configured.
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
		p.storeSummary(Summary{Problem: describeFailure(err)})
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
	follow := func(ctx context.Context) { client.Follow(ctx, p.inbox.addObjects, p.inbox.setReadError) }
	following.Go(func() { contain.Keep(ctx, p.log, "following DNSEndpoints", follow) })
	for loop.Pause(ctx, roundInterval) {
		p.runRound(ctx, client, time.Now())
	}
}

func (p *Publisher) setTable(t *table) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.table = t
	if t != nil { // Do not clear the mirror when a term ends: it may already hold the next leader's verdicts.
		p.mirroredVerdicts = nil
	}
}

// objectWrite is one write or deletion of a DNSEndpoint, with its result.
type objectWrite struct {
	hostname string
	object   *endpoint.Object
	err      error
}

// runRound reads the latest changes, and writes a batch of DNSEndpoints. It holds no lock while it waits for the API
// server.
func (p *Publisher) runRound(ctx context.Context, client Client, now time.Time) {
	writes := p.planWrites(now)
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
		p.finishRound(writes, now)
	}
}

func (p *Publisher) planWrites(now time.Time) (out []*objectWrite) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.table
	t.refresh(now)
	for _, h := range t.takeDue(writesPerRound, now) {
		t.evaluate(h) // An Envoy may have disconnected while the hostname was queued.
		if t.pending[h] {
			out = append(out, &objectWrite{hostname: h.name, object: h.want})
		}
	}
	return out
}

func (p *Publisher) finishRound(writes []*objectWrite, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.table
	for _, w := range writes {
		h := t.hosts[endpoint.Name(w.hostname)]
		if w.err != nil {
			t.failed[h], h.failedWrite = w.err, w
			t.delayWrite(h, now.Add(retryInterval))
			continue
		}
		t.writes++
		h.object, h.failedWrite = w.object, nil
		t.evaluate(h)
	}
	if p.Forward != nil && len(t.changedVerdicts) > 0 {
		p.Forward(t.changedRoutes, t.changedVerdicts)
	}
	if len(t.changedRoutes) > 0 {
		p.queueStatuses(t.changedRoutes)
	}
	t.changedRoutes, t.changedVerdicts = nil, nil
	p.readsStalled.Store(len(t.unread) > 0 && now.Sub(t.lastExternalRead) > unreadTimeout)
	p.storeSummary(t.summarize())
}

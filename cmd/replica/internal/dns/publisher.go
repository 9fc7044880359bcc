// SPDX-License-Identifier: Apache-2.0

// Package dns publishes each hostname with the addresses of all clusters that serve it, through external-dns.
//
// An address is added only on evidence that it works, and removed only on evidence that it is down, drained or unused.
// If a cluster merely stops responding, its addresses therefore stay. The files compare.go and decide.go implement
// these rules. The chosen addresses are stored in the DNSEndpoint objects, from which the next leader reads them. The
// leader then asks the name servers whether they follow, and has the voters probe the addresses.
//
// No decision makes a working request fail. Only package hostnames decides what a Gateway serves, and the condition
// Published reflects what the name servers answer.
package dns

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/zone"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/translate/record"
)

// externalDNSReadTimeout is how long external-dns may leave all changed DNSEndpoints unread before a problem is
// reported. It is more than twice the default polling interval of external-dns.
const externalDNSReadTimeout = 150 * time.Second

// A Publisher keeps the DNSEndpoints up to date while its replica leads.
type Publisher struct {
	// Forward sends changed routes and verdicts to the other replicas that write statuses. It may be nil.
	Forward func(routes []record.Key, verdicts []Verdict)

	settings           Settings
	source             source
	queueStatuses      func(routes []record.Key)
	log                *slog.Logger
	inbox              inbox
	summary            atomic.Pointer[Summary]       // summary is nil unless Lead runs.
	findings           atomic.Pointer[[]api.Finding] // findings is nil unless Lead runs.
	externalDNSStalled atomic.Bool                   // whether no DNSEndpoint was read for too long

	mu               sync.Mutex
	table            *table                    // table is nil unless Lead runs.
	unrecorded       map[recordChange][]string // the hostnames of each change that is not in the history yet
	mirroredVerdicts map[[2]string]verdict     // the leader's verdicts, by Verdict.Name and fleet
}

// New returns a Publisher. The Publisher reads the replica's state from the statuses.Keeper, and tells the Keeper which
// routes need a new DNS condition in their status. The function decrypt decrypts a Secret.
func New(s Settings, k *statuses.Keeper, decrypt func(sealed, additional []byte) ([]byte, error),
	log *slog.Logger) *Publisher {
	return &Publisher{settings: s, source: replicaSource{&k.State, &problems.CertificateCache{Decrypt: decrypt}},
		queueStatuses: k.Review, log: log, inbox: inbox{seenClusters: map[string]bool{}}}
}

// Touch tells the Publisher that the store records with the given keys may have changed. It does not block.
func (p *Publisher) Touch(keys []record.Key) {
	if p.settings.Enabled() {
		p.inbox.addRecords(keys)
	}
}

// Lead writes DNSEndpoints until ctx is done. It returns at once if no domain is configured.
func (p *Publisher) Lead(ctx context.Context, connect func() (endpoint.Store, error), voters probe.Voters) {
	if !p.settings.Enabled() {
		return
	}
	defer p.summary.Store(nil)
	defer p.findings.Store(nil)
	for again := true; again; again = loop.Pause(ctx, endpoint.RetryInterval) {
		client, err := connect()
		if err == nil {
			p.run(ctx, client, voters)
			return
		}
		p.storeSummary(Summary{Problem: describeDNSFailure(err)})
	}
}

func (p *Publisher) run(ctx context.Context, client endpoint.Store, voters probe.Voters) {
	t := newTable(&p.settings, p.source, &p.inbox)
	p.setTable(t)
	defer p.inbox.close()
	defer p.setTable(nil)
	var following sync.WaitGroup
	defer following.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	start := func(what string, task func(context.Context)) {
		following.Go(func() { contain.Keep(ctx, p.log, what, task) })
	}
	start("following DNSEndpoints", func(ctx context.Context) {
		client.Follow(ctx, p.inbox.addObjects, p.inbox.setReadError)
	})
	start("asking name servers", func(ctx context.Context) {
		for servers := zone.NewClient(p.settings.nameServers); loop.Pause(ctx, endpoint.RoundInterval); {
			p.askRound(ctx, servers)
		}
	})
	inRounds := func(what string, round func(ctx context.Context, now time.Time)) {
		start(what, func(ctx context.Context) {
			for began := time.Now(); loop.Pause(ctx, probe.Interval-time.Since(began)); {
				began = time.Now()
				round(ctx, began)
			}
		})
	}
	inRounds("probing addresses", func(ctx context.Context, now time.Time) { t.monitor.Round(ctx, voters, now) })
	inRounds("probing applications", func(ctx context.Context, now time.Time) { t.applications.Round(ctx, voters, now) })
	for loop.Pause(ctx, endpoint.RoundInterval) {
		p.runRound(ctx, client, time.Now())
	}
}

func (p *Publisher) setTable(t *table) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.table = t
	// Drop the verdicts received from a leader only when this replica starts to lead. When its leadership ends, they
	// may already come from the next leader.
	if t != nil {
		p.mirroredVerdicts = nil
	}
}

// runRound reads the latest changes, and writes a batch of DNSEndpoints. It holds no lock while it waits for the API
// server.
func (p *Publisher) runRound(ctx context.Context, client endpoint.Store, now time.Time) {
	writes := p.planWrites(now)
	endpoint.WriteAll(ctx, client, writes, p.log)
	if ctx.Err() == nil {
		p.finishRound(writes, now)
	}
}

func (p *Publisher) planWrites(now time.Time) (out []*endpoint.Write) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.table
	t.refresh(now)
	due := t.takeDue(endpoint.WritesPerRound, now)
	for _, h := range due {
		// Evaluate the hostname again, because an Envoy may have disconnected while the hostname was queued.
		t.evaluateHost(h)
		if t.pending[h] && !t.waitsForNamesBelow(h, due) {
			out = append(out, &endpoint.Write{Hostname: h.name, Object: h.want})
		}
	}
	if t.endpointsListed && len(t.hosts) > 0 && len(out) == 0 {
		return t.heartbeat.due(now)
	}
	return out
}

func (p *Publisher) finishRound(writes []*endpoint.Write, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.table
	for _, w := range writes {
		h := t.hosts[endpoint.Name(w.Hostname)]
		if w.Hostname == heartbeatHost {
			t.heartbeat.err = w.Err
			continue
		}
		if w.Err != nil {
			t.failed[h], h.failedWrite = w.Err, w
			t.delayWrite(h, now.Add(endpoint.RetryInterval))
			continue
		}
		t.writes++
		h.zone.inherited = h.zone.inherited && w.Object != nil
		before := h.object
		if before != nil && before.ReadByExternalDNS && sameRecords(before, w.Object) {
			read := *w.Object // It keeps its generation, so the watch will not show that external-dns runs.
			read.ReadByExternalDNS, w.Object = true, &read
		}
		h.noteWritten(w.Object)
		t.evaluateHost(h)
		p.noteChanges(h, before, w.Object)
	}
	if p.Forward != nil && len(t.changedVerdicts) > 0 {
		p.Forward(t.changedRoutes, t.changedVerdicts)
	}
	if len(t.changedRoutes) > 0 {
		p.queueStatuses(t.changedRoutes)
	}
	t.changedRoutes, t.changedVerdicts = nil, nil
	p.externalDNSStalled.Store(t.isExternalDNSStalled())
	if t.endpointsListed {
		t.updateReport()
		p.findings.Store(new(t.report.findings))
	}
	p.storeSummary(t.summarize())
}

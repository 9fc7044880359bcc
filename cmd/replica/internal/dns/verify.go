// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"container/heap"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/zone"
)

// The leader asks the name servers about each hostname until they give the expected answer, and now and then after
// that. A hostname needs up to four queries, and more while a target is being removed from a weighted or latency
// record.
const (
	hostsAskedPerRound = endpoint.WritesPerRound
	// A hostname that differs is asked about again after a quarter of the time for which it has differed.
	minAskAgain, maxAskAgain = time.Second, time.Minute
	// At rest, each hostname is asked about every minRestInterval, or less often so as to ask about one per second.
	minRestInterval = 5 * time.Minute
	// inheritedSpacing spreads the first questions of a new leader, so that changed hostnames need not wait for them.
	inheritedSpacing = 40 * time.Millisecond
	// zoneTimeout is how long the name servers may differ before that is an error.
	zoneTimeout = externalDNSReadTimeout
	// providerDelay is how long a record may take to exist after external-dns has read it.
	providerDelay = time.Minute
)

// NameServers is the subset of *zone.Client that a Publisher uses.
type NameServers interface {
	Ask(ctx context.Context, q zone.Question) zone.Answer
}

// zoneState holds what the name servers say about one hostname.
type zoneState struct {
	expected  []string     // the targets of the DNSEndpoint, sorted; nil if nothing is to be asked
	answer    *zone.Answer // the latest answer since expected has changed; nil if there is none
	answered  time.Time    // when that answer arrived
	since     time.Time    // since when the answers have differed from expected; zero if the latest one agrees
	confirmed []string     // the targets that the name servers are known to give
	inherited bool         // An earlier leader wrote the DNSEndpoint, and this one has had no answer yet.
	readSince time.Time    // when external-dns had read all its record types; zero if it has not

	due      time.Time
	position int // one more than the index in the askQueue; 0 if the hostname is not queued
}

func (z *zoneState) agrees() bool { return z.answer != nil && z.answer.Agrees }

func (z *zoneState) isOverdue(now time.Time) bool {
	return z.answer != nil && !z.answer.Agrees && now.Sub(z.since) > zoneTimeout
}

func (z *zoneState) confirms(targets []string) bool {
	return !slices.ContainsFunc(targets, func(target string) bool { return !slices.Contains(z.confirmed, target) })
}

// mayGive reports whether the name servers, which do not agree, may still send clients to one of the given targets.
func (z *zoneState) mayGive(targets []string, weighted bool, now time.Time) bool {
	if z.answer == nil || z.answer.Err != nil || weighted && !z.isOverdue(now) { // A weighted answer is only a part.
		return true
	}
	mayBeAlias := slices.ContainsFunc(z.answer.Targets, func(got string) bool { return recordType(got) != typeCNAME })
	return slices.ContainsFunc(targets, func(target string) bool {
		return mayBeAlias && recordType(target) == typeCNAME || slices.Contains(z.answer.Targets, target)
	})
}

// expectInZone notes the targets that a hostname should have, and queues a question if they have changed.
func (t *table) expectInZone(h *host) {
	var expected []string
	if _, unused := t.unused[h]; t.asksZone() && !unused && h.object != nil {
		expected = h.object.Targets()
	}
	z := &h.zone
	if slices.ContainsFunc(expected, func(target string) bool { return !hasType(z.expected, recordType(target)) }) {
		z.readSince = time.Time{}
	}
	if expected != nil && h.object.ReadByExternalDNS {
		z.readSince = earliest(z.readSince, t.now)
	}
	if slices.Equal(expected, z.expected) {
		return
	}
	due := time.Time{}
	if z.inherited && z.expected == nil {
		due, t.inheritedHosts = t.now.Add(time.Duration(t.inheritedHosts)*inheritedSpacing), t.inheritedHosts+1
	}
	z.expected, z.answer, z.since = expected, nil, t.now
	t.questions.remove(h)
	if expected != nil {
		t.questions.add(h, due)
	}
}

func hasType(addresses []string, kind string) bool {
	return slices.ContainsFunc(addresses, func(a string) bool { return recordType(a) == kind })
}

// zoneReply is a question to the name servers, with its answer.
type zoneReply struct {
	host     *host
	question zone.Question
	answer   zone.Answer
}

// askRound asks the name servers about the hostnames that are due. It holds no lock while it waits for them.
func (p *Publisher) askRound(ctx context.Context, servers NameServers) {
	replies := p.takeQuestions()
	var asking sync.WaitGroup
	for i := range replies {
		asking.Go(func() {
			r := &replies[i]
			if err := contain.Call(p.log, "asking name servers", func() error {
				r.answer = servers.Ask(ctx, r.question)
				return nil
			}); err != nil {
				r.answer.Err = err
			}
		})
	}
	asking.Wait()
	p.inbox.addReplies(replies)
}

func (p *Publisher) takeQuestions() (out []zoneReply) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for t := p.table; len(out) < hostsAskedPerRound && len(t.questions) > 0 && !t.questions[0].zone.due.After(t.now); {
		h := t.questions[0]
		t.questions.remove(h)
		out = append(out, zoneReply{host: h, question: zone.Question{Hostname: h.name, Domain: t.domainOf(h.name),
			Targets: h.zone.expected, Weighted: t.weighted, Absent: t.absentTargets(h),
			New: h.zone.readSince.IsZero() || t.now.Sub(h.zone.readSince) < providerDelay}})
	}
	return out
}

// absentTargets returns the addresses of a hostname's Gateways that must not be in its weighted or latency records. It
// returns nil once the name servers agree, because checking for absence takes many queries.
func (t *table) absentTargets(h *host) []string {
	if !t.weighted || h.zone.agrees() {
		return nil
	}
	all := slices.Clone(h.zone.confirmed)
	for _, g := range h.gateways {
		all = append(all, g.addresses...)
	}
	return without(usableAddresses(all), func(a string) bool { return slices.Contains(h.zone.expected, a) })
}

// applyReply stores an answer of the name servers, and queues the next question.
func (t *table) applyReply(r zoneReply) {
	h, z := r.host, &r.host.zone
	t.asked++
	if z.expected == nil || !slices.Equal(z.expected, r.question.Targets) {
		return
	}
	// With weights, the earlier records would agree too, since an answer has only some of the targets.
	if errors.Is(r.answer.Err, zone.ErrTooEarly) ||
		t.weighted && r.answer.Agrees && h.object != nil && !h.object.ReadByExternalDNS {
		t.questions.remove(h)
		t.questions.add(h, t.now.Add(min(max(minAskAgain, t.now.Sub(z.since)/4), maxAskAgain)))
		return
	}
	if !z.agrees() || !r.answer.Agrees {
		t.dirtyHosts[h] = true
	}
	if z.since.IsZero() {
		z.since = t.now
	}
	z.answer, z.answered, z.inherited = &r.answer, t.now, z.inherited && r.answer.Err != nil
	wait := min(max(minAskAgain, t.now.Sub(z.since)/4), maxAskAgain)
	switch {
	case r.answer.Agrees:
		z.confirmed, z.since = z.expected, time.Time{}
		wait = max(minRestInterval, time.Duration(len(t.hosts))*time.Second)
	case r.answer.Err != nil:
	case z.isOverdue(t.now) || !t.weighted && recordType(z.expected[0]) != typeCNAME:
		z.confirmed = r.answer.Targets
	}
	t.questions.remove(h)
	t.questions.add(h, t.now.Add(wait))
}

// askQueue is a heap of hostnames, ordered by when the name servers are next asked about them.
type askQueue []*host

func (q *askQueue) add(h *host, due time.Time) {
	h.zone.due = due
	heap.Push(q, h)
}

func (q *askQueue) remove(h *host) {
	if h.zone.position > 0 {
		heap.Remove(q, h.zone.position-1)
	}
}

// Len implements heap.Interface.
func (q *askQueue) Len() int { return len(*q) }

// Less implements heap.Interface.
func (q *askQueue) Less(i, j int) bool { return (*q)[i].zone.due.Before((*q)[j].zone.due) }

// Swap implements heap.Interface.
func (q *askQueue) Swap(i, j int) {
	all := *q
	all[i], all[j] = all[j], all[i]
	all[i].zone.position, all[j].zone.position = i+1, j+1
}

// Push implements heap.Interface.
func (q *askQueue) Push(x any) {
	if h, ok := x.(*host); ok {
		*q = append(*q, h)
		h.zone.position = len(*q)
	}
}

// Pop implements heap.Interface.
func (q *askQueue) Pop() any {
	last := len(*q) - 1
	h := (*q)[last]
	(*q)[last], h.zone.position = nil, 0
	*q = (*q)[:last]
	return h
}

// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/shard"
)

// Summary describes all hostnames after the last round.
type Summary struct {
	Hostnames int
	Waiting   int    // Waiting counts the objects that are still to be written.
	Unread    int    // Unread counts those that external-dns has not read.
	Writes    int    // Writes counts the successful writes of this leader.
	Problem   string // Problem says why records are not up to date, if that needs an operator.
}

// Summary returns nil unless this replica publishes hostnames. It does not block.
func (p *Publisher) Summary() *Summary { return p.summary.Load() }

// Problems returns what `fleetgate status` shows. It does not block.
func (p *Publisher) Problems() []shard.Problem {
	switch s := p.Summary(); {
	case s == nil:
	case s.Problem != "":
		return []shard.Problem{{Object: "DNS", Message: s.Problem}}
	case s.Unread > 0 && p.unheeded.Load():
		return []shard.Problem{{Object: "DNS", Message: "external-dns has not read the changed DNSEndpoints for " +
			"minutes: check that it runs with --source=crd, and may update their status"}}
	}
	return nil
}

func (p *Publisher) publish(s Summary) {
	if before := p.summary.Swap(&s); s.Problem != "" && (before == nil || before.Problem == "") {
		p.log.Warn("publishing hostnames failed, retrying", "err", s.Problem)
	}
}

func (t *table) summarize() Summary {
	return Summary{Hostnames: len(t.hosts), Waiting: len(t.pending), Unread: len(t.unread), Writes: t.writes,
		Problem: t.problem()}
}

func unchanged(err error) string { return "records stay as they are: " + err.Error() }

func (t *table) problem() string {
	if err := t.inbox.failure(); err != nil {
		return unchanged(err)
	}
	var first *host
	for h := range t.failed {
		if first == nil || h.name < first.name {
			first = h
		}
	}
	if first != nil {
		return unchanged(fmt.Errorf("writing the DNSEndpoint of %s: %w", first.name, t.failed[first]))
	}
	var strangers []string
	for fleet, g := range t.gateways {
		if g.stranger() {
			strangers = append(strangers, clusterOf(fleet))
		}
	}
	if len(strangers) == 0 {
		return ""
	}
	slices.Sort(strangers)
	return "records keep the addresses of clusters that are not members (" +
		strings.Join(slices.Compact(strangers), ", ") + "): add them again, or take them out of --dns-domains"
}

// Progress says how far the records have followed the drain of a cluster, or its end. The numbers count the cluster's
// hostnames.
type Progress struct {
	Enabled bool // Enabled means that this replica has domains to publish.
	Known   bool // Known means that the numbers are valid: the leader has read the objects, and the drain.
	Waiting int  // Waiting counts those whose objects are still to be written.
	Kept    int  // Kept counts those that keep an address of the completely drained cluster, for want of another.
	Missing int  // Missing counts those that get its address once its Envoys are ready.
	Doubted bool // Doubted means that its API server has not answered since its drain changed: see gateway.doubted.
	Unread  int  // Unread counts those that are written, and that external-dns has not read.
	// Unlisted counts the objects with its address that the leader leaves as they are, since it lacks their domain.
	Unlisted    int
	Unaddressed string // Unaddressed is the first of its Gateways that has hostnames, but no usable address.
	TTL         time.Duration
	Problem     string // Problem is that of Summary.

	Fleets    []string // Fleets lists the Gateways of the cluster that have such hostnames, sorted.
	OnlyHosts []string // OnlyHosts lists those whose clients no other cluster can take, or not all, sorted.
}

// Progress returns the progress of a member cluster.
func (p *Publisher) Progress(cluster string) Progress {
	out := Progress{Enabled: p.settings.Enabled(), TTL: p.settings.ttl}
	if s := p.Summary(); s != nil {
		out.Problem = s.Problem
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.table
	if t == nil || !t.listed {
		return out
	}
	out.Known = true
	hosts := map[*host][]string{}
	for fleet, g := range t.gateways {
		if clusterOf(fleet) != cluster {
			continue
		}
		out.Known = out.Known && t.source.fleet(fleet).drained == g.drained
		out.Fleets, out.Doubted = append(out.Fleets, fleet), out.Doubted || !g.doubted.IsZero()
		for h := range g.hosts {
			hosts[h] = append(hosts[h], fleet)
		}
	}
	for h, fleets := range hosts {
		t.count(&out, h, fleets)
	}
	for _, fleets := range t.unlisted {
		if slices.ContainsFunc(fleets, func(f string) bool { return clusterOf(f) == cluster }) {
			out.Unlisted++
		}
	}
	slices.Sort(out.Fleets)
	slices.Sort(out.OnlyHosts)
	return out
}

// count adds a hostname of some fleets to the progress of their cluster.
func (t *table) count(out *Progress, h *host, fleets []string) {
	switch {
	case h.recent != nil && !slices.ContainsFunc(fleets, func(f string) bool { return slices.Contains(h.recent, f) }):
	case t.pending[h]:
		out.Waiting++
	case t.unread[h]:
		out.Unread++
	}
	if h.want != nil && slices.ContainsFunc(fleets, func(f string) bool {
		return h.want.Gateways[f] != nil && t.gateways[f].drained == 100
	}) {
		out.Kept++
	}
	if h.dependsOn(fleets) || t.survivesDrain(h, fleets) {
		out.OnlyHosts = append(out.OnlyHosts, h.name)
	}
	if slices.ContainsFunc(fleets, func(f string) bool { return h.verdicts[f] == unready }) {
		out.Missing++
	}
	for _, f := range fleets {
		if h.verdicts[f] == noAddress {
			out.Unaddressed = min(cmp.Or(out.Unaddressed, f), f)
		}
	}
}

// dependsOn reports whether a hostname is published, and no fleet but the given ones can take its clients.
func (h *host) dependsOn(fleets []string) bool {
	for fleet, v := range h.verdicts {
		if (v == published || v == standby) && !slices.Contains(fleets, fleet) {
			return false
		}
	}
	return len(h.published) > 0
}

// survivesDrain reports whether a hostname would keep an address of some fleets if they were drained completely.
func (t *table) survivesDrain(h *host, fleets []string) bool {
	all := t.candidates(h, h.claims())
	for i, c := range all {
		all[i].drained = c.drained || slices.Contains(fleets, c.fleet)
	}
	chosen := decide(all, t.weighted)
	return slices.ContainsFunc(fleets, func(f string) bool { return chosen[f] != nil })
}

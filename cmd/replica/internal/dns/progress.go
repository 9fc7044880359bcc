// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/shard"
)

// Summary counts the hostnames and DNSEndpoints after the Publisher's last round of writes.
type Summary struct {
	Hostnames int
	Waiting   int    // Waiting counts the DNSEndpoints that are still to be written.
	Unread    int    // Unread counts the DNSEndpoints that external-dns has not read.
	Writes    int    // Writes counts the successful writes of this leader.
	Asked     int    // Asked counts how often this leader has asked the name servers about a hostname.
	Stale     int    // Stale counts the hostnames whose name servers have differed for too long.
	Failing   int    // Failing counts the hostnames with an error.
	Dead      int    // Dead counts the Gateways whose published address does not answer.
	Problem   string // Problem says why the DNS records are out of date, if an operator has to act.
}

// Summary returns the summary of the last round, or nil unless this replica publishes hostnames. It does not block.
func (p *Publisher) Summary() *Summary { return p.summary.Load() }

// Problems returns the DNS problems that `fleetgate status` shows. It does not block.
func (p *Publisher) Problems() []shard.Problem {
	switch s := p.Summary(); {
	case s == nil:
	case s.Problem != "":
		return []shard.Problem{{Object: "DNS", Message: s.Problem}}
	case p.externalDNSStalled.Load():
		return []shard.Problem{{Object: "DNS", Message: "external-dns has not read the changed DNSEndpoints for " +
			"minutes, so no address can leave: check that it runs with --source=crd, and may update their status"}}
	}
	return nil
}

func (p *Publisher) storeSummary(s Summary) {
	if before := p.summary.Swap(&s); s.Problem != "" && (before == nil || before.Problem == "") {
		p.log.Warn("publishing hostnames failed, retrying", "err", s.Problem)
	}
}

func (t *table) summarize() Summary {
	return Summary{Hostnames: len(t.hosts), Waiting: len(t.pending), Unread: len(t.unreadByExternalDNS), Writes: t.writes,
		Asked: t.asked, Stale: t.report.stale, Failing: t.report.failing, Dead: t.report.dead, Problem: t.problem()}
}

func describeDNSFailure(err error) string { return "records stay as they are: " + err.Error() }

func (t *table) problem() string {
	if err := cmp.Or(t.inbox.readError(), t.heartbeat.err); err != nil {
		return describeDNSFailure(err)
	}
	var first *host
	for h := range t.failed {
		if first == nil || h.name < first.name {
			first = h
		}
	}
	if first != nil {
		return describeDNSFailure(fmt.Errorf("writing the DNSEndpoint of %s: %w", first.name, t.failed[first]))
	}
	var unknown []string
	for fleet, g := range t.gateways {
		if g.inUnknownCluster() {
			unknown = append(unknown, clusterOf(fleet))
		}
	}
	if len(unknown) == 0 {
		return ""
	}
	slices.Sort(unknown)
	return "records keep the addresses of clusters that are not members (" +
		strings.Join(slices.Compact(unknown), ", ") + "): add them again, or take them out of --dns-domains"
}

// Progress says how far the DNS records reflect the start or the end of a cluster's drain. The counts cover only the
// hostnames of that cluster.
type Progress struct {
	Enabled bool // Enabled means that this replica has domains to publish.
	Known   bool // Known means that the counts are valid: the leader has read the DNSEndpoints and the drain.
	Waiting int  // Waiting counts the hostnames whose DNSEndpoints are still to be written.
	// KeptOnDrainedCluster counts the hostnames that still point to the fully drained cluster, because no other cluster
	// has an address for them.
	KeptOnDrainedCluster int
	// AwaitingEnvoys counts the hostnames that will get the cluster's address once its Envoys are ready.
	AwaitingEnvoys int
	// Unconfirmed means that the cluster's API server has not responded since its drain percentage changed, so the
	// cluster may be switched off. See gateway.unconfirmedSince.
	Unconfirmed bool
	Unread      int // Unread counts the hostnames whose DNSEndpoints are written, but not yet read by external-dns.
	// NotInZone lists the sorted hostnames whose name servers do not reflect the drain yet.
	NotInZone []string
	// MovedByForce lists the HostsWithoutFallback that stay only because other clusters lack this one's access checks.
	MovedByForce []string
	// LeftOut lists the sorted hostnames that do not get the cluster's address, because it fails or differs.
	LeftOut []string
	// InDNS lists the sorted hostnames for which the name servers may give the cluster's address. Cached means that
	// they may have given it less than one TTL ago.
	InDNS  []string
	Cached bool
	// Unused lists the sorted hostnames that have no route any more, but whose records still have its address.
	Unused []string
	// Needed lists the sorted hostnames whose other Gateways cannot take over from the cluster.
	Needed []string
	// Unmanaged counts the DNSEndpoints that have the cluster's address, but that the leader leaves alone because their
	// domain is not configured.
	Unmanaged int
	// FleetWithoutAddress is the cluster's first Gateway that has hostnames but no usable address.
	FleetWithoutAddress string
	TTL                 time.Duration
	Problem             string // Problem is a copy of Summary.Problem.

	Fleets []string // Fleets lists the cluster's Gateways that have hostnames to publish, sorted.
	Peers  []string // Peers lists the Gateways of other clusters that are published for one of those hostnames, sorted.
	// HostsWithoutFallback holds the hostnames that would keep the cluster's address in a full drain. Each has a phrase
	// that says why, or "" if no other cluster publishes the hostname.
	HostsWithoutFallback map[string]string
}

// Progress returns how far the DNS records reflect the current drain percentage of a member cluster.
func (p *Publisher) Progress(cluster string) Progress {
	out := Progress{Enabled: p.settings.Enabled(), TTL: p.settings.ttl}
	if s := p.Summary(); s != nil {
		out.Problem = s.Problem
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.table
	if t == nil || !t.endpointsListed {
		return out
	}
	out.Known, out.Cached, out.HostsWithoutFallback = true, t.now.Sub(t.leftZone[cluster]) < t.ttl, map[string]string{}
	hosts := map[*host][]string{}
	for fleet, g := range t.gateways {
		if clusterOf(fleet) != cluster {
			continue
		}
		out.Known = out.Known && t.source.fleet(fleet).drainedPercent == g.drainedPercent
		out.Fleets, out.Unconfirmed = append(out.Fleets, fleet), out.Unconfirmed || !g.unconfirmedSince.IsZero()
		for h := range g.hosts {
			hosts[h] = append(hosts[h], fleet)
		}
	}
	peers := map[string]bool{}
	for h, fleets := range hosts {
		for fleet := range h.published {
			peers[fleet] = true
		}
		if _, unused := t.unused[h]; !unused {
			t.addToProgress(&out, h, fleets)
		} else if slices.ContainsFunc(fleets, func(fleet string) bool { return h.published[fleet] != nil }) {
			out.Unused = append(out.Unused, h.name)
		}
	}
	t.addUnusedToProgress(&out, cluster)
	// An earlier leader may have taken the cluster's addresses out just before this one began.
	out.Cached = out.Cached || len(hosts) > 0 && t.now.Sub(t.began) < t.ttl
	for _, fleets := range t.unmanagedObjects {
		if slices.ContainsFunc(fleets, func(f string) bool { return clusterOf(f) == cluster }) {
			out.Unmanaged++
		}
	}
	out.Peers = slices.DeleteFunc(slices.Sorted(maps.Keys(peers)), func(f string) bool { return clusterOf(f) == cluster })
	for _, list := range [][]string{out.Fleets, out.NotInZone, out.LeftOut, out.InDNS, out.Unused, out.Needed} {
		slices.Sort(list)
	}
	return out
}

// addUnusedToProgress counts the unused records that may have had a cluster's address, and have yet to follow a change.
func (t *table) addUnusedToProgress(out *Progress, cluster string) {
	isOfCluster := func(fleet string) bool { return clusterOf(fleet) == cluster }
	for h := range t.unused {
		switch {
		case h.recentFleets != nil && !slices.ContainsFunc(h.recentFleets, isOfCluster):
		case t.pending[h]:
			out.Waiting++
		case t.unreadByExternalDNS[h]:
			out.Unread++
		}
	}
}

// addToProgress counts one hostname in a cluster's progress. fleets lists the cluster's fleets that have the hostname.
func (t *table) addToProgress(out *Progress, h *host, fleets []string) {
	var addresses []string
	wanted := false
	for _, f := range fleets {
		addresses = append(addresses, t.gateways[f].addresses...)
		wanted = wanted || h.want != nil && h.want.Gateways[f] != nil
	}
	recent := h.recentFleets == nil ||
		slices.ContainsFunc(fleets, func(f string) bool { return slices.Contains(h.recentFleets, f) })
	// A record that never follows does not hold up a drain, as long as it sends no client to the cluster.
	lingers := recent && t.asksZone() && h.object != nil && !h.zone.agrees() &&
		(wanted && !h.zone.isOverdue(t.now) || h.zone.mayGive(addresses, t.weighted, t.now))
	switch {
	case !recent:
	case t.pending[h]:
		out.Waiting++
	case t.unreadByExternalDNS[h]:
		out.Unread++
	case lingers:
		out.NotInZone = append(out.NotInZone, h.name)
	}
	if wanted || lingers || recent && (t.pending[h] || t.unreadByExternalDNS[h]) {
		out.InDNS = append(out.InDNS, h.name)
	}
	if wanted && t.gateways[fleets[0]].drainedPercent == 100 {
		out.KeptOnDrainedCluster++
	}
	l := t.lineupOf(h)
	if why, kept := t.whyKeptIfDrained(h, l, fleets, t.gateways[fleets[0]].forced); kept {
		out.HostsWithoutFallback[h.name] = why
		if _, stays := t.whyKeptIfDrained(h, l, fleets, true); !stays {
			out.MovedByForce = append(out.MovedByForce, h.name)
		}
		if wanted && why != "" {
			out.Needed = append(out.Needed, h.name)
		}
	}
	fleets = without(fleets, func(f string) bool { return l.summaries[f].published != nil })
	if slices.ContainsFunc(fleets, func(f string) bool {
		return slices.Contains([]string{reasonFailing, reasonDiffers, verdictWithdrawn.reason}, h.verdicts[f].reason)
	}) {
		out.LeftOut = append(out.LeftOut, h.name)
	}
	if slices.ContainsFunc(fleets, func(f string) bool { return h.verdicts[f] == verdictNotReady }) {
		out.AwaitingEnvoys++
	}
	for _, f := range fleets {
		if h.verdicts[f] == verdictNoAddress {
			out.FleetWithoutAddress = min(cmp.Or(out.FleetWithoutAddress, f), f)
		}
	}
}

// whyKeptIfDrained reports whether a hostname would keep an address of the given fleets even if they were completely
// drained. The text says what another Gateway lacks, and is empty if no other Gateway has the hostname.
func (t *table) whyKeptIfDrained(h *host, l lineup, fleets []string, force bool) (why string, kept bool) {
	all, chosen := t.ifDrained(h, l, clusterOf(fleets[0]), force)
	i := slices.IndexFunc(all, func(c candidate) bool {
		return chosen[c.fleet] != nil && slices.Contains(fleets, c.fleet)
	})
	if i < 0 {
		return "", false
	}
	for _, other := range all {
		switch needed := all[i].neededFor; {
		case other.drained || other.offer == nil:
		case other.whyLeftOut() != "":
			return fmt.Sprintf("Gateway %s %s", other.fleet, other.whyLeftOut()), true
		case needed == nil:
		case other.offer.Forwards(*needed) && t.probing != probesOff && other.probes.any(other.published, probe.Unprobed):
			why = fmt.Sprintf("Gateway %s has not been probed yet: try again in a few seconds", other.fleet)
		case other.offer.Forwards(*needed):
			why = fmt.Sprintf("Gateway %s cannot take over: see fleetgate host show", other.fleet)
		default:
			return fmt.Sprintf("Gateway %s %s", other.fleet, other.offer.GapFor(*needed)), true
		}
	}
	return why, true
}

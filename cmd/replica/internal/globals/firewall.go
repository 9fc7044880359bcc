// SPDX-License-Identifier: Apache-2.0

package globals

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	// firewallInterval is the longest time between two readings of a firewall's health.
	firewallInterval = 10 * time.Second
	// firewallAnswerLifetime is how long a Gateway's last answer counts. One late answer therefore ends no finding, and
	// an agent that has fallen silent does not hold a rollout for ever.
	firewallAnswerLifetime = 25 * time.Second

	reasonFirewallUnreachable = "FirewallUnreachable"
)

// firewallState is what the leader knows about the firewall of one policy.
type firewallState struct {
	readAt    time.Time // when the last reading began; zero if the current wave has had none
	findings  []api.Finding
	missingIn []string                // see clustersWithoutFirewall
	deadAt    map[string]*api.Finding // by fleet: none of its Envoys reaches a firewall that is enforced
}

// Findings names the firewalls of global policies that proxies cannot reach. Only the leader has any findings.
func (c *Controller) Findings() (out []api.Finding) {
	states := c.firewallStates()
	for _, name := range slices.Sorted(maps.Keys(states)) {
		out = append(out, states[name].findings...)
	}
	return out
}

// DeadFirewall returns a finding if all HTTP requests of a fleet fail because its firewall is unreachable. Only the
// leader has this information.
func (c *Controller) DeadFirewall(fleet string) (first *api.Finding) {
	for _, s := range c.firewallStates() {
		if f := s.deadAt[fleet]; f != nil && (first == nil || f.Subject.Name < first.Subject.Name) {
			first = f
		}
	}
	return first
}

func (c *Controller) firewallStates() map[string]firewallState {
	if states := c.firewalls.Load(); states != nil {
		return *states
	}
	return nil
}

func (c *Controller) publishFirewalls(states map[string]firewallState) {
	before := c.Findings()
	c.firewalls.Store(&states)
	if !slices.EqualFunc(before, c.Findings(), func(a, b api.Finding) bool { return a.String() == b.String() }) {
		c.FindingsChanged()
	}
}

// checkFirewall returns the state of a policy's firewall, and orders the next reading. It asks only the Gateways whose
// version of the policy has a firewall.
func (t *Term) checkFirewall(p policy, now time.Time) firewallState {
	if p.rollout == nil {
		return firewallState{}
	}
	var callers []gateway
	for _, g := range p.gateways {
		if v := p.rollout.VersionOf(g.Cluster, g.Fleet); v != nil && v.Firewall != nil && g.HTTP && g.isSubjectTo(v) {
			callers = append(callers, g)
		}
	}
	if len(callers) == 0 {
		return firewallState{readAt: now}
	}
	s := t.health.observe(p.name, p.rollout, callers, now, t.settledSince[p.name], now.Truncate(firewallInterval))
	if s.last.IsZero() {
		return firewallState{findings: p.firewall.findings, deadAt: p.firewall.deadAt}
	}
	answered := slices.DeleteFunc(callers,
		func(g gateway) bool { return s.last.Sub(s.counts[g.Fleet].answered) > firewallAnswerLifetime })
	deadAt := map[string]*api.Finding{}
	for _, g := range answered {
		if v, n := p.rollout.VersionOf(g.Cluster, g.Fleet), s.counts[g.Fleet]; enforcesFirewall(v) && n.firewallDown &&
			!n.firewallUp {
			deadAt[g.Fleet] = new(firewallFinding(p.rollout.Source.Cluster, v, []string{g.Fleet}))
		}
	}
	return firewallState{readAt: s.last, deadAt: deadAt, findings: firewallFindings(p.rollout, answered, s.counts),
		missingIn: clustersWithoutFirewall(p.rollout, answered, s.counts)}
}

// holdsWave reports whether the current wave must go on, because the proxies have not been asked about the firewall
// since the wave settled. A reading that gets no answer is enough to end the wave.
func (s firewallState) holdsWave(r *record.GlobalRollout, settledSince time.Time) bool {
	return len(r.Reached) > 0 && enforcesFirewall(&r.Newest) && s.readAt.Before(settledSince)
}

func enforcesFirewall(p *record.GlobalPolicy) bool { return p.Firewall != nil && p.Attached.Enforces() }

// clustersWithoutFirewall returns the clusters of the current wave in which the newest version enforces a firewall that
// is down for every Envoy. So a tenant that cuts off its own Gateway does not hold the rollout for its neighbors.
func clustersWithoutFirewall(r *record.GlobalRollout, answered []gateway, counts map[string]tally) []string {
	if !enforcesFirewall(&r.Newest) {
		return nil
	}
	reaches := map[string]bool{} // by cluster
	for _, g := range answered {
		if isInWave(r, g.Cluster) && !g.clusterSkipped && r.Failed[g.Fleet] == "" {
			reaches[g.Cluster] = reaches[g.Cluster] || counts[g.Fleet].firewallUp
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(reaches)), func(cluster string) bool { return reaches[cluster] })
}

// firewallFindings returns one finding for each version in force whose firewall is down for some Gateways.
func firewallFindings(r *record.GlobalRollout, answered []gateway, counts map[string]tally) (out []api.Finding) {
	fleets := map[*record.GlobalPolicy][]string{}
	for _, g := range answered {
		if v := r.VersionOf(g.Cluster, g.Fleet); counts[g.Fleet].firewallDown {
			fleets[v] = append(fleets[v], g.Fleet)
		}
	}
	for v, names := range fleets {
		slices.Sort(names)
		out = append(out, firewallFinding(r.Source.Cluster, v, names))
	}
	slices.SortFunc(out, func(a, b api.Finding) int { return strings.Compare(a.Message, b.Message) })
	return out
}

func firewallFinding(homeCluster string, p *record.GlobalPolicy, sortedFleets []string) api.Finding {
	severity, effect := api.SeverityWarning, "are not inspected"
	if p.Attached.Enforces() {
		severity, effect = api.SeverityError, "get 503"
	}
	var clusters []string
	for _, fleet := range sortedFleets {
		clusters = append(clusters, clusterOf(fleet))
	}
	object := p.Attached.Policy
	return api.Finding{Severity: severity, Reason: reasonFirewallUnreachable,
		Subject: api.Ref{Cluster: homeCluster, Kind: object.Kind, Namespace: object.Namespace, Name: object.Name},
		Message: fmt.Sprintf("Envoys in %s cannot reach the firewall %s, so their requests %s (Gateway %s): run the "+
			"firewall there, and check that it has ready pods and that no NetworkPolicy blocks Envoy's pods",
			describeClusters(slices.Compact(clusters)), firewallName(p), effect, joinAtMost(sortedFleets, ", ", 3))}
}

// firewallName returns the Service of a version's firewall, as NAME.NAMESPACE.
func firewallName(p *record.GlobalPolicy) string {
	for _, s := range p.Attached.Settings {
		if strings.TrimPrefix(s.Field, "report.") == record.FieldFirewall {
			return s.Value
		}
	}
	return ""
}

func describeClusters(names []string) string {
	if len(names) == 1 {
		return "cluster " + names[0]
	}
	return "clusters " + joinAtMost(names, ", ", 20)
}

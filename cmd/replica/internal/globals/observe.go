package globals

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// policyNames returns the names of the global policies that have a rollout or need one.
func (c *Controller) policyNames(home Home) []string {
	state := c.Pipeline.Assembled()
	names := state.GlobalNames()
	for _, k := range state.PoliciesOf(home.Cluster, home.Namespace) {
		if name, ok := home.PolicyName(k); ok && readSource(state, k).valid != nil && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// policy holds the observed state of one global policy.
type policy struct {
	name           string
	source         policySource
	rollout        *record.GlobalRollout // nil if the policy has no rollout
	index          uint64                // the log index of the rollout's record
	gateways       []gateway
	unreadClusters []string // selected clusters whose Gateways are not all known yet
	atPolicyLimit  bool     // maxPolicies is reached, so no further rollout can begin.
}

func (c *Controller) observePolicy(home Home, name string) policy {
	// Check this first, so that a cluster that counts as complete is also complete in the state read below.
	unread := serving.IncompleteClusters(c.Store, c.Pipeline.IsComplete)
	state := c.Pipeline.Assembled()
	r, index, targets := state.GlobalRollout(name)
	p := policy{name: name, source: readSource(state, home.keyOf(name)), rollout: r, index: index,
		gateways: c.gatewaysOf(targets), atPolicyLimit: len(state.GlobalNames()) >= maxPolicies}
	if r == nil {
		return p
	}
	if p.source.valid == nil && p.source.key != r.Source {
		// This leader reads global policies from another namespace. The version stays in force while its object exists,
		// but edits are ignored.
		p.source = policySource{key: r.Source, withdrawn: readSource(state, r.Source).withdrawn, homeMoved: true}
	}
	// An object that is missing from an unread cluster may still exist.
	p.source.withdrawn = p.source.withdrawn && !slices.Contains(unread, r.Source.Cluster)
	p.unreadClusters = slices.DeleteFunc(unread, func(cluster string) bool {
		entry, _ := c.Store.Cluster(cluster)
		return !assemble.SelectsCluster(&r.Newest, cluster, entry.Labels)
	})
	p.assignBlame(state)
	return p
}

func (c *Controller) gatewaysOf(targets []assemble.GlobalTarget) (out []gateway) {
	for _, target := range targets {
		entry, _ := c.Store.Cluster(target.Cluster)
		fleet, _ := c.Store.Fleet(target.Fleet)
		out = append(out, gateway{GlobalTarget: target, provisioned: fleet.Provisioned, pods: fleet.Proxies,
			acks: c.Converged(target.Fleet, target.Index, record.Key{}), skipped: entry.Paused || entry.Drained == 100,
			behindService: fleet.Provisioned && c.Store.Level() >= format.ClientAddresses})
	}
	proxies := map[string][]xds.Report{}
	// Read the reports last, so that they include every rejection that the ACKed indexes have skipped.
	for _, r := range c.Reports() {
		proxies[r.Fleet] = append(proxies[r.Fleet], r)
	}
	for i, g := range out {
		out[i].proxies = proxies[g.Fleet]
	}
	return out
}

// assignBlame sets gateway.otherPolicyBlamed, if a proxy has rejected the global policies. Emergency policies are
// blamed last. Otherwise the most recently changed policy is blamed first.
func (p *policy) assignBlame(state *assemble.State) {
	if !slices.ContainsFunc(p.gateways, func(g gateway) bool { return g.describeRejection() != "" }) {
		return
	}
	for _, name := range state.GlobalNames() {
		other, index, _ := state.GlobalRollout(name)
		if other == nil {
			continue
		}
		first := index > p.index
		if urgent := p.rollout.Newest.Emergency; urgent != other.Newest.Emergency {
			first = urgent
		}
		for i, g := range p.gateways {
			if first && runsNewVersion(other, g) {
				p.gateways[i].otherPolicyBlamed = true
			}
		}
	}
}

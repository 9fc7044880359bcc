package globals

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// names returns the policies that have a rollout, or ask for one.
func (c *Controller) names(home Home) []string {
	state := c.Pipeline.Assembled()
	names := state.GlobalNames()
	for _, k := range state.PoliciesOf(home.Cluster, home.Namespace) {
		if name, ok := home.PolicyName(k); ok && sourceIn(state, k).valid != nil && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// policy is all that is known about one global policy.
type policy struct {
	name     string
	source   source
	rollout  *record.GlobalRollout // nil = it has none
	index    uint64                // of the rollout
	gateways []gateway
	unread   []string // selected clusters whose Gateways are not all known yet
	crowded  bool     // there is no room for another rollout
}

func (c *Controller) observe(home Home, name string) policy {
	unread := serving.Unread(c.Store, c.Pipeline.IsComplete) // A cluster that is complete now is so in the state, too.
	state := c.Pipeline.Assembled()
	r, index, targets := state.GlobalRollout(name)
	p := policy{name: name, source: sourceIn(state, home.keyOf(name)), rollout: r, index: index,
		gateways: c.gatewaysOf(targets), crowded: len(state.GlobalNames()) >= maxPolicies}
	if r == nil {
		return p
	}
	if p.source.valid == nil && p.source.key != r.Source {
		// This leader has another home. The version stays for as long as its object does, but takes no edits.
		p.source = source{key: r.Source, withdrawn: sourceIn(state, r.Source).withdrawn, moved: true}
	}
	p.source.withdrawn = p.source.withdrawn && !slices.Contains(unread, r.Source.Cluster) // Unknown is not absent.
	p.unread = slices.DeleteFunc(unread, func(cluster string) bool {
		entry, _ := c.Store.Cluster(cluster)
		return !assemble.SelectsCluster(&r.Newest, cluster, entry.Labels)
	})
	p.excuse(state)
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
	for _, r := range c.Reports() { // They are read last, so that they have the rejections which the ACKs pass over.
		proxies[r.Fleet] = append(proxies[r.Fleet], r)
	}
	for i, g := range out {
		out[i].proxies = proxies[g.Fleet]
	}
	return out
}

// excuse sets gateway.excused, if there is a rejection to blame a policy for. Emergencies are blamed last, and
// otherwise the policy that has changed last is blamed first.
func (p *policy) excuse(state *assemble.State) {
	if !slices.ContainsFunc(p.gateways, func(g gateway) bool { return g.rejection() != "" }) {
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
			if first && isTrying(other, g) {
				p.gateways[i].excused = true
			}
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"slices"
)

// The writer of a member cluster mirrors the leader's verdicts about that cluster's Gateways.

// A Verdict says whether a hostname has the addresses of a Gateway. Without a Reason, there no longer is one.
type Verdict struct {
	Name            string // Name is that of the hostname's DNSEndpoint.
	Fleet           string
	Reason, Message string `json:",omitempty"`
}

// Cluster returns the member cluster of the Gateway.
func (v Verdict) Cluster() string { return clusterOf(v.Fleet) }

// Verdicts returns all verdicts about some clusters, on the leader.
func (p *Publisher) Verdicts(clusters []string) (out []Verdict) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.table == nil {
		return nil
	}
	wanted := map[string]bool{}
	for _, cluster := range clusters {
		wanted[cluster] = true
	}
	for name, h := range p.table.hosts {
		for fleet, v := range h.verdicts {
			if wanted[clusterOf(fleet)] {
				out = append(out, Verdict{name, fleet, v.reason, v.message})
			}
		}
	}
	return out
}

// Mirror records verdicts of the leader, and returns the clusters for which any was news.
func (p *Publisher) Mirror(verdicts []Verdict) (clusters []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mirror == nil {
		p.mirror = map[[2]string]verdict{}
	}
	changed := map[string]bool{}
	for _, v := range verdicts {
		at, next := [2]string{v.Name, v.Fleet}, verdict{v.Reason, v.Message}
		if p.mirror[at] != next {
			changed[v.Cluster()] = true
		}
		if v.Reason == "" {
			delete(p.mirror, at)
		} else {
			p.mirror[at] = next
		}
	}
	return slices.Collect(maps.Keys(changed))
}

// KeepMirror drops the mirrored verdicts of all but some clusters.
func (p *Publisher) KeepMirror(keep func(cluster string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.mirror, func(at [2]string, _ verdict) bool { return !keep(clusterOf(at[1])) })
}

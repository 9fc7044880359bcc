// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"slices"
)

// Only the leader decides whether a hostname is published, but another replica may write a member cluster's statuses.
// That replica keeps a mirror: a copy of the leader's verdicts about the cluster's Gateways.

// A Verdict says whether a hostname is published with the addresses of a Gateway. An empty Reason means that the
// verdict was removed.
type Verdict struct {
	Name            string // Name is the name of the hostname's DNSEndpoint.
	Fleet           string
	Reason, Message string `json:",omitempty"`
}

// Cluster returns the member cluster of the Gateway.
func (v Verdict) Cluster() string { return clusterOf(v.Fleet) }

// Verdicts returns all verdicts about the given clusters. It returns nil unless this replica leads.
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

// StoreLeaderVerdicts stores verdicts that the leader has sent, and returns the clusters whose verdicts have changed.
func (p *Publisher) StoreLeaderVerdicts(verdicts []Verdict) (clusters []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mirroredVerdicts == nil {
		p.mirroredVerdicts = map[[2]string]verdict{}
	}
	changed := map[string]bool{}
	for _, v := range verdicts {
		at, next := [2]string{v.Name, v.Fleet}, verdict{v.Reason, v.Message}
		if p.mirroredVerdicts[at] != next {
			changed[v.Cluster()] = true
		}
		if v.Reason == "" {
			delete(p.mirroredVerdicts, at)
		} else {
			p.mirroredVerdicts[at] = next
		}
	}
	return slices.Collect(maps.Keys(changed))
}

// PruneLeaderVerdicts drops the verdicts that the leader has sent, for every cluster for which keep returns false.
func (p *Publisher) PruneLeaderVerdicts(keep func(cluster string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.mirroredVerdicts, func(at [2]string, _ verdict) bool { return !keep(clusterOf(at[1])) })
}

// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"slices"
)

// PublishedAddresses returns the addresses that a cluster has in the DNSEndpoints, sorted. known is false unless this
// replica leads, and has read them.
func (p *Publisher) PublishedAddresses(cluster string) (addresses []string, known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.table == nil || !p.table.endpointsListed {
		return nil, !p.settings.Enabled()
	}
	found := map[string]bool{}
	for _, h := range p.table.hosts {
		for fleet, published := range h.published {
			if clusterOf(fleet) != cluster {
				continue
			}
			for _, address := range published {
				found[address] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(found)), true
}

// SPDX-License-Identifier: Apache-2.0

package edge

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// changedNetworks returns the changes to the records of pod networks. A cluster that imports Services needs its own
// record and those of the exporting clusters.
func (p *part) changedNetworks() (out []store.Change, _ error) {
	needed := map[string]bool{}
	for cluster := range p.networks {
		needed[cluster] = false
	}
	for cluster, exports := range p.exporters {
		if exports > 0 {
			needed[cluster], needed[p.cluster] = true, true
		}
	}
	for _, cluster := range slices.Sorted(maps.Keys(needed)) {
		c := store.Change{Key: store.Key{Kind: record.KindCluster, Name: cluster}}
		if needed[cluster] {
			whole, err := p.store.Current(c.Key)
			if err == nil {
				c, err = onlyNetwork(whole, cluster == p.cluster)
			}
			if err != nil {
				return nil, err
			}
		}
		had := p.networks[cluster]
		delete(p.networks, cluster)
		if c.Record != nil {
			p.networks[cluster] = c.Record.Cur.Hash
		}
		if p.networks[cluster] != had {
			out = append(out, c)
		}
	}
	return out, nil
}

// onlyNetwork reduces a cluster's record to what imports need: no other label, and only the edge replica's own ranges.
func onlyNetwork(c store.Change, own bool) (store.Change, error) {
	if c.Record == nil {
		return c, nil
	}
	var whole record.ClusterLabels
	if err := record.UnmarshalWhole(c.Record.Cur.Payload, &whole); err != nil {
		return c, err
	}
	part := record.ClusterLabels{Name: whole.Name, OwnNetwork: whole.OwnNetwork}
	if name := whole.Labels[record.LabelNetwork]; name != "" {
		part.Labels = map[string]string{record.LabelNetwork: name}
	}
	if own {
		part.PodRanges = whole.PodRanges
	}
	if !part.OwnNetwork && part.Labels == nil && part.PodRanges == nil {
		return store.Change{Key: c.Key}, nil
	}
	payload, err := record.Marshal(part)
	c.Record = new(*c.Record)
	c.Record.Cur = record.NewContent(payload, nil)
	return c, err
}

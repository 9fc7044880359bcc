package edge

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// globals selects the global policy rollouts to send to one edge replica. A global policy belongs to no member cluster.
// The edge replica receives only the policy versions that are in force in its own cluster, or were before a
// trial, and learns nothing about other versions.
type globals struct {
	cluster         string
	clusterLabels   map[string]string
	rollouts        map[store.Key]store.Change
	sentRollouts    map[store.Key]bool // the rollouts that the edge replica has
	changedRollouts map[store.Key]bool
}

func newGlobals(cluster string) *globals {
	return &globals{cluster: cluster, rollouts: map[store.Key]store.Change{}, sentRollouts: map[store.Key]bool{},
		changedRollouts: map[store.Key]bool{}}
}

// note records a change to the rollout of a global policy, or to the labels of a cluster.
func (g *globals) note(c store.Change) error {
	switch {
	case c.Key.Kind == record.KindGlobal:
		g.rollouts[c.Key], g.changedRollouts[c.Key] = c, true
		if c.Record == nil {
			delete(g.rollouts, c.Key)
		}
	case c.Key.Name == g.cluster && c.Record != nil: // Labels are deleted only with their cluster.
		var own record.ClusterLabels
		if err := record.UnmarshalWhole(c.Record.Cur.Payload, &own); err != nil {
			return err
		}
		g.clusterLabels = own.Labels
		for k := range g.rollouts {
			g.changedRollouts[k] = true
		}
	}
	return nil
}

// take returns the rollout changes to send to the edge replica. They cover the store changes that were recorded since
// the previous call.
func (g *globals) take() (out []store.Change, _ error) {
	defer clear(g.changedRollouts)
	for _, k := range slices.SortedFunc(maps.Keys(g.changedRollouts), store.Key.Compare) {
		c, err := g.rolloutForEdge(k)
		if err != nil {
			return nil, err
		}
		if c.Record != nil || g.sentRollouts[k] {
			out = append(out, c)
		}
		g.sentRollouts[k] = true
		if c.Record == nil {
			delete(g.sentRollouts, k)
		}
	}
	return out, nil
}

// rolloutForEdge reduces a rollout to the part that applies to the edge replica's cluster. It returns a deletion if the
// rollout has no effect there.
func (g *globals) rolloutForEdge(k store.Key) (store.Change, error) {
	c, exists := g.rollouts[k]
	if !exists {
		return store.Change{Key: k}, nil
	}
	var whole record.GlobalRollout
	if err := record.UnmarshalWhole(c.Record.Cur.Payload, &whole); err != nil {
		return c, err
	}
	own := assemble.RolloutWithin(&whole, g.cluster, g.clusterLabels)
	if own == nil {
		return store.Change{Key: k}, nil
	}
	payload, err := record.Marshal(own)
	c.Record = new(*c.Record)
	c.Record.Cur = record.NewContent(payload, nil)
	return c, err
}

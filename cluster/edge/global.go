package edge

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// globals follows the records that belong to no member cluster, for one edge replica. That gets only the versions of
// global policies which are in force in its cluster, and learns nothing about the others.
type globals struct {
	cluster  string
	labels   map[string]string
	rollouts map[store.Key]store.Change
	sent     map[store.Key]bool // the rollouts that the edge replica has
	dirty    map[store.Key]bool
}

func newGlobals(cluster string) *globals {
	return &globals{cluster: cluster, rollouts: map[store.Key]store.Change{}, sent: map[store.Key]bool{},
		dirty: map[store.Key]bool{}}
}

// note takes the change of such a record.
func (g *globals) note(c store.Change) error {
	switch {
	case c.Key.Kind == record.KindGlobal:
		g.rollouts[c.Key], g.dirty[c.Key] = c, true
		if c.Record == nil {
			delete(g.rollouts, c.Key)
		}
	case c.Key.Name == g.cluster && c.Record != nil: // Labels are deleted only with their cluster.
		var own record.ClusterLabels
		if err := record.UnmarshalWhole(c.Record.Cur.Payload, &own); err != nil {
			return err
		}
		g.labels = own.Labels
		for k := range g.rollouts {
			g.dirty[k] = true
		}
	}
	return nil
}

// take returns what the noted changes mean for the edge replica.
func (g *globals) take() (out []store.Change, _ error) {
	defer clear(g.dirty)
	for _, k := range slices.SortedFunc(maps.Keys(g.dirty), store.Key.Compare) {
		c, err := g.narrow(k)
		if err != nil {
			return nil, err
		}
		if c.Record != nil || g.sent[k] {
			out = append(out, c)
		}
		g.sent[k] = true
		if c.Record == nil {
			delete(g.sent, k)
		}
	}
	return out, nil
}

// narrow returns a rollout as the edge replica gets it, or a deletion if it has no effect in the cluster.
func (g *globals) narrow(k store.Key) (store.Change, error) {
	c, exists := g.rollouts[k]
	if !exists {
		return store.Change{Key: k}, nil
	}
	var whole record.GlobalRollout
	if err := record.UnmarshalWhole(c.Record.Cur.Payload, &whole); err != nil {
		return c, err
	}
	own := assemble.RolloutWithin(&whole, g.cluster, g.labels)
	if own == nil {
		return store.Change{Key: k}, nil
	}
	payload, err := record.Marshal(own)
	c.Record = new(*c.Record)
	c.Record.Cur = record.NewContent(payload, nil)
	return c, err
}

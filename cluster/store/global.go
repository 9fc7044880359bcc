package store

import (
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// GlobalCommand writes the rollout record of a global policy. The record belongs to no shard. The command is rejected
// unless the record was last modified at index Expect. An Expect of 0 means that the record must not exist.
type GlobalCommand struct {
	Name    string
	Payload []byte // nil deletes the record
	Expect  uint64
}

func (st *step) global(c *GlobalCommand) (Result, error) {
	k := Key{Kind: record.KindGlobal, Name: c.Name}
	old, err := st.get(k)
	if err != nil {
		return Result{}, err
	}
	if old == nil && c.Expect != 0 || old != nil && c.Expect != old.Modified {
		return Result{Code: CodeConflict,
			Message: fmt.Sprintf("the rollout of global policy %s was changed in the meantime", c.Name)}, nil
	}
	return Result{}, st.setUnsharded(k, c.Payload)
}

// relabel writes a member cluster's labels and pod network to a record if they have changed. The assembler, which
// builds the proxies' configuration, reads only records. So it sees these changes in log order with all others.
func (st *step) relabel(old, next Cluster) error {
	if maps.Equal(old.Labels, next.Labels) && old.OwnNetwork == next.OwnNetwork &&
		slices.Equal(old.PodRanges, next.PodRanges) {
		return nil
	}
	payload, err := record.Marshal(record.ClusterLabels{Name: next.Name, Labels: next.Labels,
		OwnNetwork: next.OwnNetwork, PodRanges: next.PodRanges})
	if err != nil {
		return err
	}
	return st.setUnsharded(Key{Kind: record.KindCluster, Name: next.Name}, payload)
}

// setUnsharded writes a record that belongs to no member cluster, and so to no shard. It deletes the record if the
// payload is nil.
func (st *step) setUnsharded(k Key, payload []byte) error {
	old, err := st.get(k)
	switch {
	case err != nil || old == nil && payload == nil:
		return err
	case payload == nil:
		return st.drop(old)
	}
	next := &Record{Key: k, Created: st.index, Modified: st.index, Cur: record.NewContent(payload, nil)}
	if old != nil {
		next.Created = old.Created
	}
	return st.save(next)
}

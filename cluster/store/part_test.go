package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/fleetgate/fleetgate/translate/record"
)

// reopen closes a store, and opens it again lazily.
func reopen(t *testing.T, s *Store) *Store {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s, err := Open(filepath.Dir(s.path), Options{Lazy: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

var threeClusters = Command{Table: &TableCommand{Shards: []Shard{{ID: 1, Cluster: "c", Owner: owner, Epoch: 1},
	{ID: 2, Cluster: "cc", Owner: owner, Epoch: 1}, {ID: 3, Cluster: "d", Owner: owner, Epoch: 1}}}}

// A store that is opened lazily again and again must answer like one that has indexed everything all along.
func TestLazyStoreAppliesTheLogAlike(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	eager, lazy := open(t), open(t)
	do(t, eager, threeClusters)
	do(t, lazy, threeClusters)
	for seq := range uint64(150) {
		shard := threeClusters.Table.Shards[r.IntN(3)]
		some := func() Key {
			return Key{Cluster: shard.Cluster, Namespace: "ns", Kind: "route", Name: fmt.Sprint(r.IntN(4))}
		}
		ops := []Op{{Key: some()}, {some(), content(fmt.Sprint(seq), some())}}
		c := Command{Put: &PutCommand{Proposer: owner, Shard: shard.ID, Epoch: 1, Seq: seq + 1, Swept: r.IntN(9) == 0,
			Ops: ops[r.IntN(2):]}}
		switch {
		case seq == 140:
			c = Command{RemoveCluster: &RemoveClusterCommand{Cluster: shard.Cluster, Limit: 9}}
		case r.IntN(4) == 0:
			k := Key{Cluster: shard.Cluster, Namespace: "ns", Kind: record.KindEndpoints, Name: "e"}
			c.Put.Ops = []Op{{k, content(fmt.Sprint(seq))}}
		case r.IntN(5) == 0:
			c = Command{Pin: &Pin{Key: some(), Hash: "h", Fleet: "f"}}
		}
		if r.IntN(2) == 0 || seq == 140 {
			lazy = reopen(t, lazy)
		}
		if k := some(); r.IntN(3) == 0 && lazy.IsReferenced(k) != eager.IsReferenced(k) {
			t.Fatalf("before entry %d, only one store finds references to %s", seq, k)
		}
		if d := cmp.Diff(do(t, eager, c), do(t, lazy, c)); d != "" {
			t.Fatalf("entry %d: %s", seq, d)
		}
		_, want := eager.StateHash()
		if _, got := lazy.StateHash(); got != want {
			t.Fatalf("the states differ after entry %d", seq)
		}
	}
}

// Damage in one cluster is found by whoever reads that cluster, and costs the readers of another nothing.
func TestClusterIsCheckedAlone(t *testing.T) {
	for _, name := range []string{"a lost record", "a key", "a value"} {
		t.Run(name, func(t *testing.T) {
			s := open(t)
			own, other := put(1), put(1)
			other.Put.Shard = 3
			for i := range 200 {
				own.Put.Ops = append(own.Put.Ops, Op{key("route", fmt.Sprint("r", i)), content("payload")})
				other.Put.Ops = append(other.Put.Ops, Op{Key{Cluster: "d", Kind: "route", Name: fmt.Sprint(i)}, content("x")})
			}
			do(t, s, threeClusters, own, other)
			s = reopen(t, s)
			if got := s.ClustersWithRecords(); !slices.Equal(got, []string{"c", "d"}) || s.mem.exists.Len() > 0 {
				t.Errorf("clusters %v, and %d records are decoded", got, s.mem.exists.Len())
			}
			edit(t, s.path, damages[name])
			read := 0
			count := func(Change) error { read++; return nil }
			if _, err := s.SnapshotCluster("c", count); !errors.Is(err, ErrCorrupt) || read > 0 {
				t.Errorf("the damaged cluster: %d records, %v", read, err)
			}
			if _, err := s.SnapshotCluster("d", count); err != nil || read != 200 {
				t.Errorf("the other cluster: %d records, %v", read, err)
			}
			data, _ := EncodeCommand(put(2, Op{key("route", "new"), content("x")}))
			if _, err := s.Apply([]Entry{{Index: s.Applied() + 1, Data: data}}); !errors.Is(err, ErrCorrupt) {
				t.Errorf("a change of the damaged cluster: %v", err)
			}
		})
	}
}

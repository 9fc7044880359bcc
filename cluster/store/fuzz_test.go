package store

import (
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	bolt "go.etcd.io/bbolt"
)

// history builds a state with every kind of data.
var history = []Command{
	{Bootstrap: &BootstrapCommand{ClusterID: "g"}},
	{Table: &TableCommand{Shards: []Shard{{ID: 1, Cluster: "c", Owner: owner, Epoch: 1},
		{ID: 2, Cluster: "d", To: 1 << 63, Owner: owner, Epoch: 2}}}},
	put(1, Op{key("backend", "b"), content("b")}, Op{key("endpoints", "b"), content("e")},
		Op{key("route", "r"), content("1", key("backend", "b"))}),
	put(2, Op{key("route", "r"), content("2", key("backend", "b"), key("backend", "missing"))}),
	{Replica: &Replica{ID: "a-1", Raft: "a:1"}},
	{Fleet: &Fleet{Name: "c/ns/gw", Proxies: []string{"p"}}},
	{Pin: &Pin{Key: key("route", "r"), Hash: contentHash([]byte("2")), Fleet: "c/ns/gw"}},
	{Identity: &IdentityCommand{Cluster: "c", Objects: []IdentityObservation{{Kind: "HTTPRoute", Namespace: "ns",
		Name: "r", SpecHash: "1"}}}},
	{Cluster: &ClusterCommand{Cluster: Cluster{Name: "c", UID: "1", Access: []byte("sealed"), Addresses: []string{"a"}}}},
}

// FuzzCommand applies arbitrary bytes that decode as a command. None may panic. None may fail either: the command is
// already committed, so every replica would stop at it, and again at each start. Afterwards the state in memory must
// equal the state that the next start reads.
func FuzzCommand(f *testing.F) {
	for _, c := range append(history,
		Command{Unpin: history[6].Pin},
		Command{Check: &CheckCommand{Index: 3, Hash: "x"}},
		Command{Drain: &DrainCommand{Replica: "a-1", Drained: true}},
		Command{Drain: &DrainCommand{Replica: strings.Repeat("n", 40<<10)}},
		Command{Replica: &Replica{Raft: "a:1"}},
		Command{Fleet: &Fleet{Proxies: []string{"p"}}},
		Command{Fleet: &Fleet{Name: strings.Repeat("n", 40<<10), Proxies: []string{"p"}}},
		Command{Pin: &Pin{Key: key("route", "r"), Fleet: strings.Repeat("n", 40<<10)}},
		put(3, Op{key("route", strings.Repeat("n", 40<<10)), content("1")}),
		Command{Identity: &IdentityCommand{Cluster: "c",
			Objects: []IdentityObservation{{Name: strings.Repeat("n", 40<<10), SpecHash: "1"}}}},
		Command{RemoveCluster: &RemoveClusterCommand{Cluster: "c", Limit: 1}},
		Command{RemoveCluster: &RemoveClusterCommand{Cluster: "c", Limit: 9}},
		Command{Cluster: &ClusterCommand{Cluster: Cluster{Name: "c", UID: "1", Paused: true}, Expect: 9}},
		Command{Cluster: &ClusterCommand{Cluster: Cluster{UID: "2"}}},
		Command{Cluster: &ClusterCommand{Cluster: Cluster{Name: strings.Repeat("n", 40<<10)}}},
		Command{Table: &TableCommand{Expect: 1, Shards: []Shard{{ID: 1, Cluster: "c", To: 9, Owner: owner, Epoch: 3}},
			Delete: []uint64{2}}},
		Command{Put: &PutCommand{Proposer: owner, Shard: 1, Epoch: 1, Seq: 3, Swept: true,
			Ops: []Op{{Key: key("route", "r")}, {Key: key("backend", "b")}}}},
	) {
		b, err := EncodeCommand(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b[1+4:]) // without the checksum, as earlier versions wrote it
	}
	s := open(f)
	do(f, s, history...)
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := DecodeCommand(data); err != nil {
			return // a leader never writes it to the log
		}
		tx, err := s.db().Begin(true)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = tx.Rollback() }()
		applied := memoryOf(t, tx)
		if _, _, err := applied.apply(tx, []Entry{{Index: applied.applied + 1, Data: data}}); err != nil {
			t.Fatal(err)
		}
		next := memoryOf(t, tx)
		for _, m := range []*memory{applied, next} {
			m.recent, m.awaited = nil, nil
			maps.DeleteFunc(m.parts, func(_ string, p partSum) bool { return p.now == 0 })
		}
		sameSum := cmp.Comparer(func(a, b partSum) bool { return a.now == b.now })
		if d := cmp.Diff(next, applied, sameSum, cmp.AllowUnexported(memory{}, identityKey{}, journal{})); d != "" {
			t.Errorf("what the next start reads (-) and what is known now (+):\n%s", d)
		}
	})
}

func memoryOf(t *testing.T, tx *bolt.Tx) *memory {
	t.Helper()
	m := newMemory()
	if err := m.read(tx, Options{}); err != nil {
		t.Fatalf("the next start fails: %v", err)
	}
	return m
}

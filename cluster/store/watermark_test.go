package store

import (
	"maps"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

func TestWatermarksOutlastOwnersSplitsAndRestarts(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	apply := func(c Command) {
		t.Helper()
		data, err := EncodeCommand(c)
		if err != nil {
			t.Fatal(err)
		}
		if res, err := s.Apply([]Entry{{Index: s.Applied() + 1, Data: data}}); err != nil || res[0].Code != "" {
			t.Fatalf("%v: %+v", err, res)
		}
	}
	table := func(deleted []uint64, shards ...Shard) {
		version, _ := s.Table()
		apply(Command{Table: &TableCommand{Expect: version, Delete: deleted, Shards: shards}})
	}
	table(nil, Shard{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1})
	for i, marks := range []record.Marks{{"A": {Revision: 5}, "B": {Revision: 5}}, nil, {"B": {Revision: 3}}} {
		apply(Command{Put: &PutCommand{Proposer: "a@1", Shard: 1, Epoch: 1, Seq: uint64(i + 1), Marks: marks}})
	}
	table(nil, Shard{ID: 1, Cluster: "c", Owner: "b@1", Epoch: 2})
	table([]uint64{1}, Shard{ID: 2, Cluster: "c", To: 9, Epoch: 3}, Shard{ID: 3, Cluster: "c", From: 9, Epoch: 4})
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if s, err = Open(dir, Options{}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	for _, id := range []uint64{2, 3} {
		if got := s.Watermarks(id); !maps.Equal(got, record.Marks{"A": {Revision: 5}, "B": {Revision: 3}}) {
			t.Errorf("shard %d has the watermarks %v", id, got)
		}
	}
	table([]uint64{3}, Shard{ID: 2, Cluster: "c", Epoch: 5})
	if got := s.Watermarks(2); got != nil {
		t.Errorf("a merged shard has the watermarks %v of a part", got)
	}
}

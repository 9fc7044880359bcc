package store

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/translate/format"
)

func TestLevelOnlyRisesAndSurvivesASnapshot(t *testing.T) {
	s := open(t)
	for _, step := range []struct {
		cmd  Command
		want int
	}{
		{Command{Bootstrap: &BootstrapCommand{ClusterID: "g"}}, 1},
		{Command{Level: &LevelCommand{Level: 2}}, 2},
		{Command{Level: &LevelCommand{Level: 1}}, 2},
	} {
		do(t, s, step.cmd)
		if s.Level() != step.want {
			t.Fatalf("level %d after %+v, want %d", s.Level(), step.cmd, step.want)
		}
	}
	var snapshot bytes.Buffer
	if _, err := s.WriteSnapshot(&snapshot); err != nil {
		t.Fatal(err)
	}
	other := open(t)
	if err := other.Restore(&snapshot); err != nil || other.Level() != 2 {
		t.Errorf("level %d after a snapshot: %v", other.Level(), err)
	}
	beyond, _ := EncodeCommand(Command{Level: &LevelCommand{Level: format.Newest + 1}})
	if _, err := s.Apply([]Entry{{Index: 9, Data: beyond}}); !errors.Is(err, ErrUnknownCommand) {
		t.Errorf("a level that this build does not support: %v", err)
	}
}

func TestNewFieldsNeedTheirLevel(t *testing.T) {
	for name, c := range map[string]Command{
		"a compiler's revision": {Put: &PutCommand{Compiler: 2}},
		"a recompiled record":   {Put: &PutCommand{Recompiled: []bool{true}}},
		"a field of a shard":    {Table: &TableCommand{Shards: []Shard{{}, {Compiler: 2}}}},
	} {
		if low, right := c.CheckLevel(1), c.CheckLevel(2); !errors.Is(low, ErrLevel) || right != nil {
			t.Errorf("%s: %v at level 1, %v at level 2", name, low, right)
		}
	}
	if err := put(1, Op{key("route", "r"), content("x")}).CheckLevel(1); err != nil {
		t.Error(err)
	}
}

func TestNewerStoreIsCalledThatAndLeftUntouched(t *testing.T) {
	k := key("route", "r")
	withField := func(v any) []byte {
		var fields map[string]any
		b, _ := encMode.Marshal(v)
		_ = lenient.Unmarshal(b, &fields)
		fields["Login"] = "required"
		b, _ = frame(fields)
		return b
	}
	for name, c := range map[string]struct {
		change func(*bolt.Tx) error
		want   error
	}{
		"a higher level with another layout": {func(tx *bolt.Tx) error {
			_, err := tx.Bucket(bucketRecords).CreateBucket([]byte("nested"))
			return errors.Join(err, tx.DeleteBucket(bucketPins),
				tx.Bucket(bucketMeta).Put(metaFormat, []byte{format.Newest + 1}))
		}, ErrNewer},
		"a field of a record": {func(tx *bolt.Tx) error {
			return tx.Bucket(bucketRecords).Put(encodeKey(k), withField(Record{Key: k}))
		}, ErrNewer},
		"a field of the applied index": {func(tx *bolt.Tx) error {
			return tx.Bucket(bucketMeta).Put(metaState, withField(metaValue{Applied: 2}))
		}, ErrNewer},
		"a value of another bucket is damage": {func(tx *bolt.Tx) error {
			b, _ := frame(Fleet{Name: "f"})
			return tx.Bucket(bucketRecords).Put(encodeKey(k), b)
		}, ErrCorrupt},
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t)
			do(t, s, wholeTable(), put(1, Op{k, content("x")}))
			if err := errors.Join(s.db().Update(c.change), s.Close()); err != nil {
				t.Fatal(err)
			}
			before, _ := os.ReadFile(s.path)
			_, err := Open(filepath.Dir(s.path), Options{})
			if !errors.Is(err, c.want) || c.want == ErrNewer && strings.Contains(err.Error(), "checksum") {
				t.Errorf("got %v, want %v", err, c.want)
			}
			if after, _ := os.ReadFile(s.path); len(before) == 0 || !bytes.Equal(before, after) {
				t.Error("the file was changed")
			}
		})
	}
}

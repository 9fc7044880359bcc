package store

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/translate/record"
)

// closedStore returns the file of a store with a record of several kinds, a rollback, and three clusters.
func closedStore(t *testing.T) string {
	t.Helper()
	s := open(t)
	route, backend := key(record.KindRoute, "r"), key(record.KindBackend, "b")
	swept := put(2, Op{route, content("second route", backend)})
	swept.Put.Swept = true
	cluster := func(c Cluster) Command { return Command{Cluster: &ClusterCommand{Cluster: c}} }
	for _, res := range do(t, s, Command{Bootstrap: &BootstrapCommand{ClusterID: "g"}}, wholeTable(),
		put(1, Op{key(record.KindEndpoints, "b"), content("pods")}, Op{backend, content("backend")},
			Op{key(record.KindSecret, "s"), content("sealed")}, Op{route, content("first route", backend)}), swept,
		Command{Rollback: &RollbackCommand{Key: route, Rollback: &Rollback{Content: *content("first route", backend)}}},
		cluster(Cluster{Name: "added", UID: "1", Access: []byte("a")}),
		cluster(Cluster{Name: "declared", UID: "2", Access: []byte("a"), Origin: "Secret ns/declared"}),
		cluster(Cluster{Name: "home", UID: "3"})) {
		if res.Code != "" {
			t.Fatal(res)
		}
	}
	if complete, err := s.IsComplete("c"); !complete || errors.Join(err, s.Close()) != nil {
		t.Fatalf("complete: %v, %v", complete, err)
	}
	return s.path
}

func inspect(t *testing.T, file string) (Summary, error) {
	t.Helper()
	before, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	s, err := Inspect(f)
	if after, _ := os.ReadFile(file); !bytes.Equal(before, after) {
		t.Error("the file has changed")
	}
	return s, err
}

func TestInspect(t *testing.T) {
	page := os.Getpagesize()
	inBytes := func(change func([]byte) []byte) func(string) error {
		return func(file string) error {
			b, err := os.ReadFile(file)
			return errors.Join(err, os.WriteFile(file, change(b), 0o600))
		}
	}
	inBolt := func(change func(*bolt.Tx) error) func(string) error {
		return func(file string) error {
			db, err := bolt.Open(file, 0o600, nil)
			if err != nil {
				return err
			}
			return errors.Join(db.Update(change), db.Close())
		}
	}
	replace := func(old, with string) func(string) error {
		return inBytes(func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(old), []byte(with)) })
	}
	for name, c := range map[string]struct {
		change func(file string) error
		want   error
	}{
		"intact":                 {func(string) error { return nil }, nil},
		"without later buckets":  {inBolt(func(tx *bolt.Tx) error { return tx.DeleteBucket(bucketHistory) }), nil},
		"empty":                  {inBytes(func([]byte) []byte { return nil }), ErrCorrupt},
		"truncated":              {inBytes(func(b []byte) []byte { return b[:4*page] }), ErrCorrupt},
		"zeros":                  {inBytes(func([]byte) []byte { return make([]byte, 1<<16) }), ErrCorrupt},
		"pages overwritten":      {inBytes(func(b []byte) []byte { clear(b[2*page:]); return b }), ErrCorrupt},
		"a record is altered":    {replace("second route", "second rOute"), ErrCorrupt},
		"a cluster is altered":   {replace("ns/declared", "ns/deClared"), ErrCorrupt},
		"a bucket is misnamed":   {replace("history", "hiStory"), ErrCorrupt},
		"another program's file": {inBolt(func(tx *bolt.Tx) error { return tx.DeleteBucket(bucketMeta) }), ErrCorrupt},
		"a newer field": {inBolt(func(tx *bolt.Tx) error {
			return tx.Bucket(bucketFleets).Put([]byte("f"), must(frame(struct{ Name, Later string }{"f", "x"})))
		}), ErrNewer},
		"a newer format": {inBolt(func(tx *bolt.Tx) error {
			return tx.Bucket(bucketMeta).Put(metaFormat, []byte{200})
		}), ErrNewer},
	} {
		t.Run(name, func(t *testing.T) {
			file := closedStore(t)
			if err := c.change(file); err != nil {
				t.Fatal(err)
			}
			s, err := inspect(t, file)
			if !errors.Is(err, c.want) || c.want == ErrNewer && errors.Is(err, ErrCorrupt) {
				t.Fatalf("got %v, want %v", err, c.want)
			}
			if err == nil && (s.Group != "g" || s.Index != 8 || s.Records != 4 || s.Rollbacks != 1 ||
				len(s.Clusters) != 3) {
				t.Errorf("summary: %+v", s)
			}
		})
	}
}

func TestInspectRefusesAnOpenStore(t *testing.T) {
	if _, err := inspect(t, open(t).path); !errors.Is(err, ErrInUse) {
		t.Errorf("got %v, want ErrInUse", err)
	}
}

// An outdated store has nothing that would be served before its clusters are read again, and all that they cannot
// give back.
func TestMarkOutdated(t *testing.T) {
	file := closedStore(t)
	before, err := inspect(t, file)
	dir := filepath.Dir(file)
	if err := errors.Join(err, MarkOutdated(dir), MarkOutdated(dir)); err != nil { // the second: a backup of it
		t.Fatal(err)
	}
	after, err := inspect(t, file)
	if err != nil || after.Index != before.Index || after.Level != 1 ||
		after.History != before.History || after.History == 0 ||
		after.Records != 1 || after.Rollbacks != 1 {
		t.Fatalf("%+v became %+v, %v", before, after, err)
	}
	s, err := Open(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, shards := s.Table(); len(shards) != 1 || shards[0] != (Shard{ID: 1, Cluster: "c", Epoch: 1}) {
		t.Errorf("shards: %+v", shards)
	}
	clusters := s.Clusters()
	if len(clusters) != 2 || clusters[0].Origin != "" || clusters[1].Origin != "the backup of Secret ns/declared" {
		t.Fatalf("clusters: %+v", clusters)
	}
	for origin, want := range map[string]bool{"Secret ns/declared": true, "": true, "Secret ns/other": false} {
		if clusters[1].Reclaims(origin) != want || clusters[0].Reclaims(origin) {
			t.Errorf("Reclaims(%q) is wrong", origin)
		}
	}
}

package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/cluster/internal/boltfile"
)

// withRoutes returns a store with the given number of routes in a complete cluster.
func withRoutes(t testing.TB, n int) *Store {
	s := open(t)
	c := put(1)
	c.Put.Swept = true
	for i := range n {
		c.Put.Ops = append(c.Put.Ops, Op{key("route", fmt.Sprint("r", i)), content("payload")})
	}
	do(t, s, wholeTable(), c, Command{Fleet: &Fleet{Name: "the-fleet", Proxies: []string{"p"}}})
	return s
}

// edit changes a file in place, as a disk would.
func edit(t *testing.T, path string, change func([]byte)) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	change(b)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write(b)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

func replacing(old, with string) func([]byte) {
	return func(b []byte) { copy(b, bytes.ReplaceAll(b, []byte(old), []byte(with))) }
}

// loseRecord removes the last entry of the page that holds the first route.
func loseRecord(b []byte) {
	size := os.Getpagesize()
	for page := b; len(page) >= size; page = page[size:] {
		if page[8] == 2 && bytes.Contains(page[:size], encodeKey(key("route", "r0"))) {
			page[10]--
		}
	}
}

// loseTransaction damages the newer meta page.
func loseTransaction(b []byte) {
	second := b[os.Getpagesize():]
	if binary.NativeEndian.Uint64(second[64:]) > binary.NativeEndian.Uint64(b[64:]) {
		b = second
	}
	b[32] ^= 1
}

var damages = map[string]func([]byte){
	"a lost record":          loseRecord,
	"a lost transaction":     loseTransaction,
	"the name of a bucket":   replacing("records", "recordS"),
	"a key":                  replacing("\x03r17", "\x03r1'"),
	"a value":                replacing("payload", "paYload"),
	"a level that exists":    replacing("format\x01", "format\x03"),
	"a level that does not":  replacing("format\x01", "format\x11"),
	"the configuration":      replacing("voter", "votes"),
	"the inventory's name":   replacing("checksums", "checksumS"),
	"the inventory's fields": replacing("Sums", "SumS"),
}

func TestDamageOfARunningStoreIsFoundAndNotCopied(t *testing.T) {
	for name, change := range damages {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := withRoutes(t, 100)
				if err := s.SetConfig([]byte("voter")); err != nil {
					t.Fatal(err)
				}
				edit(t, s.path, change)
				var sent bytes.Buffer
				_, snapshot := s.WriteSnapshot(&sent)
				_, feed := s.SnapshotCluster("c", func(Change) error { return sent.WriteByte(0) })
				watch := s.Watch(t.Context())
				_ = s.Close()
				_, start := Open(filepath.Dir(s.path), Options{})
				_, lazy := Open(filepath.Dir(s.path), Options{Lazy: true})
				for what, err := range map[string]error{"snapshot": snapshot, "feed": feed, "watch": watch,
					"start": start, "lazy start": lazy} {
					if !errors.Is(err, ErrCorrupt) || errors.Is(err, ErrNewer) || sent.Len() > 0 {
						t.Errorf("%s: %v, and %d bytes have left", what, err, sent.Len())
					}
				}
			})
		})
	}
}

// A transaction must not give damage a fresh inventory.
func TestDamageOutlastsLaterChanges(t *testing.T) {
	for _, name := range []string{"a lost record", "a lost transaction", "the name of a bucket", "a level that exists",
		"the configuration"} {
		s := withRoutes(t, 100)
		if err := s.SetConfig([]byte("voter")); err != nil {
			t.Fatal(err)
		}
		edit(t, s.path, damages[name])
		change := must(EncodeCommand(put(2, Op{key("route", "r0"), content("next")})))
		_, err := s.Apply([]Entry{{Index: 9, Data: change}})
		if err == nil {
			_, err = s.WriteSnapshot(io.Discard)
		}
		if !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestDamagedSnapshotIsRefused(t *testing.T) {
	var b bytes.Buffer
	if _, err := withRoutes(t, 100).WriteSnapshot(&b); err != nil {
		t.Fatal(err)
	}
	file := b.Bytes()[:b.Len()-sha256.Size]
	loseRecord(file)
	sum, s := sha256.Sum256(file), withRoutes(t, 1)
	if err := s.Restore(bytes.NewReader(append(file, sum[:]...))); !errors.Is(err, ErrCorrupt) {
		t.Errorf("got %v", err)
	}
	if all, err := s.List("route", ""); len(all) != 1 {
		t.Errorf("the store has %d routes: %v", len(all), err)
	}
}

// asEarlierRelease changes a store as a release without inventories does, closes it, and returns its directory.
func asEarlierRelease(t *testing.T, s *Store, change func(*bolt.Tx) error) string {
	t.Helper()
	if err := errors.Join(s.db().Update(change), s.Close()); err != nil {
		t.Fatal(err)
	}
	return filepath.Dir(s.path)
}

func withoutInventory(tx *bolt.Tx) error {
	return errors.Join(tx.Bucket(bucketMeta).Delete(metaInventoryKey), tx.Bucket(bucketMeta).SetSequence(0))
}

func TestStoreOfAnEarlierReleaseGetsAnInventory(t *testing.T) {
	deleteRoute := func(tx *bolt.Tx) error { return tx.Bucket(bucketRecords).Delete(encodeKey(key("route", "r5"))) }
	for name, c := range map[string]struct {
		change func(*bolt.Tx) error
		same   bool
	}{"it never had one": {withoutInventory, true}, "it was left behind": {deleteRoute, false}} {
		t.Run(name, func(t *testing.T) {
			s := withRoutes(t, 100)
			index, hash := s.StateHash()
			contents := s.ContentsAt(index)
			dir := asEarlierRelease(t, s, c.change)
			s, err := Open(dir, Options{})
			if err != nil {
				t.Fatal(err)
			}
			if s.HashAt(index) != hash || (s.ContentsAt(index) == contents) != c.same {
				t.Errorf("the hashes %s and %s became %s and %s", hash, contents, s.HashAt(index), s.ContentsAt(index))
			}
			_ = s.Close()
			edit(t, s.path, replacing("format\x01", "format\x03"))
			if _, err := Open(dir, Options{}); !errors.Is(err, ErrCorrupt) {
				t.Errorf("damage after the first start: %v", err)
			}
		})
	}
}

func TestDamageIsFoundWithoutAnInventory(t *testing.T) {
	for _, name := range []string{"a lost record", "a lost transaction", "the name of a bucket", "a key", "a value",
		"a level that does not"} {
		s := withRoutes(t, 100)
		dir := asEarlierRelease(t, s, withoutInventory)
		edit(t, s.path, damages[name])
		if _, err := Open(dir, Options{}); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLevelThatTheInventoryConfirmsIsNewer(t *testing.T) {
	s := withRoutes(t, 1)
	dir := asEarlierRelease(t, s, func(tx *bolt.Tx) error {
		return errors.Join(s.mem.sums.put(tx, bucketMeta, metaFormat, []byte{17}), s.mem.sums.writeInventory(tx, 17))
	})
	if _, err := Open(dir, Options{}); !errors.Is(err, ErrNewer) {
		t.Errorf("got %v", err)
	}
}

func TestSalvagedRoutesAreServedOnlyIfNoneIsLost(t *testing.T) {
	for name, c := range map[string]struct {
		change   func([]byte)
		complete bool
	}{
		"a fleet is damaged":    {replacing("Proxies", "ProXies"), true},
		"all routes are lost":   {replacing("payload", "paYload"), false},
		"a record is lost":      {loseRecord, false},
		"a key is damaged":      {damages["a key"], false},
		"a transaction is lost": {loseTransaction, false},
	} {
		s, to := withRoutes(t, 100), t.TempDir()
		_ = s.Close()
		edit(t, s.path, c.change)
		if err := Salvage(filepath.Dir(s.path), to); err != nil {
			t.Fatal(err)
		}
		s, err := Open(to, Options{})
		if err != nil {
			t.Fatal(err)
		}
		if complete, err := s.IsComplete("c"); complete != c.complete || errors.Join(err, s.Close()) != nil {
			t.Errorf("%s: complete is %t: %v", name, complete, err)
		}
	}
}

// The audit relies on how bbolt lays out pages, so it must accept whatever splits and merges of pages leave behind.
func TestIntactStoreAlwaysPassesItsAudit(t *testing.T) {
	s, r := open(t), rand.New(rand.NewPCG(1, 1))
	s.db().NoSync = true
	do(t, s, wholeTable())
	for seq := range uint64(200) {
		c, deleting := put(seq+1), seq/25%2 == 1
		for range r.IntN(150) {
			op := Op{Key: key("route", fmt.Sprintf("%0*d", 200, r.IntN(500)))}
			if deleting == (r.IntN(50) == 0) {
				op.Content = content(string(make([]byte, r.IntN(1<<r.IntN(14)))))
			}
			c.Put.Ops = append(c.Put.Ops, op)
		}
		do(t, s, c)
		tree, err := boltfile.Read(s.handle.file)
		if err := errors.Join(err, audit(tree, allBuckets)); err != nil {
			t.Fatalf("after change %d: %v", seq, err)
		}
	}
}

func TestFailedReadIsDamageOnlyOnAWorkingVolume(t *testing.T) {
	working := filepath.Join(t.TempDir(), FileName)
	for name, c := range map[string]struct {
		path     string
		failures int
		want     error
	}{
		"the volume is away":   {filepath.Join(working, "gone", FileName), 2, syscall.EIO},
		"the volume is back":   {working, 1, nil},
		"a sector is not back": {working, 2, ErrCorrupt},
	} {
		err := checkRetryingEIO(c.path, func() error {
			c.failures--
			if c.failures >= 0 {
				return asDamageError(syscall.EIO)
			}
			return nil
		})
		if !errors.Is(err, c.want) || errors.Is(err, ErrCorrupt) != (c.want == ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestKeyThatALaterReleaseAddsIsNoDamage(t *testing.T) {
	s := withRoutes(t, 1)
	err := s.handle.update(s.mem, func(tx *bolt.Tx) error {
		return s.mem.sums.put(tx, bucketMeta, []byte("later"), []byte("x"))
	})
	if err := errors.Join(err, s.Close(), auditPath(s.path)); err != nil {
		t.Error(err)
	}
}

// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	bolt "go.etcd.io/bbolt"
)

const keys = 300

// deepFile returns a file whose only bucket has three levels of pages, and the offset of that bucket's root page.
func deepFile(t *testing.T) (file []byte, root int) {
	path := filepath.Join(t.TempDir(), "file")
	db, err := bolt.Open(path, 0o600, &bolt.Options{PageSize: minPageSize})
	if err != nil {
		t.Fatal(err)
	}
	fill := db.Update(func(tx *bolt.Tx) error {
		b, err := tx.CreateBucket([]byte("b"))
		for i := 0; err == nil && i < keys; i++ {
			err = b.Put(fmt.Appendf(nil, "%020d", i), make([]byte, i*5))
		}
		return err
	})
	find := db.View(func(tx *bolt.Tx) error {
		root = int(tx.Bucket([]byte("b")).Root()) * minPageSize
		return nil
	})
	closed := db.Close()
	if file, err = os.ReadFile(path); errors.Join(fill, find, closed, err) != nil {
		t.Fatal(fill, find, closed, err)
	}
	return file, root
}

func walk(file []byte, parallel bool) (visited int64, err error) {
	tree, err := Read(bytes.NewReader(file))
	if err != nil {
		return 0, err
	}
	var n atomic.Int64
	tree.Parallel = parallel
	err = tree.Walk(func(string, uint64) Visitor {
		return func(_, _ []byte) error { n.Add(1); return nil }
	})
	return n.Load(), err
}

func TestAWalkInPartsFindsTheSameDamage(t *testing.T) {
	sound, root := deepFile(t)
	if n, err := walk(sound, true); n != keys || err != nil {
		t.Fatalf("a sound file has %d keys: %v", n, err)
	}
	r, damaged := rand.New(rand.NewPCG(1, 1)), 0
	for i := range 2000 {
		file, page := slices.Clone(sound), root
		if i%4 > 0 {
			page = r.IntN(len(file)/minPageSize) * minPageSize
		}
		at := page + r.IntN(100)
		file[at] ^= 1 << r.IntN(8)
		want, whole := walk(file, false)
		got, inParts := walk(file, true)
		if (whole == nil) != (inParts == nil) || whole == nil && got != want {
			t.Fatalf("byte %d: %d keys and %v as a whole, but %d and %v in parts", at, want, whole, got, inParts)
		}
		if whole != nil {
			damaged++
		}
	}
	if damaged < 500 {
		t.Errorf("only %d files were damaged", damaged)
	}
}

func TestKeysMustBeInOrderBetweenParts(t *testing.T) {
	sound, root := deepFile(t)
	second := elementOf(sound[root:], 1)
	var first int
	if _, err := fmt.Sscanf(string(sound[root:][second.key:second.value]), "%020d", &first); err != nil {
		t.Fatal(err)
	}
	file := bytes.ReplaceAll(sound, fmt.Appendf(nil, "%020d", first-1), fmt.Appendf(nil, "%020d", keys))
	if _, err := walk(file, true); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

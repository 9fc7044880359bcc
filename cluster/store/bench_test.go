package store

import (
	"fmt"
	"io"
	"path/filepath"
	"testing"
)

// BenchmarkLargeStore measures a store with the records and the history of 10,000 tenants.
func BenchmarkLargeStore(b *testing.B) {
	s, seq := open(b), uint64(0)
	do(b, s, wholeTable())
	change := func(from, n int) {
		seq++
		c := put(seq)
		for i := from; i < from+n; i++ {
			for _, k := range []Key{key("route", ""), key("backend", ""), key("endpoints", "")} {
				k.Namespace = fmt.Sprint("tenant-", i)
				c.Put.Ops = append(c.Put.Ops, Op{k, content(fmt.Sprintf("%0*d", 400, seq))})
			}
		}
		do(b, s, c)
	}
	for i := range 40 {
		change(i%20*500, 500)
	}
	b.Run("change", func(b *testing.B) {
		s.db().NoSync = true
		for i := 0; b.Loop(); i++ {
			change(i*37%10_000, 1)
		}
	})
	b.Run("snapshot", func(b *testing.B) {
		for b.Loop() {
			must(s.WriteSnapshot(io.Discard))
		}
	})
	b.Run("check", func(b *testing.B) {
		for b.Loop() {
			if err := s.view(s.handle.verify); err != nil {
				b.Fatal(err)
			}
		}
	})
	_ = s.Close()
	b.Run("start", func(b *testing.B) {
		for b.Loop() {
			_ = must(Open(filepath.Dir(s.path), Options{})).Close()
		}
	})
}

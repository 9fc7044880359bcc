package store

import (
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestRewrite: both contents are replaced, a pin stays in force, the history gets no entry, and a record that changed
// in the meantime is left alone.
func TestRewrite(t *testing.T) {
	s, k := open(t), key(record.KindSecret, "cert")
	get := func() *Record { return must(s.Get(k)) }
	do(t, s, Command{Level: &LevelCommand{Level: format.Newest}}, wholeTable(), put(1, Op{Key: k, Content: content("a")}),
		put(2, Op{Key: k, Content: content("b")}))
	old := get()
	do(t, s, Command{Pin: &Pin{Key: k, Hash: old.Cur.Hash + "-form", Fleet: "f"}})
	history := changesOf(t, s)
	rewrite := func(cur string) {
		do(t, s, Command{Rewrite: &RewriteCommand{Records: []Rewrite{{Key: key(record.KindSecret, "deleted")},
			{Key: k, Expect: old.Modified, Cur: []byte(cur), Prev: []byte("A")}}}})
	}
	rewrite("B")
	rewrite("too late")
	got := get()
	if string(got.Cur.Payload) != "B" || string(got.Prev.Payload) != "A" || got.Prev.Hash == old.Prev.Hash {
		t.Errorf("the record is %+v, before it %+v", got, got.Prev)
	}
	if pins := s.Pins(); len(pins) != 1 || pins[0].Hash != contentHash([]byte("B"))+"-form" {
		t.Errorf("pins: %+v", pins)
	}
	if now := changesOf(t, s); len(now) != len(history) {
		t.Errorf("the history is %q, want %q", now, history)
	}
}

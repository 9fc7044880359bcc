package store

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
)

// edits drives one route through edits, ACKs and rejections, and keeps a plain account of what its proxies have run.
type edits struct {
	*testing.T
	s     *Store
	r     *rand.Rand
	route Key
	seq   uint64

	served   map[uint64]string // by index: the newest version that was live
	acked    uint64            // proxies have everything up to here
	accepted map[string]bool   // versions that proxies have run
	known    string            // the newest version whose ACK the store has heard of before it was two edits old
	missing  *Key              // the backend that the newest version waits for
	pinned   bool
	blind    bool // the last command had no stamp
}

func (e *edits) record() *Record { return must(e.s.Get(e.route)) }

// apply applies a command as a leader would stamp it. One in eight comes from a leader that has no reports yet.
func (e *edits) apply(c Command, stamped bool) {
	if r := e.record(); stamped && r != nil && e.r.IntN(8) > 0 {
		c.Accepted = []uint64{e.acked}
		if v := e.served[e.acked]; v == string(r.Cur.Payload) || r.Prev != nil && v == string(r.Prev.Payload) {
			e.known = v
		}
	}
	e.blind = c.Accepted == nil
	do(e.T, e.s, c)
	r := e.record()
	if _, previous := e.s.Earlier(r); previous != nil {
		e.served[e.s.Applied()] = string(previous.Payload)
	} else if e.missing == nil && !e.pinned {
		e.served[e.s.Applied()] = string(r.Cur.Payload)
	}
}

func (e *edits) put(op Op, stamped bool) {
	e.seq++
	e.apply(put(e.seq, op), stamped)
}

func (e *edits) edit() {
	before, name := e.served[e.s.Applied()], fmt.Sprintf("v%03d", e.seq)
	c := content(name)
	e.missing, e.pinned = nil, false
	if e.r.IntN(4) == 0 {
		e.missing = new(key("backend", e.route.Name+name))
		c = content(name, *e.missing)
	}
	e.put(Op{e.route, c}, true)
	if now := e.served[e.s.Applied()]; e.missing != nil && now != before {
		e.Fatalf("while %s waits, %q is served after %q", name, now, before)
	}
}

func (e *edits) reject() {
	r := e.record()
	if e.missing != nil || e.pinned || e.accepted[string(r.Cur.Payload)] {
		return
	}
	before := ""
	e.pinned = true
	if r.Prev != nil {
		before = string(r.Prev.Payload)
	}
	e.apply(Command{Pin: &Pin{Key: e.route, Hash: r.Cur.Hash, Fleet: "f"}}, true)
	if got := e.served[e.s.Applied()]; e.blind && got != before {
		e.Fatalf("a leader without reports goes back from %q to %q", before, got)
	} else if e.blind && !e.accepted[got] && e.known != "" { // proxies reject that too
		delete(e.served, e.s.Applied())
		e.apply(Command{Pin: &Pin{Key: e.route, Hash: r.Cur.Hash + "/previous", Fleet: "f"}}, false)
	}
	if got := e.served[e.s.Applied()]; e.known != "" && (!e.accepted[got] || got < e.known) {
		e.Fatalf("%s is rejected, and %q is served: proxies have accepted %v, and the store has heard of %s",
			r.Cur.Payload, got, e.accepted, e.known)
	}
	// Proxies never ACK an index at which the rejected version was live.
	for index := e.acked + 1; index < e.s.Applied(); index++ {
		if e.served[index] == string(r.Cur.Payload) {
			delete(e.served, index)
		}
	}
}

// ack lets the proxies skip to any later index.
func (e *edits) ack() {
	if index := e.acked + e.r.Uint64N(e.s.Applied()-e.acked+1); e.served[index] != "" {
		e.acked, e.accepted[e.served[index]] = index, true
	}
}

func TestRejectionFallsBackToAnAcceptedVersion(t *testing.T) {
	s := open(t)
	s.db().NoSync = true
	do(t, s, Command{Level: &LevelCommand{Level: format.Proven}}, wholeTable())
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			e := &edits{T: t, s: s, r: rand.New(rand.NewPCG(seed, 7)), route: key("route", fmt.Sprint(seed)),
				seq: 1000 + seed*50, served: map[uint64]string{}, acked: s.Applied(), accepted: map[string]bool{}}
			e.edit()
			for range 40 {
				switch n := e.r.IntN(10); {
				case n < 4:
					e.edit()
				case n < 7:
					e.ack()
				case n < 8:
					e.reject()
				case e.missing != nil:
					backend := *e.missing
					e.missing = nil
					e.put(Op{backend, content("backend")}, false)
				}
			}
		})
	}
}

// threeVersions writes an accepted version of a route that has a backend, and two that nobody has accepted.
func threeVersions(t *testing.T, level int) (s *Store, route, backend Key) {
	s, route, backend = open(t), key("route", "r"), key("backend", "b")
	second := put(2, Op{route, content("second")})
	second.Accepted = []uint64{3}
	do(t, s, Command{Level: &LevelCommand{Level: level}}, wholeTable(),
		put(1, Op{backend, content("b")}, Op{route, content("first", backend)}), second,
		put(3, Op{route, content("third")}))
	return s, route, backend
}

func TestProvenVersionNeedsItsLevel(t *testing.T) {
	s, route, _ := threeVersions(t, format.Proven-1)
	if r := must(s.Get(route)); r.Needs() >= format.Proven || string(r.Prev.Payload) != "second" {
		t.Errorf("got %+v", r)
	}
}

func TestProvenVersionKeepsItsBackendButNotFromDeletion(t *testing.T) {
	s, route, backend := threeVersions(t, format.Proven)
	if !s.IsReferenced(backend) {
		t.Error("the backend of the proven version would not be compiled")
	}
	refused := do(t, s, put(4, Op{Key: backend}))[0].Refused
	if r := must(s.Get(route)); len(refused) > 0 || r.Proven != nil || string(r.Prev.Payload) != "second" {
		t.Errorf("refused %v, and left %+v", refused, r)
	}
}

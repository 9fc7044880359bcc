package status

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// crowd is a member cluster with many routes, whose API server takes some time for each write.
type crowd struct {
	*world
	takes func(name string) time.Duration
	fails func() error // called before each write, may be nil

	mu      sync.Mutex
	written []string
}

func (c *crowd) Route(k record.Key) (assemble.RouteStatus, bool) {
	s, ok := c.world.Route(k)
	s.Object.Name = k.Name
	return s, ok
}

func (c *crowd) Source(string) member.Source { return crowdSource{crowd: c} }

type crowdSource struct {
	member.Source
	crowd *crowd
}

func (s crowdSource) ReadStatus(context.Context, string, string, string) ([]byte, string, error) {
	return []byte("null"), "1", nil
}

func (s crowdSource) WriteStatus(ctx context.Context, st member.Status) (string, error) {
	if s.crowd.fails != nil {
		if err := s.crowd.fails(); err != nil {
			return "", err
		}
	}
	select {
	case <-time.After(s.crowd.takes(st.Name)):
	case <-ctx.Done():
		return "", ctx.Err()
	}
	s.crowd.mu.Lock()
	defer s.crowd.mu.Unlock()
	s.crowd.written = append(s.crowd.written, st.Name)
	return "2", nil
}

func (c *crowd) wrote(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.written, name)
}

func adopt(t *testing.T, routes int, takes func(string) time.Duration, then func(c *crowd, wr *Writer)) {
	synctest.Test(t, func(t *testing.T) { adoptBy(t, &crowd{world: newWorld(), takes: takes}, routes, then) })
}

// adoptBy runs a writer for a member cluster in the current synctest bubble.
func adoptBy(t *testing.T, c *crowd, routes int, then func(c *crowd, wr *Writer)) {
	c.set(func() { c.acked = 2 })
	wr := NewWriter(c, []string{ours}, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { wr.Run(ctx); close(done) }()
	wr.Touch(old(routes))
	time.Sleep(time.Second)
	then(c, wr)
	cancel()
	<-done
}

func old(routes int) []record.Key {
	keys := make([]record.Key, routes)
	for i := range keys {
		keys[i] = key
		keys[i].Name = fmt.Sprint("old-", i)
	}
	return keys
}

func newRoute(wr *Writer) {
	k := key
	k.Name = "new"
	wr.Touch([]record.Key{k})
}

// TestAdoptionDelaysNoNewRoute: at 100 writes a second, the routes of a newly added cluster take minutes, while an
// author waits for the status of a single one.
func TestAdoptionDelaysNoNewRoute(t *testing.T) {
	adopt(t, 2_000, func(string) time.Duration { return 80 * time.Millisecond }, func(c *crowd, wr *Writer) {
		newRoute(wr)
		time.Sleep(time.Second)
		if !c.wrote("new") {
			t.Error("a new route has no status after a second, because others are adopted")
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := len(c.written); n != 2_001 {
			t.Errorf("%d writes for 2,001 changes", n)
		}
	})
}

// TestAcksWakeAllWaitingObjects: of 300 routes that were live after one ACK, 264 kept the status "0 of 2 proxies" until
// the next change.
func TestAcksWakeAllWaitingObjects(t *testing.T) {
	const routes = 300
	adopt(t, routes, func(string) time.Duration { return 80 * time.Millisecond }, func(c *crowd, wr *Writer) {
		time.Sleep(time.Minute)
		c.set(func() { c.acked = 0 })
		wr.Touch(old(routes))
		time.Sleep(time.Minute)
		c.set(func() { c.acked = 2 })
		wr.Acked()
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := len(c.written); n != 3*routes {
			t.Errorf("%d writes for %d routes that were live, then not, then live again", n, routes)
		}
	})
}

// TestOneSlowWriteDelaysNoOther: a write that hangs occupies one worker, and does not hold up the whole round.
func TestOneSlowWriteDelaysNoOther(t *testing.T) {
	adopt(t, 1, func(name string) time.Duration {
		if name == "new" {
			return 0
		}
		return time.Hour
	}, func(c *crowd, wr *Writer) {
		newRoute(wr)
		time.Sleep(time.Second)
		if !c.wrote("new") {
			t.Error("a route has no status after a second, because the write of another one hangs")
		}
	})
}

// TestUnreachableClusterIsNotTriedForEachObject: while a cluster does not answer, its thousands of objects cost no more
// than a few attempts a second. Afterwards each gets its status.
func TestUnreachableClusterIsNotTriedForEachObject(t *testing.T) {
	tried, answers := atomic.Int64{}, atomic.Bool{}
	synctest.Test(t, func(t *testing.T) {
		c := &crowd{world: newWorld(), takes: func(string) time.Duration { return 0 },
			fails: func() error {
				if tried.Add(1); answers.Load() {
					return nil
				}
				return fmt.Errorf("no route to host: %w", member.ErrUnavailable)
			}}
		adoptBy(t, c, 5_000, func(*crowd, *Writer) {
			time.Sleep(time.Minute)
			if n := tried.Load(); n < 10 || n > 61*2*parallel {
				t.Errorf("%d attempts in a minute", n)
			}
			answers.Store(true)
			time.Sleep(time.Minute)
			synctest.Wait()
			if n := len(c.written); n != 5_000 {
				t.Errorf("%d of 5,000 objects have a status a minute after the cluster is back", n)
			}
		})
	})
}

// TestAWriteThatNeedsARepairWaits: otherwise 50 such objects would use up all writes of their cluster.
func TestAWriteThatNeedsARepairWaits(t *testing.T) {
	tried, repaired := atomic.Int64{}, atomic.Bool{}
	synctest.Test(t, func(t *testing.T) {
		c := &crowd{world: newWorld(), takes: func(string) time.Duration { return 0 },
			fails: func() error {
				if tried.Add(1); repaired.Load() {
					return nil
				}
				return fmt.Errorf("writing: %w", member.ErrHidden)
			}}
		adoptBy(t, c, 100, func(_ *crowd, wr *Writer) {
			time.Sleep(time.Minute)
			if n := tried.Load(); n != 100 {
				t.Errorf("%d attempts in a minute for 100 objects", n)
			}
			repaired.Store(true)
			wr.Touch(old(1))
			if time.Sleep(time.Second); !c.wrote("old-0") {
				t.Error("an object that has changed still waits")
			}
			if time.Sleep(repairDelay); !c.wrote("old-99") {
				t.Error("an object that has not changed is never tried again")
			}
		})
	})
}

// TestNamespacesTakeTurns: a namespace whose 10,000 routes all change at once delays neither the one change of another
// namespace, even if that is older, nor its own oldest changes forever.
func TestNamespacesTakeTurns(t *testing.T) {
	var q queue
	q.push(&mark{key: record.Key{Namespace: "quiet", Name: "route"}})
	q.push(&mark{key: record.Key{Namespace: "loud", Kind: record.KindGateway, Name: "gateway"}})
	for i := 9_999; i >= 0; i-- {
		q.push(&mark{key: record.Key{Namespace: "loud", Name: fmt.Sprint(i)}})
	}
	var got []string
	for m := q.pop(); m != nil; m = q.pop() {
		got = append(got, m.key.Name)
	}
	if len(got) != 10_002 || !slices.Equal(got[:4], []string{"0", "gateway", "route", "1"}) || got[7] != "9999" ||
		got[15] != "9998" {
		t.Errorf("the order of %d begins with %v", len(got), got[:16])
	}
	slices.Sort(got)
	if n := len(slices.Compact(got)); n != 10_002 {
		t.Errorf("%d of 10,002 changes get a turn", n)
	}
}

// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// takeover is a session with an old view, which gets the shards of one that has written newer records: the old view
// lacks the route, and has another endpoint.
type takeover struct {
	*single
	manager *Manager
	answers chan error // to the calls of CatchUp
	calls   atomic.Int64
	urgent  atomic.Value // of the last call
	paused  atomic.Bool
	ahead   atomic.Int64 // endpoints that were sent ahead of the log
}

var (
	routeKey     = store.Key{Cluster: "c", Namespace: "n", Kind: record.KindRoute, Name: "HTTPRoute/s"}
	endpointsKey = store.Key{Cluster: "c", Namespace: "n", Kind: record.KindEndpoints, Name: "s/80/auto"}
)

func newTakeover(t *testing.T) *takeover {
	o := &takeover{single: newSingle(t), answers: make(chan error)}
	config := Config{Session: "a@1", Store: o.db, Proposer: o, Logger: slog.New(slog.DiscardHandler),
		Translate: testCompiler}
	former := NewManager(config)
	former.Observe("c", backend("10.0.0.2"), true)
	o.assign("a@1", 1)
	end := start(t.Context(), former.Run)
	synctest.Wait()
	end()

	config.Session, config.Paused = "b@1", func(string) bool { return o.paused.Load() }
	config.SendEndpoints = func(all []EndpointUpdate) { o.ahead.Add(int64(len(all))) }
	config.CatchUp = func(ctx context.Context, _ string, urgent <-chan struct{}) error {
		o.calls.Add(1)
		o.urgent.Store(urgent)
		select {
		case err := <-o.answers:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	o.manager = NewManager(config)
	old := backend("10.0.0.1")
	o.manager.Observe("c", []event.Event{old[0], old[2]}, true)
	t.Cleanup(start(t.Context(), o.manager.Run))
	o.assign("b@1", 3)
	return o
}

// assign gives both shards of the cluster to a session, under an epoch and the next.
func (o *takeover) assign(owner string, epoch uint64) {
	version, _ := o.db.Table()
	cmd := store.Command{Table: &store.TableCommand{Expect: version, Shards: []store.Shard{
		{ID: 1, Cluster: "c", To: 1 << 63, Owner: owner, Epoch: epoch},
		{ID: 2, Cluster: "c", From: 1 << 63, Owner: owner, Epoch: epoch + 1}}}}
	if res, err := o.Propose(o.t.Context(), cmd); err != nil || res.Code != "" {
		o.t.Fatalf("%v: %+v", err, res)
	}
	synctest.Wait()
}

// expect checks the records after all that can happen within a few seconds.
func (o *takeover) expect(when string, hasRoute bool, address string) {
	o.t.Helper()
	time.Sleep(3 * time.Second)
	if route, err := o.db.Get(routeKey); err != nil || (route != nil) != hasRoute {
		o.t.Errorf("%s: the route's record is %v (%v)", when, route, err)
	}
	if !hasRoute {
		return
	}
	if r, err := o.db.Get(endpointsKey); err != nil || r == nil || !bytes.Contains(r.Cur.Payload, []byte(address)) {
		o.t.Errorf("%s: the endpoints lack %s (%v)", when, address, err)
	}
}

func TestOwnerWritesNothingFromAnOldView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t)
		index := o.db.Applied()
		o.expect("before the proof", true, "10.0.0.2")
		if shards, _ := o.manager.Current(); len(shards) > 0 || o.ahead.Load() > 0 {
			t.Errorf("without a proof, it has confirmed %v and sent %d endpoints", shards, o.ahead.Load())
		}
		select {
		case <-o.urgent.Load().(<-chan struct{}):
		default:
			t.Error("the proof was not told that changes wait for it")
		}
		o.manager.Observe("c", backend("10.0.0.2"), true)
		o.answers <- nil
		o.expect("after the proof", true, "10.0.0.2")
		if shards, _ := o.manager.Current(); o.db.Applied() != index || len(shards) != 2 || o.calls.Load() != 1 {
			t.Errorf("%d entries were written, %d shards are current, and %d proofs were made; want 0, 2 and 1",
				o.db.Applied()-index, len(shards), o.calls.Load())
		}
		o.manager.Observe("c", backend("10.0.0.3"), true)
		o.expect("after a change", true, "10.0.0.3")
	})
}

func TestProofBeginsAfterTheEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t)
		o.assign("b@1", 5) // another session may have written in between
		o.answers <- nil
		o.expect("after a proof from the earlier epoch", true, "10.0.0.2")
		o.answers <- nil
		o.expect("after a proof that the route is gone", false, "")
	})
}

func TestOwnerWithoutProofReportsThatItHasLostTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t)
		o.answers <- errors.New("no answer")
		if b := o.manager.Heartbeat(); len(b.Lost) > 0 {
			t.Errorf("it gives up at the first failure: %+v", b)
		}
		time.Sleep(proofPatience)
		o.assign("a@1", 5)
		b, problems := o.manager.Heartbeat(), o.manager.Problems()
		if len(b.Reads) > 0 || !slices.Equal(b.Lost, []string{"c"}) || len(problems) != 1 ||
			!strings.Contains(problems[0].Message, "no answer") {
			t.Errorf("it reports %+v and %v", b, problems)
		}
		o.answers <- nil
		synctest.Wait()
		if b := o.manager.Heartbeat(); len(b.Reads) != 1 || len(o.manager.Problems()) > 0 {
			t.Errorf("after a proof, it reports %+v and %v", b, o.manager.Problems())
		}
	})
}

func TestNewOwnerOfAPausedClusterWritesOnlyEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t)
		o.paused.Store(true)
		o.manager.Observe("c", backend("10.0.0.3")[2:], true)
		o.answers <- nil
		o.expect("during the pause", true, "10.0.0.3")
		if shards, _ := o.manager.Current(); len(shards) != 2 {
			t.Errorf("during the pause, it confirms the endpoints of %v", shards)
		}
		o.paused.Store(false)
		o.expect("after the pause", false, "")
	})
}

func TestSlowProofsGetMoreTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t)
		time.Sleep(4 * proofPatience)
		o.answers <- nil
		synctest.Wait()
		o.assign("b@1", 5)
		for _, overdue := range []bool{false, true} {
			if time.Sleep(5 * proofPatience); o.manager.IsUnproven("c") != overdue {
				t.Errorf("the second proof is overdue: %t, want %t", !overdue, overdue)
			}
		}
		if _, known := o.manager.Resolve(routeKey, store.Content{}); known {
			t.Error("a rollback is resolved from an unproven view")
		}
	})
}

func TestOnlyNewRollbacksAreResolvedDuringAPause(t *testing.T) {
	c := &Controller{trust: trustEndpoints, ticket: ticket{of: &proofs{}, index: 10}}
	at := func(index uint64) *store.Record { return &store.Record{Rollback: &store.Rollback{At: index}} }
	if c.mayResolve(at(10)) || c.mayResolve(&store.Record{}) || !c.mayResolve(at(11)) {
		t.Error("a paused view must resolve exactly the rollbacks that began under its owner")
	}
	if !c.mayWrite(store.Op{Key: routeKey.Earlier("hash"), Content: &store.Content{}}) {
		t.Error("a resolved rollback is not written")
	}
}

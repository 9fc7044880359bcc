// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// takeover is a session with an old view, which gets the shards of one that has written newer records: the old view
// lacks the route, and has another endpoint.
type takeover struct {
	*single
	manager *Manager
	answers chan error                              // to the calls of CatchUp and Relist
	standIn chan func(context.Context, compileFunc) // takes what Config.StandIn does
	calls   atomic.Int64
	paused  atomic.Bool
	ahead   atomic.Int64                   // endpoints that were sent ahead of the log
	sent    atomic.Pointer[EndpointUpdate] // by the former owner, and still served
}

// marksAt returns the marks of a view in which routes and slices have come so far. The sum depends on the last change.
func marksAt(routes, slices uint64) record.Marks {
	return record.Marks{"HTTPRoute": {Revision: routes, Sum: routes}, "EndpointSlice": {Revision: slices, Sum: slices},
		"Service": {Revision: 1, Sum: 1}, "TLSRoute": {Revision: 1, Sum: 1}}
}

var (
	routeKey     = store.Key{Cluster: "c", Namespace: "n", Kind: record.KindRoute, Name: "HTTPRoute/s"}
	endpointsKey = store.Key{Cluster: "c", Namespace: "n", Kind: record.KindEndpoints, Name: "s/80/auto"}
)

// newTakeover takes the marks of the former owner and of the new one, nil = their sources have none.
func newTakeover(t *testing.T, written, seen record.Marks) *takeover {
	o := newSuccessor(t, written, seen)
	o.assign("b@1", 3)
	return o
}

// newSuccessor is like newTakeover, but returns before the shards move.
func newSuccessor(t *testing.T, written, seen record.Marks) *takeover {
	o := &takeover{single: newSingle(t), answers: make(chan error), standIn: make(chan func(context.Context, compileFunc))}
	if _, err := o.Propose(t.Context(), store.Command{Level: &store.LevelCommand{Level: format.Newest}}); err != nil {
		t.Fatal(err)
	}
	config := Config{Session: "a@1", Store: o.db, Proposer: o, Logger: slog.New(slog.DiscardHandler),
		Translate: testCompiler}
	config.Translate.Committed = func(k record.Key) []byte {
		if r, _ := o.db.Get(k); r != nil {
			return r.Cur.Payload
		}
		return nil
	}
	former := NewManager(config)
	former.ObserveMarked("c", backend("10.0.0.2"), true, written)
	o.assign("a@1", 1)
	end := start(t.Context(), former.Run)
	synctest.Wait()
	end()

	config.Session, config.Paused = "b@1", func(string) bool { return o.paused.Load() }
	config.SendEndpoints = func(all []EndpointUpdate) { o.ahead.Add(int64(len(all))) }
	config.SentAhead = func(store.Shard) []EndpointUpdate {
		if u := o.sent.Load(); u != nil {
			return []EndpointUpdate{*u}
		}
		return nil
	}
	config.Relist = func(ctx context.Context, _ string, _ record.Place) error {
		o.calls.Add(1)
		select {
		case err := <-o.answers:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	config.CatchUp = func(ctx context.Context, _ string, _ <-chan struct{}) error {
		return config.Relist(ctx, "", allObjectsOfSource)
	}
	config.Request = func(string) func(added, dropped []event.Ref) { return func(_, _ []event.Ref) {} }
	config.StandIn = func(ctx context.Context, compile compileFunc) {
		select {
		case f := <-o.standIn:
			f(ctx, compile)
		case <-ctx.Done():
		}
	}
	o.manager = NewManager(config)
	old := backend("10.0.0.1")
	o.manager.ObserveMarked("c", []event.Event{old[0], old[2]}, true, seen)
	t.Cleanup(start(t.Context(), o.manager.Run))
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
	time.Sleep(2 * time.Second)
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
		o := newTakeover(t, nil, nil)
		index := o.db.Applied()
		o.expect("before the proof", true, "10.0.0.2")
		if shards, _ := o.manager.Current(); len(shards) > 0 || o.ahead.Load() > 0 {
			t.Errorf("without a proof, it has confirmed %v and sent %d endpoints", shards, o.ahead.Load())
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

func TestCatchUpBeginsAfterTheEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t, nil, nil)
		o.assign("b@1", 5) // another session may have written in between
		o.answers <- nil
		o.expect("after a proof from the earlier epoch", true, "10.0.0.2")
		o.answers <- nil
		o.expect("after a proof that the route is gone", false, "")
	})
}

func TestOwnerThatCannotCatchUpReportsThatItHasLostTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t, nil, nil)
		o.answers <- errors.New("no answer")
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
		o := newTakeover(t, nil, nil)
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

// TestAnUnansweredSecretHoldsNoEndpoints: a new owner confirms its endpoints while the read of a Secret hangs.
func TestAnUnansweredSecretHoldsNoEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t, marksAt(20, 20), marksAt(20, 20))
		o.manager.ObserveMarked("c", append(backend("10.0.0.3"), https()...), true, marksAt(20, 30))
		o.assign("b@1", 5)
		o.expect("while the Secret is unanswered", true, "10.0.0.3")
		current, _ := o.manager.Current()
		if following, _ := o.manager.Following(); len(current) != 1 || len(following) != 1 {
			t.Errorf("current: %v, following: %v; want one shard each", current, following)
		}
		o.manager.Observe("c", []event.Event{{Kind: "Secret", Namespace: "n", Name: "cert"}}, true)
		synctest.Wait()
		current, _ = o.manager.Current()
		if following, _ := o.manager.Following(); len(current) != 2 || len(following) != 0 {
			t.Errorf("after the answer, current: %v, following: %v", current, following)
		}
	})
}

func TestAKindThatIsBehindHoldsOnlyWhatDependsOnIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t, marksAt(20, 20), marksAt(10, 10))
		o.expect("with an old view", true, "10.0.0.2")
		if shards, _ := o.manager.Current(); len(shards) > 0 || o.ahead.Load() > 0 {
			t.Errorf("with an old view, it has confirmed %v and sent %d endpoints", shards, o.ahead.Load())
		}
		o.manager.ObserveMarked("c", backend("10.0.0.3")[2:], true, marksAt(10, 30))
		o.expect("with old routes and new slices", true, "10.0.0.3")
		if shards, _ := o.manager.Current(); len(shards) != 2 {
			t.Errorf("while only routes are behind, it confirms the endpoints of %v", shards)
		}
		if o.calls.Load() > 0 {
			t.Error("it has listed without waiting for its watches")
		}
		time.Sleep(worseFor)
		if problems := o.manager.Problems(); o.calls.Load() != 1 || len(problems) != 1 ||
			!strings.Contains(problems[0].Message, "HTTPRoute") {
			t.Errorf("after %d lists, it reports %v", o.calls.Load(), problems)
		}
		o.answers <- nil // The cluster was restored from a backup.
		o.expect("after a list without the route", false, "")
		_, table := o.db.Table()
		r, _ := shardOf(table, "c", "n")
		if got := o.db.Watermarks(r.ID); !maps.Equal(got, marksAt(10, 30)) || len(o.manager.Problems()) > 0 {
			t.Errorf("the watermarks are %v, and the problems %v", got, o.manager.Problems())
		}
	})
}

func TestAnEqualCopyNeedsNoListAndMayNotStray(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t, marksAt(20, 20), marksAt(10, 10))
		equal := marksAt(15, 15)
		equal["HTTPRoute"] = record.Mark{Revision: 15, Sum: 20}
		equal["EndpointSlice"] = equal["HTTPRoute"]
		o.manager.ObserveMarked("c", backend("10.0.0.2"), true, equal)
		time.Sleep(2 * worseFor)
		if shards, _ := o.manager.Current(); len(shards) != 2 || o.calls.Load() > 0 {
			t.Errorf("%d shards are current, after %d lists", len(shards), o.calls.Load())
		}
		o.manager.ObserveMarked("c", backend("10.0.0.9")[2:], true, marksAt(20, 17))
		o.expect("after a change from before the watermark", true, "10.0.0.2")
		o.manager.ObserveMarked("c", backend("10.0.0.3")[2:], true, marksAt(20, 21))
		o.expect("after a later one", true, "10.0.0.3")
	})
}

func TestEndpointsThatWereSentAheadAreAWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t, marksAt(20, 20), marksAt(10, 10))
		o.sent.Store(&EndpointUpdate{Marks: marksOf(endpointsKey, marksAt(20, 40))})
		o.assign("b@1", 5)
		o.manager.ObserveMarked("c", backend("10.0.0.3"), true, marksAt(20, 30))
		o.expect("with older endpoints than proxies have", true, "10.0.0.2")
		o.manager.ObserveMarked("c", backend("10.0.0.4"), true, marksAt(20, 40))
		o.expect("with the same", true, "10.0.0.4")
	})
}

func TestWithoutWatermarksAnOwnerListsEachKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t, nil, marksAt(10, 10))
		o.expect("before the lists", true, "10.0.0.2")
		for range marksAt(0, 0) {
			o.answers <- nil
		}
		o.expect("after them", false, "")
	})
}

func TestPausedEndpointsFollowThePodsOfTheStoredBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t, marksAt(1, 1), marksAt(0, 0))
		o.paused.Store(true)
		changed := backend("10.0.0.3")
		changed[0].Object.(*corev1.Service).Spec.Ports[0].Port++
		o.manager.ObserveMarked("c", changed, true, marksAt(2, 2))
		o.expect("after the Service has got another port", true, "10.0.0.3")
		o.manager.ObserveMarked("c", []event.Event{{Kind: "Service", Namespace: "n", Name: "s"},
			{Kind: "EndpointSlice", Namespace: "n", Name: changed[2].Name}}, true, marksAt(2, 3))
		o.expect("after its deletion", true, "10.0.0.3")
	})
}

func TestAPlaceThatIsBehindHoldsNoOtherNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newTakeover(t, record.Marks{"Service/other": {Revision: 9}}, record.Marks{"Service/other": {Revision: 1}})
		o.manager.ObserveMarked("c", backend("10.0.0.3"), true, record.Marks{"Service/other": {Revision: 1}})
		o.expect("while the Services of another namespace are behind", true, "10.0.0.3")
	})
}

func TestAPolicyLeavesARecordOnlyWithTheOneThatItMovesTo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		guarding := func(kind, name string) event.Event {
			p := &policyv1.AccessPolicy{}
			if err := event.Decode(fmt.Appendf(nil, `{"metadata": {"namespace": "n", "name": "p"}, "spec": {
				"targetRefs": [{"group": "gateway.networking.k8s.io", "kind": %q, "name": %q}],
				"addresses": {"allow": ["192.0.2.0/24"]}}}`, kind, name), p); err != nil {
				t.Fatal(err)
			}
			return event.Event{Kind: kindAccess, Namespace: "n", Name: "p", Object: p}
		}
		gateway := store.Key{Cluster: "c", Namespace: "n", Kind: record.KindGateway, Name: "g"}
		o := newTakeover(t, marksAt(1, 1), marksAt(0, 0))
		guarded := func() (out []bool) {
			time.Sleep(time.Second)
			for _, k := range []store.Key{gateway, routeKey} {
				r, _ := o.db.Get(k)
				out = append(out, r != nil && record.AccessIn(r.Cur.Payload) != "")
			}
			return out
		}
		o.manager.ObserveMarked("c", append(slices.Concat(https(), backend("10.0.0.2")), guarding("Gateway", "g")),
			true, marksAt(20, 20))
		if got := guarded(); !slices.Equal(got, []bool{true, false}) {
			t.Fatalf("at first, the Gateway and the route are guarded: %v", got)
		}
		o.manager.ObserveMarked("c", nil, true, marksAt(10, 20))
		o.assign("b@1", 5)
		for _, route := range []string{"unlisted", "s"} {
			o.manager.ObserveMarked("c", []event.Event{guarding("HTTPRoute", route)}, true, marksAt(10, 20))
			if got := guarded(); !slices.Equal(got, []bool{true, false}) {
				t.Errorf("while the route %s is behind, the Gateway and the route are guarded: %v", route, got)
			}
		}
		o.manager.ObserveMarked("c", nil, true, marksAt(20, 20))
		if got := guarded(); !slices.Equal(got, []bool{false, true}) {
			t.Errorf("in the end, the Gateway and the route are guarded: %v", got)
		}
	})
}

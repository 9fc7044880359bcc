package shard

import (
	"encoding/json"
	"log/slog"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestRollbackLosesItsGrantAtEveryLevel: at level 1 the rollback ends. Raising the level adds specs without a trace in
// the history. From then on, a rollback to a version without its spec goes on without the backend, also if the grant
// was withdrawn while the shard had no owner.
func TestRollbackLosesItsGrantAtEveryLevel(t *testing.T) {
	s := newSingle(t)
	changes, cancel := s.db.Subscribe()
	defer cancel()
	propose := func(cmd store.Command) {
		t.Helper()
		cmd.Version = 1
		if res, err := s.Propose(t.Context(), cmd); err != nil || res.Code != "" {
			t.Fatalf("%v: %+v", err, res)
		}
	}
	key := store.Key{Cluster: "c", Namespace: "shop", Kind: record.KindRoute, Name: "HTTPRoute/s"}
	await := func(ok func(*store.Record) bool) *store.Record {
		for ; ; <-changes {
			if r, _ := s.db.Get(key); r != nil && ok(r) {
				return r
			}
		}
	}
	objects := backend("10.0.0.1")
	route := objects[1].Object.(*gatewayv1.HTTPRoute)
	route.Namespace, route.Spec.Rules[0].BackendRefs[0].Namespace = "shop", new(gatewayv1.Namespace("n"))
	objects[1].Namespace = "shop"
	withdrawn := event.Event{Kind: "ReferenceGrant", Namespace: "n", Name: "g"}
	granted := withdrawn
	granted.Object = &gatewayv1.ReferenceGrant{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: "g"},
		Spec: gatewayv1.ReferenceGrantSpec{To: []gatewayv1.ReferenceGrantTo{{Kind: "Service"}},
			From: []gatewayv1.ReferenceGrantFrom{{Group: gatewayv1.GroupName, Kind: "HTTPRoute", Namespace: "shop"}}}}
	config := testCompiler
	config.KeepSpecs = true
	own := func(epoch uint64, events []event.Event) (m *Manager, end func()) {
		version, _ := s.db.Table()
		propose(store.Command{Table: &store.TableCommand{Expect: version,
			Shards: []store.Shard{{ID: 1, Cluster: "c", Owner: "a@1", Epoch: epoch}}}})
		m = NewManager(Config{Session: "a@1", Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler),
			Translate: config, Revision: 2})
		m.Observe("c", events, true)
		return m, start(t.Context(), m.Run)
	}
	refers := func(r *store.Record) bool { return len(r.Cur.Refs) > 0 }
	entries := func() (n int) {
		_ = s.db.History(func(store.Past, *store.Content) bool { n++; return true })
		return n
	}

	m, end := own(1, append(slices.Clip(objects), granted))
	rollBack := store.Command{Rollback: &store.RollbackCommand{Key: key, Why: "rolled back",
		Rollback: &store.Rollback{Content: await(refers).Cur}}}
	propose(rollBack)
	m.Observe("c", []event.Event{withdrawn}, true)
	await(func(r *store.Record) bool { return r.Rollback == nil && !refers(r) })
	m.Observe("c", []event.Event{granted}, true)
	await(refers)

	before := entries()
	propose(store.Command{Level: &store.LevelCommand{Level: format.Resolving}})
	await(func(r *store.Record) bool { return r.Needs() == format.Resolving })
	if more := entries() - before; more != 0 {
		t.Errorf("raising the level adds %d entries to the history", more)
	}
	end()
	raised := slices.IndexFunc(s.said, func(c store.Command) bool { return c.Level != nil })
	for _, c := range s.said[:raised] {
		if err := c.CheckLevel(format.Oldest); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}

	propose(rollBack)
	_, end = own(2, objects)
	defer end()
	await(func(r *store.Record) bool { return r.Rollback != nil && len(r.Rollback.Content.Refs) == 0 })
}

// TestAnUnreadSecretIsNotAbsent: a replica that does not own a route's shard has not read the Secrets of its policy.
func TestAnUnreadSecretIsNotAbsent(t *testing.T) {
	var policy v1alpha1.AccessPolicy
	if err := json.Unmarshal([]byte(`{"metadata": {"namespace": "n", "name": "p"}, "spec": {
		"targetRefs": [{"group": "gateway.networking.k8s.io", "kind": "HTTPRoute", "name": "s"}],
		"authentication": {"apiKey": {"secretRef": {"name": "keys"}}}}}`), &policy); err != nil {
		t.Fatal(err)
	}
	events := append(backend("10.0.0.1"), event.Event{Kind: "AccessPolicy", Namespace: "n", Name: "p", Object: &policy})
	config := testCompiler
	config.KeepSpecs, config.Cluster, config.Owns = true, "c", func(string) bool { return true }
	puts := translate.New(config).Apply(events).Puts
	route := puts[slices.IndexFunc(puts, func(p translate.Put) bool { return p.Key.Kind == record.KindRoute })]
	for _, onDemand := range []bool{false, true} {
		s := newSingle(t)
		if _, err := s.Propose(t.Context(), store.Command{Version: 1,
			Level: &store.LevelCommand{Level: format.Newest}}); err != nil {
			t.Fatal(err)
		}
		c := Config{Session: "a@1", Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler), Translate: config}
		if onDemand {
			c.Request = func(string) func(_, _ []event.Ref) { return func(_, _ []event.Ref) {} }
		}
		m := NewManager(c)
		m.Observe("c", events, true)
		if _, known := m.Resolve(route.Key, route.Content()); known == onDemand {
			t.Errorf("Secrets are read on demand: %t, and the result is known: %t", onDemand, known)
		}
	}
}

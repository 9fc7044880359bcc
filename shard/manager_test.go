package shard

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// testCompiler configures compilers that leave secrets as they are.
var testCompiler = translate.Config{ControllerNames: []string{"ours"},
	Seal: func(plain, _ []byte) ([]byte, error) { return plain, nil }, Version: func([]byte) string { return "v" }}

// start runs f in another goroutine. The function that it returns ends f, and waits for it.
func start(ctx context.Context, f func(context.Context)) (end func()) {
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() { defer close(ended); f(ctx) }()
	return func() { stop(); <-ended }
}

// backend returns a route to a Service with one endpoint at an address.
func backend(address string) []event.Event {
	port := gatewayv1.PortNumber(80)
	number, protocol := int32(8080), corev1.ProtocolTCP
	ref := gatewayv1.HTTPBackendRef{BackendRef: gatewayv1.BackendRef{
		BackendObjectReference: gatewayv1.BackendObjectReference{Name: "s", Port: &port}}}
	in := metav1.ObjectMeta{Namespace: "n", Name: "s"}
	slice := in
	slice.Labels = map[string]string{discoveryv1.LabelServiceName: "s"}
	return []event.Event{
		{Kind: "Service", Namespace: "n", Name: "s", Object: &corev1.Service{ObjectMeta: in,
			Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80, Protocol: protocol}}}}},
		{Kind: "HTTPRoute", Namespace: "n", Name: "s", Object: &gatewayv1.HTTPRoute{ObjectMeta: in,
			Spec: gatewayv1.HTTPRouteSpec{
				CommonRouteSpec: gatewayv1.CommonRouteSpec{ParentRefs: []gatewayv1.ParentReference{{Name: "g"}}},
				Rules:           []gatewayv1.HTTPRouteRule{{BackendRefs: []gatewayv1.HTTPBackendRef{ref}}}}}},
		{Kind: "EndpointSlice", Namespace: "n", Name: "s", Object: &discoveryv1.EndpointSlice{ObjectMeta: slice,
			AddressType: discoveryv1.AddressTypeIPv4,
			Ports:       []discoveryv1.EndpointPort{{Port: &number, Protocol: &protocol}},
			Endpoints:   []discoveryv1.Endpoint{{Addresses: []string{address}}}}},
	}
}

// TestDrainedShardSendsEndpointsAhead: the owner of a drained shard proposes nothing more for it. But if the group
// loses its quorum before the shard gets its next owner, no other session can tell proxies about dead pods.
func TestDrainedShardSendsEndpointsAhead(t *testing.T) {
	s := newSingle(t)
	events, cancel := s.db.Subscribe()
	defer cancel()
	updates := make(chan EndpointUpdate, 100)
	m := NewManager(Config{Session: "a@1", Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler),
		Translate: testCompiler,
		SendEndpoints: func(all []EndpointUpdate) {
			for _, a := range all {
				updates <- a
			}
		}})
	table := func(next string, epoch uint64) {
		t.Helper()
		version, _ := s.db.Table()
		cmd := store.Command{Version: 1, Table: &store.TableCommand{Expect: version,
			Shards: []store.Shard{{ID: 1, Cluster: "c", Owner: "a@1", Epoch: epoch, Next: next}}}}
		if res, err := s.Propose(t.Context(), cmd); err != nil || res.Code != "" {
			t.Fatalf("%v: %+v", err, res)
		}
	}
	table("", 1)
	defer start(t.Context(), m.Run)()
	m.Observe("c", backend("10.0.0.1"), true)
	key := store.Key{Cluster: "c", Namespace: "n", Kind: record.KindEndpoints, Name: "s/80/auto"}
	for there := false; !there; {
		e := <-events
		for _, c := range e.Changes {
			there = there || c.Key == key
		}
	}
	table("b@1", 1)
	for len(m.Drained()) == 0 {
		m.Observe("c", nil, true) // wakes the controller, whose last proposal may have been in flight
	}
	before := s.db.Applied()
	m.Observe("c", backend("10.0.0.2"), true)
	for a := range updates { // the first content is sent too if its proposal has not returned yet
		if a.Key != key || a.Epoch != 1 {
			t.Errorf("sent %+v", a)
		}
		if strings.Contains(string(a.Payload), "10.0.0.2") {
			if a.After == 0 {
				t.Errorf("%+v is sent as if it were older than the first proposal, which then replaces it", a)
			}
			break
		}
	}
	if now := s.db.Applied(); now != before {
		t.Errorf("the owner of a drained shard still proposes: the log is at %d, was at %d", now, before)
	}
	if got := m.Drained(); got[1] != 1 {
		t.Errorf("drained: %v", got)
	}
}

// TestReferenceThatIsOlderThanTheSessionIsMissed: a new session finds routes in the store. When one of them is deleted,
// records to which only this route referred are deleted too.
func TestReferenceThatIsOlderThanTheSessionIsMissed(t *testing.T) {
	s := newSingle(t)
	events, cancel := s.db.Subscribe()
	defer cancel()
	await := func(what string, over func(store.Change) bool) {
		t.Helper()
		for {
			select {
			case e := <-events:
				if slices.ContainsFunc(e.Changes, over) {
					return
				}
			case <-time.After(10 * time.Second):
				t.Fatalf("%s", what)
			}
		}
	}
	key := store.Key{Cluster: "c", Namespace: "n", Kind: record.KindBackend, Name: "s/80/auto"}
	run := func(session string, epoch uint64, use func(m *Manager)) {
		t.Helper()
		version, _ := s.db.Table()
		cmd := store.Command{Version: 1, Table: &store.TableCommand{Expect: version,
			Shards: []store.Shard{{ID: 1, Cluster: "c", Owner: session, Epoch: epoch}}}}
		if res, err := s.Propose(t.Context(), cmd); err != nil || res.Code != "" {
			t.Fatalf("%v: %+v", err, res)
		}
		m := NewManager(Config{Session: session, Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler),
			Translate: testCompiler})
		defer start(t.Context(), m.Run)()
		m.Observe("c", backend("10.0.0.1"), true)
		use(m)
	}
	run("a@1", 1, func(*Manager) {
		await("the route was never compiled",
			func(c store.Change) bool { return c.Key.Kind == record.KindRoute && c.Record != nil })
	})
	run("a@2", 2, func(m *Manager) {
		m.Observe("c", []event.Event{{Kind: "HTTPRoute", Namespace: "n", Name: "s"}}, true)
		await("the backend stays although nothing names it any more", func(c store.Change) bool {
			return c.Key == key &&
				c.Record == nil
		})
	})
}

// hookedProposer runs a function while the result of a proposal is on its way.
type hookedProposer struct {
	*single
	before, after func(store.Command)
}

func (m hookedProposer) Propose(ctx context.Context, cmd store.Command) (store.Result, error) {
	m.before(cmd)
	defer m.after(cmd)
	return m.single.Propose(ctx, cmd)
}

// TestRefusedDeletionIsRepeated: the log refuses to delete a record to which another one refers. If that reference was
// gone before the controller received the refusal, the record stayed forever.
func TestRefusedDeletionIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSingle(t)
		key := store.Key{Cluster: "c", Namespace: "n", Kind: record.KindBackend, Name: "s/80/auto"}
		referrer := store.Key{Cluster: "d", Namespace: "n", Kind: record.KindRoute, Name: "HTTPRoute/r"}
		seq := uint64(0)
		other := func(content *record.Content) {
			seq++
			if res, err := s.Propose(t.Context(), store.Command{Put: &store.PutCommand{Proposer: "b@1", Shard: 2, Epoch: 2,
				Seq: seq, Ops: []store.Op{{Key: referrer, Content: content}}}}); err != nil || res.Code != "" {
				t.Errorf("%v: %+v", err, res)
			}
		}
		deletes := func(cmd store.Command) bool {
			return seq < 2 && cmd.Put != nil && slices.ContainsFunc(cmd.Put.Ops,
				func(op store.Op) bool { return op.Key == key && op.Content == nil })
		}
		m := NewManager(Config{Session: "a@1", Store: s.db, Logger: slog.New(slog.DiscardHandler),
			Proposer: hookedProposer{s, func(cmd store.Command) {
				if deletes(cmd) {
					other(&record.Content{Payload: []byte("{}"), Refs: []store.Key{key}})
				}
			}, func(cmd store.Command) {
				if deletes(cmd) {
					other(nil)
					time.Sleep(time.Second) // the controller receives what has changed, and then the result
				}
			}},
			Translate: testCompiler})
		if _, err := s.Propose(t.Context(), store.Command{Table: &store.TableCommand{Shards: []store.Shard{
			{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1}, {ID: 2, Cluster: "d", Owner: "b@1", Epoch: 2}}}}); err != nil {
			t.Fatal(err)
		}
		defer start(t.Context(), m.Run)()
		m.Observe("c", backend("10.0.0.1"), true)
		synctest.Wait()
		if r, err := s.db.Get(key); err != nil || r == nil {
			t.Fatalf("there is no backend to delete: %v", err)
		}
		m.Observe("c", []event.Event{{Kind: "HTTPRoute", Namespace: "n", Name: "s"}}, true)
		time.Sleep(time.Minute)
		if r, err := s.db.Get(key); err != nil || r != nil || seq != 2 {
			t.Errorf("the backend is still there, though nothing refers to it: %v, %v", r, err)
		}
	})
}

// TestProposalThatTheLogRefuses: a batch that is too large for the log would be retried forever, and would block its
// shard. The group accepts a record of the largest size and 64 KiB around it.
func TestProposalThatTheLogRefuses(t *testing.T) {
	const limit = store.MaxRecord + 64<<10
	long := func(s string, n int) string { return s + strings.Repeat("x", n-len(s)) }
	port := gatewayv1.PortNumber(80)
	var events []event.Event
	var rules []gatewayv1.HTTPRouteRule
	for i := range 16 { // as many rules and backends as a route may have
		var rule gatewayv1.HTTPRouteRule
		for j := range 16 {
			in := metav1.ObjectMeta{Namespace: long("n", 63), Name: long(fmt.Sprintf("s%d-%d-", i, j), 63)}
			events = append(events, event.Event{Kind: "Service", Namespace: in.Namespace, Name: in.Name,
				Object: &corev1.Service{ObjectMeta: in,
					Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80, Protocol: corev1.ProtocolTCP}}}}})
			ref := gatewayv1.BackendObjectReference{Name: gatewayv1.ObjectName(in.Name), Port: &port}
			rule.BackendRefs = append(rule.BackendRefs,
				gatewayv1.HTTPBackendRef{BackendRef: gatewayv1.BackendRef{BackendObjectReference: ref}})
		}
		for j := range 5 {
			path := long(fmt.Sprintf("/%d/%d/", i, j), 400)
			rule.Matches = append(rule.Matches, gatewayv1.HTTPRouteMatch{Path: &gatewayv1.HTTPPathMatch{Value: &path}})
		}
		rules = append(rules, rule)
	}
	events = append(events, event.Event{Kind: "HTTPRoute", Namespace: long("n", 63), Name: "r",
		Object: &gatewayv1.HTTPRoute{ObjectMeta: metav1.ObjectMeta{Namespace: long("n", 63), Name: "r"},
			Spec: gatewayv1.HTTPRouteSpec{CommonRouteSpec: gatewayv1.CommonRouteSpec{
				ParentRefs: []gatewayv1.ParentReference{{Name: "g"}}}, Rules: rules}}})
	pending := map[string]*pending{"the largest route": newPending(), "deletions of long names": newPending(),
		"references of long names": newPending()}
	compiler := translate.New(translate.Config{Cluster: "c", ControllerNames: []string{"ours"},
		Owns: func(string) bool { return true }})
	for _, p := range compiler.Apply(events).Puts {
		pending["the largest route"].set(putOp(p))
	}
	for i := range 3000 {
		k := store.Key{Cluster: "c", Namespace: long("n", 63), Kind: record.KindRoute,
			Name: long(fmt.Sprintf("HTTPRoute/r%d-", i), 253)}
		pending["deletions of long names"].set(store.Op{Key: k})
		pending["references of long names"].set(store.Op{Key: k, Content: &store.Content{Payload: []byte("short"),
			Refs: []store.Key{k, k}}})
	}
	for name, all := range pending {
		c := &Controller{pending: all}
		for len(all.ops) > 0 {
			ops := c.batch(time.Now()).ops
			raw, err := store.EncodeCommand(store.Command{Put: &store.PutCommand{Proposer: "a@1", Ops: ops}})
			if err != nil || len(raw) > limit {
				t.Errorf("%s: %d operations have %d bytes, the limit is %d (%v)", name, len(ops), len(raw), limit, err)
			}
			for _, op := range ops {
				all.remove(op.Key)
			}
		}
	}
}

// TestShardIsSweptOnceEverythingThatItFoundIsCommitted: the results of a shard's first sweep are in the store before
// the group learns that the shard was swept, because proxies are served from then on.
func TestShardIsSweptOnceEverythingThatItFoundIsCommitted(t *testing.T) {
	s := newSingle(t)
	events, cancel := s.db.Subscribe()
	defer cancel()
	m := NewManager(Config{Session: "a@1", Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler),
		Translate: testCompiler})
	if _, err := s.Propose(t.Context(),
		store.Command{Table: &store.TableCommand{Shards: []store.Shard{{ID: 1, Cluster: "c", Owner: "a@1",
			Epoch: 1}}}}); err != nil {
		t.Fatal(err)
	}
	defer start(t.Context(), m.Run)()
	m.Observe("c", backend("10.0.0.1"), false)
	m.Observe("c", nil, true)
	committed := map[record.Kind]bool{}
	for e := range events {
		for _, c := range e.Changes {
			committed[c.Key.Kind] = true
		}
		if e.Completed == "c" {
			break
		}
	}
	for _, kind := range []record.Kind{record.KindRoute, record.KindBackend, record.KindEndpoints} {
		if !committed[kind] {
			t.Errorf("the shard counts as swept, but its %s is not committed", kind)
		}
	}
}

// TestObjectsLostWithTheirCRDAreReleased: a session that starts while a CRD is missing cannot list its objects. Their
// records in the store are served until an operator confirms the deletion.
func TestObjectsLostWithTheirCRDAreReleased(t *testing.T) {
	s := newSingle(t)
	events, cancel := s.db.Subscribe()
	defer cancel()
	key := store.Key{Cluster: "c", Namespace: "n", Kind: record.KindRoute, Name: "HTTPRoute/r"}
	payload, err := record.Marshal(record.Route{Object: record.Object{Kind: "HTTPRoute", Namespace: "n", Name: "r"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, cmd := range []store.Command{
		{Table: &store.TableCommand{Shards: []store.Shard{{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1}}}},
		{Put: &store.PutCommand{Proposer: "a@1", Shard: 1, Epoch: 1, Seq: 1,
			Ops: []store.Op{{Key: key, Content: &store.Content{Payload: payload}}}}},
		{Table: &store.TableCommand{Expect: 1, Shards: []store.Shard{{ID: 1, Cluster: "c", Owner: "a@2", Epoch: 2}}}},
	} {
		if res, err := s.Propose(t.Context(), cmd); err != nil || res.Code != "" {
			t.Fatalf("%v: %+v", err, res)
		}
	}
	m := NewManager(Config{Session: "a@2", Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler),
		Translate: translate.Config{ControllerNames: []string{"ours"}}})
	defer start(t.Context(), m.Run)()
	m.Observe("c", []event.Event{{Kind: "HTTPRoute", Unknown: true}}, true)
	for len(m.Held()) == 0 {
		m.Observe("c", nil, true) // wakes the controller
	}
	held := m.Held()[0]
	if r, err := s.db.Get(key); r == nil || held.Count != 1 || !strings.Contains(held.Reason, "CRD") {
		t.Fatalf("held are %+v; the record is %v, %v", held, r, err)
	}
	if n := m.Release("c", []string{held.ID}); n != 1 {
		t.Errorf("%d objects were released", n)
	}
	for e := range events {
		if slices.ContainsFunc(e.Changes, func(c store.Change) bool { return c.Key == key && c.Record == nil }) {
			break
		}
	}
	for len(m.Held()) > 0 {
		m.Observe("c", nil, true)
	}
}

func TestAQuestionAboutAClusterLeavesNoTrace(t *testing.T) {
	m := NewManager(Config{Store: newSingle(t).db, Hears: func(string) bool { return false }})
	_, listed := m.Objects("a")
	_, _, live := m.Live("b")
	if listed || live || m.Synced("c") || m.IsUnproven("d") || m.Object("e", "Service", "n", "s") != nil {
		t.Error("it knows something of a cluster that it has never read")
	}
	if lost := m.Heartbeat().Lost; len(lost) > 0 {
		t.Errorf("heartbeats list %v", lost)
	}
}

package shard

import (
	"log/slog"
	"slices"
	"testing"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestRecompilingStaysOutOfTheHistory: a route whose record differs only by the compiler is rewritten without an entry
// in the history. A route that was edited during the upgrade gets one, as does every change after the recompilation.
func TestRecompilingStaysOutOfTheHistory(t *testing.T) {
	s := newSingle(t)
	propose := func(c store.Command) {
		t.Helper()
		if res, err := s.Propose(t.Context(), c); err != nil || res.Code != "" {
			t.Fatalf("%v: %+v", err, res)
		}
	}
	// compile lets a new session take the shard, and returns the routes that it adds to the history. The hostname stands
	// for what another compiler does differently.
	compile := func(revision int, host gatewayv1.Hostname, editedGeneration int64) (names []string) {
		version, _ := s.db.Table()
		propose(store.Command{Table: &store.TableCommand{Expect: version,
			Shards: []store.Shard{{ID: 1, Cluster: "c", Owner: "a@1", Epoch: version + 1}}}})
		from := s.db.Applied()
		events, cancel := s.db.Subscribe()
		defer cancel()
		m := NewManager(Config{Session: "a@1", Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler),
			Translate: testCompiler, Revision: revision})
		end := start(t.Context(), m.Run)
		var routes []event.Event
		for name, generation := range map[string]int64{"same": 1, "edited": editedGeneration} {
			r := &gatewayv1.HTTPRoute{}
			r.Namespace, r.Name, r.Generation = "n", name, generation
			r.Spec.ParentRefs, r.Spec.Hostnames = []gatewayv1.ParentReference{{Name: "g"}}, []gatewayv1.Hostname{host}
			routes = append(routes, event.Event{Kind: "HTTPRoute", Namespace: "n", Name: name, Object: r})
		}
		m.Observe("c", routes, true)
		for written := 0; written < len(routes); {
			written += len((<-events).Changes)
		}
		end()
		err := s.db.History(func(p store.Past, _ *store.Content) bool {
			if p.Index > from && p.Key.Kind == record.KindRoute {
				names = append(names, p.Key.Name)
			}
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
		slices.Sort(names)
		return names
	}
	both, edited := []string{"HTTPRoute/edited", "HTTPRoute/same"}, []string{"HTTPRoute/edited"}
	check := func(what string, got, want []string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: the history gets %q, want %q", what, got, want)
		}
	}
	check("new routes", compile(1, "a.org", 1), both)
	check("at level 1, whose log cannot tell", compile(2, "b.org", 1), both)
	for _, c := range s.said {
		if err := c.CheckLevel(1); err != nil {
			t.Errorf("%+v: %v", c.Put, err)
		}
	}
	propose(store.Command{Level: &store.LevelCommand{Level: 2}})
	check("a new compiler", compile(3, "c.org", 2), edited)
	check("the same compiler in another session", compile(3, "d.org", 2), both)
	check("back to the old compiler", compile(2, "b.org", 2), nil)
}

// TestShardsDoNotMoveToAnOlderCompiler, which would undo the newer one's records, unless no other session is left.
func TestShardsDoNotMoveToAnOlderCompiler(t *testing.T) {
	guarded := false
	owners := func(live map[string]Heartbeat, shards []store.Shard) map[string]int {
		v := View{Shards: shards, Weights: map[string]map[string]uint64{"c": {"a": 50, "b": 50, "c": 50, "d": 50}},
			Drained: map[uint64]uint64{}}
		for s := range live {
			v.Sessions = append(v.Sessions, s)
		}
		slices.Sort(v.Sessions)
		avoidOlderCompilers(&v, live)
		(&Leader{Guarded: func() bool { return guarded }}).vacateOutdated(&v, live)
		out := map[string]int{}
		for _, r := range settleTable(t, v).Shards {
			out[r.Owner]++
		}
		return out
	}
	whole := func(owner, next string) []store.Shard {
		return []store.Shard{{ID: 1, Cluster: "c", Owner: owner, Next: next, Epoch: 1}}
	}
	mixed := map[string]Heartbeat{"new@1": {Compiler: 2}, "old@2": {}}
	for name, shards := range map[string][]store.Shard{
		"to balance the load":       whole("new@1", ""),
		"from a session that ended": whole("gone@1", ""),
		"to the same replica":       whole("old@1", ""),
		"as planned before":         whole("gone@1", "old@2"),
	} {
		if got := owners(mixed, shards); got["old@2"] > 0 || got["new@1"] == 0 {
			t.Errorf("%s: the owners are %v", name, got)
		}
	}
	if got := owners(map[string]Heartbeat{"old@2": {}}, whole("new@1", "")); got["old@2"] == 0 {
		t.Errorf("without a newer compiler, the owners are %v", got)
	}
	for _, guarded = range []bool{false, true} { // an older compiler does not know AccessPolicies
		if got := owners(mixed, whole("old@2", "")); (got["old@2"] == 0) != guarded {
			t.Errorf("with AccessPolicies %t, the owners are %v", guarded, got)
		}
	}
	released := map[string]Heartbeat{"new@1": {Compiler: 4, Revision: 5}, "old@2": {Compiler: 4, Level: format.Policies}}
	if got := owners(released, whole("old@2", "")); got["old@2"] == 0 {
		t.Errorf("a compiler that knows AccessPolicies loses its shards: the owners are %v", got)
	}
	elected := map[string]Heartbeat{"new@1": {Compiler: 2}, "unheard@2": {assumed: true}}
	if got := owners(elected, whole("unheard@2", "")); got["unheard@2"] == 0 {
		t.Errorf("a session loses its shards before a new leader has heard it: the owners are %v", got)
	}
}

func TestAnUnchangedSecretIsOnlyRecompiled(t *testing.T) {
	unusable := func(code, message string) record.Secret {
		return record.Secret{Problem: &record.Problem{Reason: "InvalidCertificateRef", Code: code, Message: message}}
	}
	missing := unusable(record.CodeReferentNotFound, "missing")
	for name, c := range map[string]struct {
		before, after record.Secret
		same          bool
	}{
		"it gains a code":   {unusable("", "missing"), missing, true},
		"it gains issuers":  {record.Secret{Version: "1"}, record.Secret{Version: "1", Issuers: []byte("CA")}, true},
		"it is reworded":    {unusable(record.CodeReferentNotFound, "absent"), missing, true},
		"it has been added": {missing, unusable(record.CodeReferentInvalid, "malformed"), false},
		"it is deleted":     {record.Secret{Version: "1"}, missing, false},
		"it is renewed":     {record.Secret{Version: "1"}, record.Secret{Version: "2"}, false},
	} {
		before, _ := record.Marshal(c.before)
		after, _ := record.Marshal(c.after)
		if got := sameObject(record.KindSecret, after, before); got != c.same {
			t.Errorf("%s: got %v, want %v", name, got, c.same)
		}
	}
}

package converge

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestEarlierVersion follows one route through edits, rollbacks and a deletion. Each version has its own hostname.
func TestEarlierVersion(t *testing.T) {
	committed := replicatest.NewCommitted(t)
	db, do := committed.DB, committed.Apply
	do(store.Command{Level: &store.LevelCommand{Level: format.Resolving}})
	key := record.Key{Cluster: replicatest.Cluster, Namespace: "shop", Kind: record.KindRoute, Name: "HTTPRoute/a"}
	version := func(uid string, generation int64, host string, problems ...record.Problem) *store.Content {
		payload, err := record.Marshal(record.Route{Object: record.Object{UID: uid, Generation: generation},
			Hostnames: []string{host}, Problems: problems})
		if err != nil {
			t.Fatal(err)
		}
		return &store.Content{Payload: payload}
	}
	put := func(c *store.Content) uint64 {
		committed.Propose(store.Op{Key: key, Content: c})
		return db.Applied()
	}
	rollBack := func(b *store.Rollback) uint64 {
		do(store.Command{Rollback: &store.RollbackCommand{Key: key, Rollback: b, Why: "note"}})
		return db.Applied()
	}
	expect := func(what string, index uint64, want string) {
		t.Helper()
		rec, err := db.Get(key)
		if err != nil {
			t.Fatal(err)
		}
		var route record.Route
		found, _, err := earlierVersion(db, key, routeVersionsOf(rec), index)
		if err == nil {
			err = record.Unmarshal(found.Payload, &route)
		}
		if got := fmt.Sprint(route.Hostnames, len(route.Problems), err); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	expect("a route that never existed", 0, "there is no such route")
	first := put(version("1", 1, "one"))
	expect("only created", 0, "has not been changed since it was created")
	expect("before it was created", first-1, "there was no such route as of")
	put(version("1", 1, "one", record.Problem{Message: "its Service is missing"}))
	second := put(version("1", 2, "two"))
	expect("the form from before its Service was deleted", 0, "[one] 0")
	back := rollBack(&store.Rollback{Content: *version("1", 1, "one"), Replaces: "1/2"})
	third := put(version("1", 3, "three"))
	rollBack(nil)
	expect("what was served before the newest edit", 0, "[one] 0")
	expect("as of an edit", second, "[two]")
	expect("as of a rollback that has ended", back, "[one]")
	expect("as of the edit that ended it", third, "[three]")
	put(version("1", 4, "three"))
	expect("an edit that changes nothing does not count", 0, "[one]")
	gone := put(nil)
	expect("a deleted route", 0, "[three]")
	expect("as of its deletion", gone, "there was no such route as of")
	put(version("2", 1, "four"))
	expect("deleted, and created with another spec", 0, "[three]")
	withSpec := func(uid string, problems ...record.Problem) *store.Content {
		payload, err := record.Marshal(record.Route{Object: record.Object{UID: uid, Generation: 2},
			Hostnames: []string{"five"}, Problems: problems, Spec: []byte(`{"hostnames":["five"]}`)})
		if err != nil {
			t.Fatal(err)
		}
		return &store.Content{Payload: payload}
	}
	put(withSpec("2"))
	put(nil)
	put(withSpec("3", record.Problem{Message: "its grant was withdrawn in the meantime"}))
	expect("deleted, and created with the same spec", 0, "[four]")
}

// TestRollbackRevivesNoGrant: while a cluster is not being read, an earlier version must not restore access that a
// ReferenceGrant allowed at that time.
func TestRollbackRevivesNoGrant(t *testing.T) {
	own := record.Key{Cluster: "c", Namespace: "shop", Kind: record.KindBackend, Name: "web/80/auto"}
	others := record.Key{Cluster: "c", Namespace: "bank", Kind: record.KindBackend, Name: "vault/80/auto"}
	for _, c := range []struct {
		earlier, newest []record.Key
		ok              bool
	}{
		{[]record.Key{own}, nil, true},
		{[]record.Key{own, others}, []record.Key{others}, true},
		{[]record.Key{own, others}, []record.Key{own}, false},
	} {
		err := checkCrossNamespaceRefs("shop", &store.Content{Refs: c.earlier}, &store.Content{Refs: c.newest})
		if (err == nil) != c.ok {
			t.Errorf("from %v to %v: %v", c.newest, c.earlier, err)
		}
	}
}

// TestAmendingKeepsTheTermsOfReleases has the sentences that v0.4.0 stores, and must be able to read.
func TestAmendingKeepsTheTermsOfReleases(t *testing.T) {
	const served = "rolled back: the version before index 53 is served "
	payload, err := record.Marshal(record.Route{Object: record.Object{UID: "a", Generation: 2}})
	if err != nil {
		t.Fatal(err)
	}
	route := &store.Content{Payload: payload}
	for sentence, c := range map[string]struct {
		newest *store.Content
		until  int64
		note   string
	}{
		served + "until the route changes":                                         {route, 0, ""},
		served + "until 1970-01-01 00:01:00 UTC, or the route changes (INC (311))": {route, 60, "INC (311)"},
		served + "in place of the deleted route until the route changes (INC-311)": {nil, 0, "INC-311"},
	} {
		back := &store.Rollback{Reason: sentence, Until: c.until, Replaces: objectVersion(c.newest)}
		got := requestedRollbackDetails(routeVersions{c.newest, back}, api.RollbackRequest{}, "")
		if got.versionDescription != "the version before index 53" || got.reason != c.note || got.String() != sentence {
			t.Errorf("%q became %#v, which reads %q", sentence, got, got)
		}
	}
}

package admin

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// newStore returns an empty store, and a function that commits a command to it.
func newStore(t *testing.T) (db *store.Store, do func(store.Command)) {
	t.Helper()
	db, err := store.Open(t.TempDir(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db, func(c store.Command) {
		t.Helper()
		b, err := store.EncodeCommand(c)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := db.Apply([]store.Entry{{Index: db.Applied() + 1, Data: b}}); err != nil {
			t.Fatal(err)
		}
	}
}

// began is the time of index 0 in pastStore.
var began = time.Unix(1_800_000_000, 0)

// pastStore returns a store with changes at the indices 2 to 10, an hour apart.
func pastStore(t *testing.T) *store.Store {
	t.Helper()
	db, do := newStore(t)
	do(store.Command{Table: &store.TableCommand{Shards: []store.Shard{{ID: 1, Cluster: "east", Owner: "a", Epoch: 1}}}})
	change := func(kind record.Kind, name string, v any) {
		t.Helper()
		op := store.Op{Key: record.Key{Cluster: "east", Namespace: "shop", Kind: kind, Name: name}}
		if v != nil {
			payload, err := record.Marshal(v)
			if err != nil {
				t.Fatal(err)
			}
			op.Content = &store.Content{Payload: payload}
		}
		do(store.Command{Put: &store.PutCommand{Proposer: "a", Shard: 1, Epoch: 1, Seq: db.Applied(),
			Ops: []store.Op{op}, Time: began.Add(time.Duration(db.Applied()) * time.Hour).Unix(), By: []string{"ann"}}})
	}
	change(record.KindRoute, "HTTPRoute/a", record.Route{Hostnames: []string{"a.example"}})                   // 2
	change(record.KindRoute, "HTTPRoute/b", record.Route{Hostnames: []string{"*.b.example"}})                 // 3
	change(record.KindRoute, "HTTPRoute/a", record.Route{Hostnames: []string{"c.example"}})                   // 4
	change(record.KindSecret, "tls", record.Secret{Version: "1"})                                             // 5
	change(record.KindSecret, "tls", record.Secret{Version: "2"})                                             // 6
	change(record.KindGateway, "gw", record.Gateway{Listeners: []record.Listener{{Hostname: "c.example"}}})   // 7
	change(record.KindRoute, "HTTPRoute/a", nil)                                                              // 8
	change(record.KindRoute, "HTTPRoute/every", record.Route{Object: record.Object{Name: "every"}})           // 9
	change(record.KindRoute, "HTTPRoute/every", record.Route{Object: record.Object{Name: "every", UID: "1"}}) // 10
	return db
}

func TestHistorySelectsChanges(t *testing.T) {
	db := pastStore(t)
	for _, c := range []struct {
		name string
		q    api.HistoryQuery
		want []uint64
	}{
		{"everything", api.HistoryQuery{}, []uint64{10, 9, 8, 7, 6, 5, 4, 3, 2}},
		{"the newest", api.HistoryQuery{Limit: 2}, []uint64{10, 9}},
		{"an object", api.HistoryQuery{Kind: "httproute", Name: "a"}, []uint64{8, 4, 2}},
		{"a period", api.HistoryQuery{Since: began.Add(6*time.Hour + 30*time.Minute)}, []uint64{10, 9, 8}},
		{"another namespace", api.HistoryQuery{Namespace: "other"}, nil},
		{"another cluster", api.HistoryQuery{Cluster: "west"}, nil},
		{"a host that moved away", api.HistoryQuery{Host: "a.example"}, []uint64{10, 9, 4, 2}},
		{"a host that moved there", api.HistoryQuery{Host: "C.example"}, []uint64{10, 9, 8, 7, 4}},
		{"a wildcard", api.HistoryQuery{Host: "x.b.example"}, []uint64{10, 9, 3}},
	} {
		t.Run(c.name, func(t *testing.T) {
			parsed, err := api.ParseHistoryQuery(c.q.Encode())
			if err != nil {
				t.Fatal(err)
			}
			found, _, err := Inspector{Store: db}.History(t.Context(), parsed)
			if err != nil {
				t.Fatal(err)
			}
			var got []uint64
			for _, f := range found {
				got = append(got, f.Index)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %d, want %d", got, c.want)
			}
		})
	}
	found, _, err := Inspector{Store: db}.History(t.Context(), api.HistoryQuery{})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"Changed []", "Created []", "Deleted []", "Created []",
		"Changed [the certificate or its key]", "Created []", "Changed [hostnames: -a.example +c.example]"} {
		if got := fmt.Sprint(found[i].Action, " ", found[i].Differences); got != want || found[i].By != "ann" {
			t.Errorf("entry %d is %s by %q, want %s by ann", found[i].Index, got, found[i].By, want)
		}
	}
}

func TestHistoryOfAHostLeavesOtherTenantsOut(t *testing.T) {
	db, do := newStore(t)
	do(store.Command{Table: &store.TableCommand{Shards: []store.Shard{{ID: 1, Cluster: "east", Owner: "a", Epoch: 1}}}})
	key := func(kind record.Kind, name string) record.Key {
		return record.Key{Cluster: "east", Namespace: "shop", Kind: kind, Name: name}
	}
	put := func(kind record.Kind, name string, v any, refs ...record.Key) {
		do(store.Command{Put: &store.PutCommand{Proposer: "a", Shard: 1, Epoch: 1, Seq: db.Applied(),
			Ops: []store.Op{{Key: key(kind, name), Content: new(record.NewContent(payloadFor(t, v), refs))}}}})
	}
	parent := func(kind, name, section string) record.Parent {
		return record.Parent{Kind: kind, Namespace: "shop", Name: name, SectionName: section}
	}
	listeners, secrets := []record.Listener{{Name: "http"}, {Name: "db", Protocol: "TCP"}}, []record.Key{}
	for _, name := range []string{"a", "b"} {
		put(record.KindSecret, "tls-"+name, record.Secret{})
		secrets = append(secrets, key(record.KindSecret, "tls-"+name))
		listeners = append(listeners, record.Listener{Name: name, Hostname: name + ".example",
			SecretKeys: secrets[len(secrets)-1:]})
	}
	put(record.KindGateway, "public", record.Gateway{Listeners: listeners}, secrets...)
	put(record.KindGateway, "internal", record.Gateway{Listeners: listeners[:1]})
	put(record.KindListenerSet, "tenant", record.ListenerSet{Parent: parent("Gateway", "public", ""),
		Listeners: []record.Listener{{Name: "t", Hostname: "t.example"}}})
	put(record.KindRoute, "HTTPRoute/of-a", record.Route{Parents: []record.Parent{parent("Gateway", "public", "a")}})
	put(record.KindRoute, "HTTPRoute/of-t", record.Route{Parents: []record.Parent{parent("ListenerSet", "tenant", "")}})
	put(record.KindRoute, "HTTPRoute/any", record.Route{Parents: []record.Parent{parent("Gateway", "public", "http")}})
	put(record.KindRoute, "TCPRoute/db", record.Route{Parents: []record.Parent{parent("Gateway", "public", "db")}})
	put(record.KindRoute, "HTTPRoute/wiki", record.Route{Hostnames: []string{"wiki.example"},
		Parents: []record.Parent{parent("Gateway", "internal", "")}})
	for host, want := range map[string]string{"a.example": "[any of-a public tls-a]",
		"t.example": "[any of-t tenant public]", "wiki.example": "[wiki any internal public]",
		"db.example": "[db any internal public]"} {
		found, _, err := Inspector{Store: db}.History(t.Context(), api.HistoryQuery{Host: host})
		var got []string
		for _, c := range found {
			got = append(got, c.Name)
		}
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s: got %s (%v), want %s", host, got, err, want)
		}
	}
}

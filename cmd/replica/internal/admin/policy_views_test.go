package admin

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

func payloadFor(t *testing.T, v any) []byte {
	t.Helper()
	payload, err := record.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return payload
}

func TestDriftOfPolicies(t *testing.T) {
	var all []assemble.Change
	add := func(cluster, name, spec string) {
		payload := payloadFor(t, record.Policy{Object: record.Object{UID: cluster}, Spec: []byte(spec)})
		all = append(all, assemble.Change{Cur: &assemble.Content{Content: record.NewContent(payload, nil), Index: 1},
			Key: record.Key{Cluster: cluster, Namespace: "shop", Kind: record.KindPolicy, Name: name}})
	}
	for cluster, spec := range map[string]string{"a": `{"grpcWeb": false, "x": 1}`, "b": `{"x": 1}`} {
		add(cluster, "AccessPolicy/equal", `{"x": 1}`)
		add(cluster, "TrafficPolicy/other", spec)
	}
	add("a", "AccessPolicy/missing", `{"x": 1}`)
	state := assemble.New(assemble.Config{})
	state.Apply(all)
	found, err := findDrift(t.Context(), state, noRecords, api.HistoryQuery{})
	var got []string
	for _, d := range found {
		got = append(got, fmt.Sprint(d.Kind, " ", d.Name, " ", groupsOf(t, d)))
	}
	want := []string{"AccessPolicy missing [{[b] true []}]",
		"TrafficPolicy other [{[b] false [grpcWeb: removed false]}]"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

// TestHistoryOfCredentials: their record is not the policy, which is neither created nor deleted with it.
func TestHistoryOfCredentials(t *testing.T) {
	db, do := newStore(t)
	do(store.Command{Table: &store.TableCommand{Shards: []store.Shard{{ID: 1, Cluster: "east", Owner: "a", Epoch: 1}}}})
	k := record.Key{Cluster: "east", Namespace: "shop", Kind: record.KindSecret, Name: "AccessPolicy:staff:users"}
	for _, c := range []*store.Content{{Payload: payloadFor(t, record.Secret{Version: "1"})},
		{Payload: payloadFor(t, record.Secret{Version: "2"})}, nil} {
		do(store.Command{Put: &store.PutCommand{Proposer: "a", Shard: 1, Epoch: 1, Seq: db.Applied(),
			Ops: []store.Op{{Key: k, Content: c}}}})
	}
	found, _, err := Inspector{Store: db}.History(t.Context(), api.HistoryQuery{Kind: "AccessPolicy", Name: "staff"})
	var got []string
	for _, c := range found {
		got = append(got, fmt.Sprint(c.Action, " ", c.Differences))
	}
	want := []string{"Changed [credentials: no longer in use]", "Changed [credentials: changed]",
		"Changed [credentials: in use]"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

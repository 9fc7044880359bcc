package admin

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/changes"
	"github.com/fleetgate/fleetgate/translate/record"
)

func noRecords(record.Key) (*store.Record, error) { return nil, nil }

func TestDriftOfARouteNamesTheFieldsOfItsSpec(t *testing.T) {
	state, stored := assemble.New(assemble.Config{}), map[record.Key]*store.Record{}
	for cluster, service := range map[string]string{"a": "v1", "b": "v2"} {
		k := record.Key{Cluster: cluster, Namespace: "shop", Kind: record.KindRoute, Name: "HTTPRoute/web"}
		to := record.Key{Cluster: cluster, Namespace: "shop", Kind: record.KindBackend, Name: service + "/80/auto"}
		content := record.NewContent(payloadFor(t, record.Route{
			Spec:  []byte(`{"rules": [{"backendRefs": [{"name": "` + service + `"}]}]}`),
			Rules: []record.Rule{{Stream: []record.Share{{Backend: &to, Weight: 1}}}}}), nil)
		stored[k] = &store.Record{Cur: content}
		state.Apply([]assemble.Change{{Key: k, Cur: &assemble.Content{Content: content, Index: 1}}})
	}
	found, err := findDrift(t.Context(), state, func(k record.Key) (*store.Record, error) { return stored[k], nil },
		api.HistoryQuery{})
	if err != nil || len(found) != 1 ||
		!slices.Equal(found[0].Others[0].Differences, []string{"rules[0].backendRefs[0].name: v1 -> v2"}) {
		t.Errorf("got %+v, %v", found, err)
	}
}

// TestDriftOfSigningKeys: the policies are equal, but their ConfigMaps hold different keys.
func TestDriftOfSigningKeys(t *testing.T) {
	state := assemble.New(assemble.Config{})
	policy := record.Object{Kind: record.AccessPolicy, Namespace: "shop", Name: "staff"}
	for _, cluster := range []string{"a", "b"} {
		add := func(kind record.Kind, name string, value any) {
			state.Apply([]assemble.Change{{Key: record.Key{Cluster: cluster, Namespace: "shop", Kind: kind, Name: name},
				Cur: &assemble.Content{Content: record.NewContent(payloadFor(t, value), nil), Index: 1}}})
		}
		add(record.KindPolicy, "AccessPolicy/staff", record.Policy{Object: policy,
			Spec: []byte(`{"authentication": {"jwt": {"keys": {"configMapRef": {"name": "keys"}}}}}`)})
		add(record.KindRoute, "HTTPRoute/web", record.Route{Policies: []record.Attached{{Policy: policy,
			Settings: []record.Setting{{Field: "authentication.jwt.keys", Value: "the keys of " + cluster}}}}})
	}
	found, err := findDrift(t.Context(), state, noRecords, api.HistoryQuery{})
	if err != nil || len(found) != 1 || found[0].Name != "web" {
		t.Errorf("got %+v, %v; want the route", found, err)
	}
}

func TestDrift(t *testing.T) {
	var all []assemble.Change
	for i, cluster := range []string{"a", "b", "c", "d"} {
		route := func(host string) *assemble.Content {
			own := record.Key{Cluster: cluster, Namespace: "shop", Kind: record.KindBackend, Name: "web/80/auto"}
			payload, err := record.Marshal(record.Route{Object: record.Object{UID: cluster, Generation: int64(i)},
				Hostnames: []string{host}, Rules: []record.Rule{{Stream: []record.Share{{Backend: &own, Weight: 1}}}}})
			if err != nil {
				t.Fatal(err)
			}
			return &assemble.Content{Content: record.Content{Payload: payload, Hash: record.Hash(payload)}, Index: 1}
		}
		add := func(namespace, name, host string) *assemble.Change {
			all = append(all, assemble.Change{Cur: route(host),
				Key: record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindRoute, Name: "HTTPRoute/" + name}})
			return &all[len(all)-1]
		}
		add("shop", "equal", "x")
		add("shop", "other", map[bool]string{true: "y", false: "x"}[cluster == "c"])
		add("shop", map[bool]string{true: "single", false: "missing"}[cluster == "b"], "x")
		if rejected := add("shop", "rejected", "x"); cluster > "b" {
			rejected.Pins = []assemble.Pin{{Fleet: cluster + "/shop/web", Form: rejected.Cur.Hash}}
			if cluster == "c" {
				rejected.Prev = route("old")
			}
		}
		if cluster == "a" {
			add("own", "alone", "x")
		}
	}
	state := assemble.New(assemble.Config{})
	state.Apply(all)
	const other, alone = "other [a b d] [{[c] false [hostnames: -x +y]}] map[]", "alone [a] [{[b c d] true []}] map[]"
	for _, c := range []struct {
		q    api.HistoryQuery
		want []string
	}{
		{api.HistoryQuery{}, []string{"missing [a c d] [{[b] true []}] map[]", other,
			"rejected [a b] [{[c] false [hostnames: -x +old]} {[d] false [served -> rejected by the proxies]}] " +
				"map[c:NotLive d:NotLive]", "single [b] [{[a c d] true []}] map[]"}},
		{api.HistoryQuery{Kind: "HTTPRoute", Name: "other"}, []string{other}},
		{api.HistoryQuery{Kind: "HTTPRoute", Name: "alone"}, []string{alone}},
		{api.HistoryQuery{Namespace: "own"}, []string{alone}},
		{api.HistoryQuery{Namespace: "elsewhere"}, nil},
	} {
		found, err := findDrift(t.Context(), state, noRecords, c.q)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, d := range found {
			got = append(got, fmt.Sprint(d.Name, " ", d.Same, " ", groupsOf(t, d), " ", d.Outdated))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %q, want %q", c.q, got, c.want)
		}
	}
}

// groupsOf returns the other versions of a drift without their details, which must match their lines.
func groupsOf(t *testing.T, d api.Drift) (out []string) {
	t.Helper()
	for _, g := range d.Others {
		if !slices.Equal(changes.Lines(g.Details), g.Differences) {
			t.Errorf("the details %q do not match the differences %q", g.Details, g.Differences)
		}
		out = append(out, fmt.Sprintf("{%v %t %v}", g.Clusters, g.Missing, g.Differences))
	}
	return out
}

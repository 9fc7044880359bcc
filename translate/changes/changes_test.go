package changes

import (
	"reflect"
	"strings"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/record"
)

func encode(t *testing.T, v any) []byte {
	t.Helper()
	b, err := record.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func message(t *testing.T, m proto.Message) []byte {
	t.Helper()
	b, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// toCluster returns a match that sends a path to an Envoy cluster.
func toCluster(t *testing.T, name, path, cluster string) record.Match {
	t.Helper()
	return record.Match{Name: name, Bytes: message(t, &routev3.Route{Name: name,
		Match: &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: path}},
		Action: &routev3.Route_Route{Route: &routev3.RouteAction{
			ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: cluster}}}})}
}

// spec returns a route whose spec has a rule for each path.
func spec(generation int64, paths ...string) record.Route {
	for i, path := range paths {
		paths[i] = `{"matches": [{"path": {"type": "PathPrefix", "value": "` + path + `"}}],
			"backendRefs": [{"group": "", "kind": "Service", "name": "web", "port": 80, "weight": 1}]}`
	}
	return record.Route{Object: record.Object{Generation: generation},
		Spec: []byte(`{"rules": [` + strings.Join(paths, ",") + `]}`)}
}

func TestBetween(t *testing.T) {
	rules := func(matches ...record.Match) []record.Rule { return []record.Rule{{Matches: matches}} }
	fleet := func(spec string, derived uint32) record.Gateway {
		return record.Gateway{Infrastructure: &record.Infrastructure{Parameters: spec, RouteMetrics: derived}}
	}
	for _, c := range []struct {
		name          string
		kind          record.Kind
		before, after any
		want          []string
	}{
		{"only the format level", record.KindGateway, record.Gateway{}, record.Gateway{Level: 6}, nil},
		{"only the generation", record.KindRoute, record.Route{Object: record.Object{Generation: 1}},
			record.Route{Object: record.Object{Generation: 2}}, nil},
		{"another backend", record.KindRoute, record.Route{Rules: rules(toCluster(t, "r/0/0", "/", "a"))},
			record.Route{Rules: rules(toCluster(t, "r/0/0", "/", "b"))},
			[]string{"rules[0].matches[0].route.cluster: a -> b"}},
		{"a further match", record.KindRoute, record.Route{Rules: rules(toCluster(t, "r/0/0", "/", "a"))},
			record.Route{Rules: rules(toCluster(t, "r/0/0", "/", "a"), toCluster(t, "r/0/1", "/api", "b"))},
			[]string{"rules[0].matches[1]: added (match.prefix /api, route.cluster b)"}},
		{"a rule before others", record.KindRoute, spec(1, "/a", "/b", "/c"), spec(2, "/new", "/a", "/b", "/c"),
			[]string{"rules[0]: added (path.value /new, backendRefs.name web, backendRefs.port 80)"}},
		{"a rule is removed, another changed", record.KindRoute, spec(1, "/a", "/b", "/c"), spec(2, "/b", "/d"),
			[]string{"rules[0]: removed (path.value /a, backendRefs.name web, backendRefs.port 80)",
				"rules[1].matches[0].path.value: /c -> /d"}},
		{"a deleted Service, in its routes", record.KindRoute, record.Route{Rules: rules(toCluster(t, "r/0/0", "/", "a"))},
			record.Route{Rules: rules(toCluster(t, "r/0/0", "/", "invalid")), Problems: []record.Problem{
				{Message: "create Service a"}, {Message: "create Service a", Rule: 1}}},
			[]string{"new problem: create Service a"}},
		{"hostnames", record.KindRoute, record.Route{Hostnames: []string{"a", "b"}},
			record.Route{Hostnames: []string{"b", "c"}}, []string{"hostnames: -a +c"}},
		{"the order of hostnames", record.KindRoute, record.Route{Hostnames: []string{"a", "b"}},
			record.Route{Hostnames: []string{"b", "a"}}, []string{"hostnames: in another order"}},
		{"a problem", record.KindRoute, record.Route{},
			record.Route{Problems: []record.Problem{{Reason: "BackendNotFound", Message: "create Service web"}}},
			[]string{"new problem: create Service web"}},
		{"a listener's port", record.KindGateway, record.Gateway{Listeners: []record.Listener{{Name: "l", Port: 80}}},
			record.Gateway{Listeners: []record.Listener{{Name: "l", Port: 8080}}}, []string{"listeners[0].port: 80 -> 8080"}},
		{"an EnvoyFleet", record.KindGateway, fleet(`{"replicas":2}`, 0), fleet(`{"replicas":3,"x":{"on":false}}`, 9),
			[]string{"envoyFleet.replicas: 2 -> 3", "envoyFleet.x.on: added false"}},
		{"a Gateway that names an EnvoyFleet", record.KindGateway, record.Gateway{Object: record.Object{Generation: 1}},
			fleet(`{"replicas":3}`, 0), []string{"envoyFleet.replicas: added 3"}},
		{"a Service", record.KindBackend, record.Backend{Bytes: message(t, &clusterv3.Cluster{Name: "web"})},
			record.Backend{Bytes: message(t, &clusterv3.Cluster{Name: "web"}), Missing: true},
			[]string{"deleted, or its port cannot be used any more"}},
		{"a long value", record.KindTrust, record.Trust{PEM: []byte(strings.Repeat("a", 200))},
			record.Trust{PEM: []byte(strings.Repeat("b", 200))}, []string{"pem: changed"}},
		{"a label", record.KindNamespace, record.Namespace{Labels: map[string]string{"team": "a"}},
			record.Namespace{}, []string{"labels.team: removed a"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := Between(c.kind, encode(t, c.before), encode(t, c.after))
			if err != nil || !reflect.DeepEqual(got, c.want) {
				t.Errorf("got %q (%v), want %q", got, err, c.want)
			}
		})
	}
	if _, err := Between(record.KindRoute, []byte("?"), nil); err == nil {
		t.Error("a payload that is not a route is described")
	}
}

package upgradecheck

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// group is a store at a level, with its assembled records.
type group struct {
	level     int
	records   map[record.Key]*store.Record
	assembled *assemble.State
}

func (g *group) Level() int                              { return g.level }
func (g *group) Get(k record.Key) (*store.Record, error) { return g.records[k], nil }

// Fleet says that Fleetgate runs the Gateways whose names begin with run.
func (g *group) Fleet(name string) (store.Fleet, bool) {
	return store.Fleet{Provisioned: strings.Contains(name, "/run")}, true
}

// compiled returns a group at a level whose clusters all have the same manifests.
func compiled(t *testing.T, level int, keepSpecs bool, manifests string, clusters ...string) *group {
	t.Helper()
	controllers := []string{replicatest.Controller}
	g := &group{level, map[record.Key]*store.Record{}, assemble.New(assemble.Config{ControllerNames: controllers})}
	var changes []assemble.Change
	for _, cluster := range clusters {
		config := translate.Config{Cluster: cluster, Level: level, KeepSpecs: keepSpecs, Version: record.Hash,
			Seal: func(plain, _ []byte) ([]byte, error) { return plain, nil }}
		for _, put := range replicatest.Compile(t, config, manifests) {
			g.records[put.Key] = &store.Record{Key: put.Key, Cur: put.Content()}
			changes = append(changes, assemble.Change{Key: put.Key,
				Cur: &assemble.Content{Content: put.Content()}})
		}
	}
	g.assembled.Apply(changes)
	return g
}

// find returns the change whose text contains a word, which is empty if it affects no object.
func (g *group) find(t *testing.T, word string) api.ComingChange {
	t.Helper()
	changes, err := new(Finder).Find(g, g.assembled)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range changes {
		if strings.Contains(c.What, word) {
			return c
		}
	}
	return api.ComingChange{}
}

// names returns the objects of a change, as CLUSTER/NAME.
func names(c api.ComingChange) (out []string) {
	for _, o := range c.Objects {
		out = append(out, o.Cluster+"/"+o.Name)
	}
	return out
}

func object(kind, name, spec string) string {
	return fmt.Sprintf("\n---\napiVersion: gateway.networking.k8s.io/v1\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n",
		kind, name, spec)
}

func auth(settings string) string {
	return "[{type: ExternalAuth, externalAuth: {backendRef: {name: web, port: 80}, " + settings + "}}]"
}

func route(name, rule string) string {
	return object("HTTPRoute", name, "parentRefs: [{name: gw}], rules: [{"+rule+"}]")
}

func TestFiltersThatCopyAllHeadersAreNamed(t *testing.T) {
	all, named := auth("protocol: HTTP, http: {}"), auth("protocol: HTTP, http: {allowedResponseHeaders: [X-User]}")
	listeners := func(filters string) string {
		return "listeners: [{name: l, protocol: HTTP, port: 81, filters: {requests: " + filters + "}}]"
	}
	const web = "backendRefs: [{name: web, port: 80}]"
	manifests := replicatest.GatewayWith("80") + replicatest.OneBackend +
		route("rule", web+", filters: "+all) + route("named", web+", filters: "+named) +
		route("grpc", web+", filters: "+auth("protocol: GRPC, grpc: {}")) +
		route("backend", "backendRefs: [{name: web, port: 80, filters: "+all+"}]") +
		object("Gateway", "listener", "gatewayClassName: envoy, "+listeners(all)) +
		object("Gateway", "named", "gatewayClassName: envoy, "+listeners(named)) +
		object("ListenerSet", "set", "parentRef: {name: gw}, "+listeners(all))
	want := []string{"a/listener", "a/set", "a/backend", "a/rule", "b/listener", "b/set", "b/backend", "b/rule"}
	for _, keepSpecs := range []bool{true, false} {
		g := compiled(t, format.NamedAuthHeaders-1, keepSpecs, manifests, "a", "b")
		if got := names(g.find(t, "allowedResponseHeaders")); !slices.Equal(got, want) {
			t.Errorf("with specs %t: named %q, want %q", keepSpecs, got, want)
		}
		g.level = format.NamedAuthHeaders
		if got := names(g.find(t, "allowedResponseHeaders")); len(got) > 0 {
			t.Errorf("named %q after the change has come", got)
		}
	}
}

func TestFiltersThatCopyControlHeadersAreNamed(t *testing.T) {
	copying := func(name string) string {
		return route(strings.ToLower(name), "backendRefs: [{name: web, port: 80}], filters: "+
			auth("protocol: HTTP, http: {allowedResponseHeaders: ["+name+"]}"))
	}
	for _, keepSpecs := range []bool{true, false} {
		g := compiled(t, format.NamedAuthHeaders-1, keepSpecs,
			replicatest.GatewayWith("80")+replicatest.OneBackend+copying("Authority")+copying("X-User"), "a")
		if got := names(g.find(t, "Proxy-Authorization")); !slices.Equal(got, []string{"a/authority"}) {
			t.Errorf("with specs %t: named %q", keepSpecs, got)
		}
	}
}

func TestHashesThatForwardServersLoseAreNamed(t *testing.T) {
	policy := func(kind, spec string) string {
		return "\n---\napiVersion: fleetgate.io/v1alpha1\nkind: " + kind + "\nmetadata: {name: p}\nspec: " +
			"{targetRefs: " +
			"[{group: gateway.networking.k8s.io, kind: Gateway, name: gw}], " + spec + "}\n"
	}
	for by, want := range map[string]int{"type: Address": 1, "type: Header, name: a": 0} {
		g := compiled(t, format.Servers-1, true, replicatest.GatewayWith("80")+replicatest.OneBackend+
			policy("AccessPolicy", "authentication: {forward: {backendRef: {name: web, port: 80}}}")+
			policy("TrafficPolicy", "loadBalancing: {type: ConsistentHash, by: {"+by+"}}"), "a")
		if got := g.find(t, "hash by Address"); got.Total != want {
			t.Errorf("%s: named %q", by, names(got))
		}
	}
}

func TestManyObjectsAreCounted(t *testing.T) {
	var manifests strings.Builder
	for i := range maxListedObjects + 1 {
		manifests.WriteString(route(fmt.Sprint("r", i), "filters: "+auth("protocol: HTTP, http: {}")))
	}
	c := compiled(t, format.NamedAuthHeaders-1, true, manifests.String(), "a").find(t, "allowedResponseHeaders")
	if c.Total != maxListedObjects+1 || len(c.Objects) != maxListedObjects {
		t.Errorf("%d objects are counted, and %d named", c.Total, len(c.Objects))
	}
}

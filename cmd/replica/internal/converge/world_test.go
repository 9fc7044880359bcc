package converge

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/member/directory"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

var gateway = record.Key{Cluster: replicatest.Cluster, Namespace: "default", Kind: record.KindGateway, Name: "gw"}

// world is a replica with a cluster whose objects a test changes. The Gateway has a public listener, and one for staff.
type world struct {
	*testing.T
	DB        *store.Store
	committed *replicatest.Store
	versions  *Versions
	owner     bool              // the replica that is asked owns the shard, and so has the Secrets
	objects   map[string]string // manifests by kind/name
	events    map[string]event.Event
	steps     []string
}

func newWorld(t *testing.T, owner bool) *world {
	c := replicatest.NewCommitted(t)
	w := &world{T: t, DB: c.DB, committed: c, owner: owner, objects: map[string]string{},
		events: map[string]event.Event{}}
	log := slog.New(slog.DiscardHandler)
	pipe, err := serving.New(serving.Config{Store: c.DB, Logger: log, Open: unchanged,
		Assembly: assemble.Config{ControllerNames: []string{replicatest.Controller}}}, nil)
	w.must(nil, err)
	pipe.Load()
	done := make(chan error)
	go func() { done <- pipe.Run(t.Context()) }()
	t.Cleanup(func() { w.must(nil, <-done) })
	w.versions = &Versions{Store: c.DB, Pipeline: pipe, Group: w, Shards: w, Log: log,
		Exists: func(_, kind, _, name string) (_, known bool) { return w.objects[kind+"/"+name] != "", true }}
	c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Newest}})

	const standard, own = "gateway.networking.k8s.io/v1", "fleetgate.io/v1alpha1"
	w.set(standard, "GatewayClass/envoy", "spec: {controllerName: "+replicatest.Controller+"}")
	w.set(standard, "Gateway/gw", `spec: {gatewayClassName: envoy, listeners: [{name: public, protocol: HTTP, port: 80},
  {name: staff, protocol: HTTP, port: 81}]}`)
	w.set("v1", "Secret/users", "stringData: {auth: 'ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g='}")
	w.set(own, "AccessPolicy/staff", "spec: {"+office+
		", targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: gw, sectionName: staff}]}")
	w.set(own, "AccessPolicy/named", "spec: {"+passwords+"}")
	w.set(own, "RouteFilter/refusal", "spec: {directResponse: {status: 403}}")
	for _, name := range []string{"web", "admin", "auth"} {
		w.set("v1", "Service/"+name, "spec: {ports: [{port: 80}]}")
		w.set("discovery.k8s.io/v1", "EndpointSlice/"+name,
			"addressType: IPv4\nports: [{name: '', port: 80}]\nendpoints: [{addresses: [10.0.0.1]}]")
	}
	w.commit()
	w.steps = nil
	return w
}

func unchanged(b, _ []byte) ([]byte, error) { return b, nil }

func (w *world) must(_ any, err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// set creates or changes an object, given as kind/name.
func (w *world) set(apiVersion, object, fields string) {
	kind, name, _ := strings.Cut(object, "/")
	w.steps = append(w.steps, object+" "+fields)
	w.objects[object] = fmt.Sprintf("apiVersion: %s\nkind: %s\n%s\n"+
		"metadata: {name: %s, labels: {kubernetes.io/service-name: %[4]s}}", apiVersion, kind, fields, name)
	decoded, problems := directory.Decode(map[string][]byte{"in.yaml": []byte(w.objects[object])})
	if len(problems) > 0 {
		w.Fatal(problems)
	}
	for _, o := range decoded {
		if e := event.Of(o); e.Kind == kind { // its namespace is there too
			o.SetUID(types.UID(name))
			o.SetGeneration(int64(w.DB.Applied()))
			w.events[object] = e
		}
	}
}

// route writes an HTTPRoute of one listener, and returns the index of the change.
func (w *world) route(name, listener string, rules ...string) uint64 {
	w.set("gateway.networking.k8s.io/v1", "HTTPRoute/"+name, fmt.Sprintf(
		"spec: {parentRefs: [{name: gw, sectionName: %s}], hostnames: [app.example], rules: [%s]}", listener,
		strings.Join(rules, ", ")))
	w.commit()
	return w.DB.Applied()
}

// guard writes the AccessPolicy of the route app.
func (w *world) guard(check string) {
	w.set("fleetgate.io/v1alpha1", "AccessPolicy/app",
		"spec: {"+check+", targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: app}]}")
	w.commit()
}

func (w *world) remove(object string) {
	w.steps = append(w.steps, "delete "+object)
	delete(w.objects, object)
	delete(w.events, object)
	w.commit()
}

func (w *world) config() translate.Config {
	return translate.Config{Cluster: gateway.Cluster, ControllerNames: []string{replicatest.Controller},
		Owns: func(string) bool { return true }, Seal: unchanged, Version: record.Hash, KeepSpecs: true}
}

// commit does the work of the shard's owner and of the leader, and waits until it is served. Records that are compiled
// on demand are never deleted.
func (w *world) commit() {
	compiler := translate.New(w.config())
	compiler.Apply(slices.Collect(maps.Values(w.events)))
	key := record.Key{Cluster: gateway.Cluster, Namespace: "default", Kind: record.KindRoute, Name: "HTTPRoute/app"}
	var ops []store.Op
	if rec, _ := w.DB.Get(key); rec != nil && rec.Rollback != nil {
		for _, p := range compiler.SetEarlier(key, &rec.Rollback.Content, nil).Puts {
			if p.Key.Kind == record.KindEarlier {
				ops = append(ops, store.Op{Key: p.Key, Content: new(p.Content())})
			}
		}
		if compiler.Weakens(key, rec.Rollback.Content) {
			w.must(w.versions.endRollback(w.Context(), rec, "", "it has other AccessPolicies"))
		}
	}
	records := compiler.Records()
	for k, p := range records {
		if k.Kind != record.KindEarlier {
			ops = append(ops, store.Op{Key: k, Content: new(p.Content())})
		}
	}
	for _, r := range w.committed.Records() {
		if _, there := records[r.Key]; !there && !r.Absent &&
			(r.Key.Kind == record.KindRoute || r.Key.Kind == record.KindPolicy) {
			ops = append(ops, store.Op{Key: r.Key})
		}
	}
	w.committed.Propose(ops...)
	w.versions.endObsoleteRollbacks(w.Context(), nil)
	w.must(nil, w.versions.Pipeline.Await(w.Context(), w.DB.Applied()))
}

// rollBack sends a request about the route app, and lets the owner compile the result.
func (w *world) rollBack(q api.RollbackRequest) (api.RollbackAnswer, error) {
	answer, err := w.versions.RollBack(w.Context(), named(q), w.DB.Applied())
	w.steps = append(w.steps, fmt.Sprintf("rollback %+v: %v", q, err))
	w.commit()
	return answer, err
}

func (w *world) Propose(_ context.Context, cmd store.Command) (store.Result, error) {
	data, err := store.EncodeCommand(cmd)
	w.must(nil, err)
	results, err := w.DB.Apply([]store.Entry{{Index: w.DB.Applied() + 1, Data: data}})
	w.must(nil, err)
	return results[0], nil
}

// asked returns the compiler's settings and the objects that the replica has.
func (w *world) asked() (translate.Config, []event.Event) {
	cfg := w.config()
	cfg.OnDemand = !w.owner
	return cfg, slices.DeleteFunc(slices.Collect(maps.Values(w.events)), func(e event.Event) bool {
		return !w.owner && translate.ByName(e.Kind)
	})
}

func (w *world) Resolve(route store.Key, earlier store.Content) (store.Content, bool) {
	cfg, events := w.asked()
	return translate.Resolve(cfg, events, route, earlier)
}

func (w *world) Protection(_ store.Key, earlier store.Content) string {
	cfg, events := w.asked()
	return translate.Protection(cfg, events, earlier)
}

func (w *world) Foresee(route store.Key, earlier store.Content, known []store.Content) store.Content {
	cfg, events := w.asked()
	return translate.Foresee(cfg, events, route, earlier, known)
}

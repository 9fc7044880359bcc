package serving

import (
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// clusterset is a store with several member clusters, each of one shard whose owner is named after it.
type clusterset struct {
	*replicatest.Store
	t     *testing.T
	names []string
}

func newClusterset(t *testing.T, names ...string) *clusterset {
	c := &clusterset{replicatest.NewCommitted(t), t, names}
	table := &store.TableCommand{Expect: 1, Delete: []uint64{1}}
	for i, name := range names {
		table.Shards = append(table.Shards, store.Shard{ID: uint64(i + 2), Cluster: name, Owner: name + "@1", Epoch: 2})
	}
	c.Apply(store.Command{Table: table})
	return c
}

// web returns a Gateway with a route to the Service web, or to its import, and a pod of that Service.
func web(imports, exports bool, pod int) string {
	text := replicatest.GatewayWith("8080") +
		strings.Replace(replicatest.OneBackend, "10.0.0.1", fmt.Sprint("10.0.0.", pod), 1)
	if imports {
		text = strings.Replace(text, "{name: web, port: 80}",
			"{group: multicluster.x-k8s.io, kind: ServiceImport, name: web, port: 80}", 1)
	}
	if exports {
		text += "---\n{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, " +
			"metadata: {name: web, namespace: default}}\n"
	}
	return text
}

// put makes the records of a cluster those of some manifests.
func (c *clusterset) put(cluster, manifests string) {
	c.Seq++
	records := replicatest.Compile(c.t, translate.Config{Cluster: cluster}, manifests)
	s := c.DB.Shards(cluster)[0]
	put := &store.PutCommand{Proposer: s.Owner, Shard: s.ID, Epoch: s.Epoch, Seq: c.Seq, Swept: true}
	for _, k := range slices.SortedFunc(maps.Keys(records), record.Key.Compare) {
		put.Ops = append(put.Ops, store.Op{Key: k, Content: new(records[k].Content())})
	}
	for _, r := range c.Records() {
		if _, there := records[r.Key]; !there && r.Key.Cluster == cluster {
			put.Ops = append(put.Ops, store.Op{Key: r.Key})
		}
	}
	c.Apply(store.Command{Put: put})
}

// start returns a pipeline that has loaded nothing.
func (c *clusterset) start(config Config) *Pipeline {
	config.Store, config.Logger = c.DB, slog.New(slog.DiscardHandler)
	config.Assembly = assemble.Config{ControllerNames: []string{replicatest.Controller}}
	p, err := New(config, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(p.unsubscribe)
	return p
}

// served describes what a state has for a cluster: the versions of its fleet's resources.
func served(s *assemble.State, cluster string) (out []string) {
	for _, r := range s.Resources(cluster + "/default/gw") {
		out = append(out, fmt.Sprint(r.Type, r.Name, r.Version))
	}
	return out
}

// check compares the clusters that are loaded with a state that has all records of the store.
func (c *clusterset) check(p *Pipeline) {
	c.t.Helper()
	var changes []assemble.Change
	for _, r := range c.Records() {
		changes = append(changes, new(Pipeline).toAssemblyChange(store.Change{Key: r.Key, Record: r}))
	}
	whole := assemble.New(p.assemblyConfig)
	whole.Apply(changes)
	for _, name := range c.names {
		loaded := !p.loadQueue.isPending(name)
		if p.IsComplete(name) != loaded {
			c.t.Fatalf("cluster %s is loaded: %t, and complete: %t", name, loaded, !loaded)
		}
		if got, want := served(p.state, name), served(whole, name); loaded && !slices.Equal(got, want) {
			c.t.Fatalf("cluster %s has\n%v, want\n%v", name, got, want)
		}
		k := record.Key{Cluster: name, Namespace: "default", Kind: record.KindExport, Name: "web"}
		want, exists := whole.ExportStatus(k)
		got, known := p.Export(k)
		if known != (exists && len(p.loadQueue.pending) == 0) || known && fmt.Sprint(got) != fmt.Sprint(want) {
			c.t.Fatalf("the export of %s has the status %v (%t), want %v (%t)", name, got, known, want, exists)
		}
	}
}

// Changes, parts of clusters and rebuilds come in any order. A cluster that is loaded must be served as if all were.
func TestLoadedClusterIsServedWhole(t *testing.T) {
	for seed := range uint64(16) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, c := rand.New(rand.NewPCG(seed, 0)), newClusterset(t, "a", "b", "c", "d")
			change := func(cluster string) { c.put(cluster, web(r.IntN(2) == 0, r.IntN(3) > 0, 1+r.IntN(200))) }
			for _, name := range c.names {
				change(name)
			}
			p := c.start(Config{})
			for next, _ := p.loadQueue.mostUrgentCluster(); next != nil; next, _ = p.loadQueue.mostUrgentCluster() {
				var err error
				switch name := c.names[r.IntN(len(c.names))]; r.IntN(12) {
				case 0, 1, 2:
					change(name)
				case 3:
					err = p.serveEventsUpTo(t.Context(), min(p.servedIndex+1, c.DB.Applied()))
				case 4, 5:
					err = p.serveEventsUpTo(t.Context(), c.DB.Applied())
					c.check(p)
				case 6:
					p.loadQueue.prioritize(name, loadPriority(r.IntN(int(priorityGlobal))))
				case 7:
					if r.IntN(4) == 0 {
						err = p.rebuild()
					}
				default:
					err = p.loadStep(t.Context(), next, 1+r.IntN(6))
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			change("a")
			if err := p.serveEventsUpTo(t.Context(), c.DB.Applied()); err != nil || p.ServedIndex() != c.DB.Applied() {
				t.Fatalf("index %d of %d is served: %v", p.ServedIndex(), c.DB.Applied(), err)
			}
			c.check(p)
		})
	}
}

func TestImporterLoadsNoOtherCluster(t *testing.T) {
	c := newClusterset(t, "a", "b", "c")
	c.put("a", web(false, true, 1))
	c.put("b", web(false, false, 2))
	c.put("c", web(true, false, 3))
	p := c.start(Config{})
	for p.loadQueue.prioritizeFleet("c/default/gw") != nil {
		next, _ := p.loadQueue.mostUrgentCluster()
		if err := p.loadStep(t.Context(), next, math.MaxInt); err != nil {
			t.Fatal(err)
		}
	}
	c.check(p)
	fleets, exporters := p.state.Fleets(), p.state.Exporters("c/default/gw")
	if !slices.Equal(fleets, []string{"c/default/gw"}) || !slices.Equal(exporters, []string{"a"}) {
		t.Errorf("the fleets %v are assembled, with endpoints of %v", fleets, exporters)
	}
	if p.ServedIndex() != 0 || p.Due("a/default/gw", 5) != 5 {
		t.Error("clusters that are not loaded count as served")
	}
	if err := p.AwaitCluster(t.Context(), "c", c.DB.Applied()); err != nil {
		t.Error(err)
	}
}

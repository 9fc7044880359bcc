package edge

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestChangesAddUpToThePart: after random histories, the changes that an edge replica was sent add up to what it would
// be sent if it started now.
func TestChangesAddUpToThePart(t *testing.T) {
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 1))
		h := newHome(t, "group")
		clusters := []string{"east", "west", "north"}
		for _, c := range clusters[:2] {
			h.add(c)
		}
		events, cancel := h.db.Subscribe()
		defer cancel()
		p, all := partOf(t, h.db, "east")
		has := map[store.Key]string{}
		apply(has, all)
		for step := range 150 {
			if step == 75 {
				h.add(clusters[2])
				<-events // the table
				<-events // the end of the sweep
			}
			cluster := clusters[rng.IntN(2+step/75)]
			if rng.IntN(5) == 0 {
				h.do(randomNetwork(rng, h.db, cluster))
			} else {
				h.put(cluster, randomOp(rng, cluster, step))
			}
			e := <-events
			changes, err := p.changes(e)
			if err != nil {
				t.Fatal(err)
			}
			apply(has, changes)
			for k, payload := range has {
				if strings.Contains(payload, "secretive") || k.Name != "east" && strings.Contains(payload, "PodRanges") {
					t.Fatalf("seed %d, step %d: %s tells more than imports need: %s", seed, step, k, payload)
				}
			}
			_, all := partOf(t, h.db, "east")
			want := map[store.Key]string{}
			if apply(want, all); !maps.Equal(has, want) {
				t.Fatalf("seed %d, step %d, after %+v:\nit has %v\nwant   %v", seed, step, e.Changes, has, want)
			}
		}
	}
}

// randomNetwork changes the labels or the pod ranges of a cluster.
func randomNetwork(rng *rand.Rand, db *store.Store, cluster string) store.Command {
	c, known := db.Cluster(cluster)
	c.Name, c.OwnNetwork, c.PodRanges = cluster, rng.IntN(2) == 0, []string{fmt.Sprintf("10.%d.0.0/16", rng.IntN(256))}
	c.Labels = map[string]string{"team": fmt.Sprint("secretive", rng.Int()),
		record.LabelNetwork: []string{"", "red", "blue"}[rng.IntN(3)]}
	return store.Command{Cluster: &store.ClusterCommand{Cluster: c, Expect: c.Modified,
		PodRanges: known && rng.IntN(2) == 0}}
}

func partOf(t *testing.T, db *store.Store, cluster string) (p *part, all []store.Change) {
	t.Helper()
	p, _, err := newPart(db, cluster, func(c store.Change) error { all = append(all, c); return nil })
	if err != nil {
		t.Fatal(err)
	}
	return p, all
}

func apply(to map[store.Key]string, changes []store.Change) {
	for _, c := range changes {
		if c.Record == nil {
			delete(to, c.Key)
		} else {
			to[c.Key] = string(c.Record.Cur.Payload)
		}
	}
}

// randomOp writes or deletes a record of one of two Services, or of a route.
func randomOp(rng *rand.Rand, cluster string, step int) store.Op {
	name := []string{"cart", "stock"}[rng.IntN(2)]
	backend := key(cluster, record.KindBackend, name+"/80/auto")
	endpoints := key(cluster, record.KindEndpoints, name+"/80/auto")
	trust := key(cluster, record.KindTrust, "ConfigMap/ca")
	op := []store.Op{
		set(key(cluster, record.KindExport, name), "", backend, endpoints),
		set(backend, ""), set(backend, "", trust), set(endpoints, ""), set(trust, ""),
		set(key(cluster, record.KindBackend, "ServiceImport:"+name+"/80/auto"), ""),
		set(key(cluster, record.KindBackend, "ServiceImport:"+name+"/80/h2"), ""),
		set(key(cluster, record.KindRoute, "r"), "", key(cluster, record.KindBackend, "ServiceImport:"+name+"/80/auto")),
	}[rng.IntN(8)]
	if rng.IntN(3) == 0 {
		return store.Op{Key: op.Key}
	}
	op.Content.Payload = fmt.Append(nil, step)
	return op
}

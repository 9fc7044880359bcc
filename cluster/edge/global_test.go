package edge

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

var blockKey = store.Key{Kind: record.KindGlobal, Name: "block"}

func (h *home) rollOut(r record.GlobalRollout) {
	h.t.Helper()
	payload, err := record.Marshal(r)
	if err != nil {
		h.t.Fatal(err)
	}
	old, _ := h.db.Current(blockKey)
	h.do(store.Command{Global: &store.GlobalCommand{Name: blockKey.Name, Payload: payload, Expect: old.Index}})
}

func (h *home) label(cluster, env string) {
	h.t.Helper()
	c, _ := h.db.Cluster(cluster)
	c.Name, c.Labels = cluster, map[string]string{"env": env}
	h.do(store.Command{Cluster: &store.ClusterCommand{Cluster: c, Expect: c.Modified}})
}

func hasVersion(t *testing.T, f *Follower, want string) {
	t.Helper()
	caughtUp(t, f)
	got := ""
	err := f.Store.Scan(func(r *store.Record) error {
		if strings.Contains(r.Key.Name+string(r.Cur.Payload), "secretive") {
			t.Errorf("%s tells of another cluster", r.Key)
		}
		var rollout record.GlobalRollout
		if r.Key == blockKey && record.UnmarshalWhole(r.Cur.Payload, &rollout) == nil {
			got = rollout.VersionOf("east", "east/default/gw").ID
		}
		return nil
	})
	if got != want || err != nil {
		t.Errorf("the edge replica has version %q, want %q: %v", got, want, err)
	}
}

func TestEdgeReplicaGetsOnlyItsVersionOfAGlobalPolicy(t *testing.T) {
	h := newHome(t, "group")
	h.do(store.Command{Level: &store.LevelCommand{Level: format.GlobalPolicies}})
	for _, cluster := range []string{"east", "secretive"} {
		h.add(cluster)
		h.label(cluster, "prod")
	}
	first := record.GlobalPolicy{ID: "first", Clusters: "env in (prod,secretive)"}
	h.rollOut(record.GlobalRollout{Newest: record.GlobalPolicy{ID: "for secretive"}, Earlier: []record.GlobalPolicy{first},
		Before: map[string]string{"": "first"}, Reached: []string{"secretive"}, Waiting: []string{"east"}})
	dir := t.TempDir()
	f, stop := h.follow(dir, "east")
	hasVersion(t, f, "first")
	h.label("east", "test")
	hasVersion(t, f, "")
	h.rollOut(record.GlobalRollout{Newest: record.GlobalPolicy{ID: "second"}})
	hasVersion(t, f, "second")
	stop()

	h.rollOut(record.GlobalRollout{Newest: first})
	f, stop = h.follow(dir, "east")
	defer stop()
	hasVersion(t, f, "")
	h.label("east", "prod")
	hasVersion(t, f, "first")
}

package view

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/xds"
)

func TestReplicaOutsideOfTheGroupSaysSo(t *testing.T) {
	c, m := replicatest.NewCommitted(t), session.NewMembership()
	m.Standing = &standing.Monitor{}
	c.Apply(store.Command{Replica: &store.Replica{ID: "other", Raft: "other:17000"}})
	b := &Builder{Store: c.DB, Pipeline: servingtest.Pipeline(t, c, nil), Membership: m, AddRoleInfo: func(*api.View) {},
		Statuses: statuses.New(nil, metrics.New(), slog.New(slog.DiscardHandler))}
	v := b.Group()
	if v.Leader != "" || !strings.Contains(v.Notice, "not a member of the group yet") {
		t.Errorf("the leader is %q, and the notice %q", v.Leader, v.Notice)
	}
	if len(v.Replicas) != 1 || v.Replicas[0].Role != "Unreachable" || len(v.Shards) != 1 {
		t.Errorf("replicas %+v and shards %+v, want those in the store, and none that is live", v.Replicas, v.Shards)
	}
}

// TestReplacedProxiesAreNotMissed: for a minute after each rollout, `fleetgate status` named the Envoys that it had
// replaced, and failed.
func TestReplacedProxiesAreNotMissed(t *testing.T) {
	fleets := map[string]store.Fleet{
		"c/ns/ours":   {Provisioned: true, Proxies: []string{"new", "lost"}},
		"c/ns/theirs": {},
	}
	got := withoutReplacedProxies([]xds.Report{
		{Fleet: "c/ns/ours", Proxy: "old"}, {Fleet: "c/ns/ours", Proxy: "lost"},
		{Fleet: "c/ns/ours", Proxy: "starting", Connected: true}, {Fleet: "c/ns/theirs", Proxy: "old"},
	}, func(name string) (store.Fleet, bool) { f, ok := fleets[name]; return f, ok })
	var names []string
	for _, p := range got {
		names = append(names, p.Fleet+" "+p.Proxy)
	}
	if want := "c/ns/ours lost, c/ns/ours starting, c/ns/theirs old"; strings.Join(names, ", ") != want {
		t.Errorf("the proxies are %s, want %s", names, want)
	}
}

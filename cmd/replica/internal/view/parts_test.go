// SPDX-License-Identifier: Apache-2.0

package view

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
)

// pageOf returns the part of the writer of some clusters. Routes whose names end in 0 are live, and omitted.
func pageOf(q api.Query, gateways, routes []record.Key, has func(string) bool) (p viewPart) {
	page := admin.NewPage(q)
	for list, keys := range [][]record.Key{gateways, routes} {
		for k := range page.Keys(func() []record.Key { return keys }) {
			e := objectEntry{Cluster: k.Cluster, At: new(page.Last())}
			switch {
			case !has(k.Cluster):
				continue
			case list == 0:
				e.Gateway = &api.Gateway{Cluster: k.Cluster, Name: k.Name}
			case k.Name[len(k.Name)-1] == '0':
				e.LiveParents = 1
			default:
				e.Route = &api.Route{Cluster: k.Cluster, Name: k.Name}
			}
			p.Entries = append(p.Entries, e)
			if e.LiveParents == 0 {
				page.MarkAdded()
			}
		}
	}
	p.More = page.ContinueToken() != ""
	return p
}

func TestPagesDoNotDependOnWhoWrites(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		keys := func() (out []record.Key) {
			for i := range r.IntN(25) {
				out = append(out, record.Key{Cluster: fmt.Sprint(r.IntN(5)), Name: fmt.Sprint(i, r.IntN(3))})
			}
			slices.SortFunc(out, record.Key.Compare)
			return out
		}
		gateways, routes, limit := keys(), keys(), r.IntN(7)
		all := func(writers byte) string {
			var whole api.View
			for q := (api.Query{Limit: limit}); ; {
				var parts []viewPart
				for w := range writers {
					parts = append(parts, pageOf(q, gateways, routes, func(c string) bool { return c[0]%writers == w }))
				}
				var v api.View
				mergeParts(&v, q, parts)
				if n := len(v.Gateways) + len(v.Routes); limit > 0 && (n > limit || n < limit && v.Continue != "") {
					t.Fatalf("seed %d: a page has %d objects, not %d", seed, n, limit)
				}
				whole.Gateways, whole.Routes = append(whole.Gateways, v.Gateways...), append(whole.Routes, v.Routes...)
				whole.LiveRoutes += v.LiveRoutes
				q.Continue = v.Continue
				if q.Continue == "" {
					return fmt.Sprint(whole.Gateways, whole.Routes, whole.LiveRoutes)
				}
			}
		}
		got := all(3)
		limit = 0
		if want := all(1); got != want {
			t.Fatalf("seed %d: three writers list\n%s\ninstead of\n%s", seed, got, want)
		}
	}
}

// TestAClusterIsUnreadIfItsWriterDoesNotReadIt, by the rule of the released command line, which looks at the leader.
func TestAClusterIsUnreadIfItsWriterDoesNotReadIt(t *testing.T) {
	reads, idle := shard.ClusterReport{Name: "c", Synced: true}, shard.ClusterReport{Name: "c", Idle: true}
	lost, lists := shard.ClusterReport{Name: "c", Synced: true, Disconnected: true}, shard.ClusterReport{Name: "c"}
	for name, c := range map[string]struct {
		leader, other shard.ClusterReport
		writer        string
		unread        bool
	}{
		"all is well":                       {idle, reads, "other", false},
		"the writer has lost it":            {idle, lost, "other", true},
		"only a standby reads it":           {reads, lists, "other", true},
		"the writer has not begun":          {reads, idle, "other", true},
		"only the leader has lost it":       {lost, reads, "other", false},
		"the leader writes, and lost it":    {lost, reads, "leader", true},
		"nobody has read it, and so writes": {idle, lists, "", true},
	} {
		reports := map[string]shard.Report{"leader": {Clusters: []shard.ClusterReport{c.leader}},
			"other": {Clusters: []shard.ClusterReport{c.other}}}
		v := api.View{Leader: "leader", Knowledge: api.Knowledge{IsLeader: true}}
		v.AddReports(reports, nil)
		addWriters(&v, map[string]string{"c": c.writer}, reports)
		if why := v.Unread(v.Clusters[0]); (why != "") != c.unread {
			t.Errorf("%s: %q", name, why)
		}
	}
}

func TestALeaderThatHasLostAClusterIsNamed(t *testing.T) {
	lost := shard.ClusterReport{Name: "c", Synced: true, Disconnected: true, Reason: "no route to host"}
	reports := map[string]shard.Report{
		"leader": {Clusters: []shard.ClusterReport{lost},
			Problems: []shard.Problem{{Cluster: "c", File: "cluster c", Message: lost.Reason}}},
		"other": {Clusters: []shard.ClusterReport{{Name: "c", Synced: true}}}}
	v := api.View{Leader: "leader", Knowledge: api.Knowledge{IsLeader: true}}
	v.AddReports(reports, nil)
	addWriters(&v, map[string]string{"c": "other"}, reports)
	if len(v.Problems) != 1 || v.Problems[0].Message != "replica leader does not read it: no route to host" {
		t.Errorf("problems: %+v", v.Problems)
	}
}

package api

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fleetgate/fleetgate/shard"
)

// TestStatusKnowsWhatEachReplicaReports: only one replica may know of a held deletion, an unread cluster or a problem,
// but status must show it.
func TestStatusKnowsWhatEachReplicaReports(t *testing.T) {
	t0 := time.Date(2026, 12, 17, 12, 0, 0, 0, time.UTC)
	synced := func(names ...string) (out []shard.ClusterReport) {
		for _, n := range names {
			out = append(out, shard.ClusterReport{Name: n, Synced: true, Since: t0})
		}
		return out
	}
	held := shard.NewHeld("east", "40 of 41 routes are gone", []string{"HTTPRoute shop/a", "HTTPRoute shop/b"})
	held.Since = t0
	broken := shard.Problem{Cluster: "east", Object: "HTTPRoute shop/c", Message: "unknown field", Since: t0}
	for name, c := range map[string]struct {
		reports map[string]shard.Report
		inStore []string
		want    []string
	}{
		"all is well": {map[string]shard.Report{"a": {Clusters: synced("east")}, "b": {Clusters: synced("east")}},
			[]string{"east"}, []string{}},
		"a follower holds deletions": {map[string]shard.Report{"a": {Clusters: synced("east")},
			"b": {Clusters: synced("east"), Held: []shard.Held{held}}}, []string{"east"},
			[]string{"member cluster east: 2 objects were deleted, but have been kept and served since " +
				"2026-12-17T12:00:00Z: 40 of 41 routes are gone. " +
				"Restore them or, if they were meant to be deleted: fleetgate cluster resume east"}},
		"a follower cannot read a cluster": {map[string]shard.Report{"a": {Clusters: synced("east")},
			"b": {Clusters: []shard.ClusterReport{{Name: "east", Reason: "connection refused", Since: t0}}}}, nil,
			[]string{"member cluster east has not been read completely by b since 2026-12-17T12:00:00Z: it keeps its " +
				"last good configuration (connection refused)"}},
		"no replica can read a cluster": {map[string]shard.Report{
			"a": {Clusters: []shard.ClusterReport{{Name: "east", Reason: "refused", Since: t0.Add(time.Second)}}},
			"b": {Clusters: []shard.ClusterReport{{Name: "east", Reason: "refused", Since: t0}}}}, nil,
			[]string{"member cluster east has not been read completely by a, b since 2026-12-17T12:00:00Z: it keeps " +
				"its last good configuration (refused)"}},
		"the API server of a cluster is down": {map[string]shard.Report{"a": {
			Clusters: []shard.ClusterReport{{Name: "east", Synced: true, Disconnected: true, Reason: "refused", Since: t0}},
			Problems: []shard.Problem{{Cluster: "east", File: "cluster east", Object: "watches", Message: "refused"}}}},
			nil, []string{"member cluster east is not being read by a since 2026-12-17T12:00:00Z (refused)"}},
		"two replicas see one problem": {map[string]shard.Report{"a": {Clusters: synced("east"),
			Problems: []shard.Problem{broken}}, "b": {Clusters: synced("east"), Problems: []shard.Problem{broken}}},
			nil,
			[]string{"HTTPRoute shop/c: unknown field (since 2026-12-17T12:00:00Z)"}},
		"a cluster is configured on one replica only": {map[string]shard.Report{"a": {Clusters: synced("east", "west")},
			"b": {Clusters: synced("east")}}, []string{"east", "west"},
			[]string{"member cluster west is not in the configuration of b: give every replica the same --cluster"}},
		"a replica leaves a cluster to others, and another prepares to stand by": {map[string]shard.Report{
			"a": {Clusters: synced("east")}, "b": {Clusters: []shard.ClusterReport{{Name: "east", Idle: true}}},
			"c": {Clusters: []shard.ClusterReport{{Name: "east", Spare: true}}}}, []string{"east"}, []string{}},
		"only a spare replica lists a cluster": {map[string]shard.Report{
			"a": {Clusters: []shard.ClusterReport{{Name: "east", Spare: true, Since: t0}}}}, nil,
			[]string{"member cluster east has not been read completely by a since 2026-12-17T12:00:00Z: it keeps its " +
				"last good configuration"}},
		"no replica has joined the group yet": {nil, []string{"east"}, []string{}},
		"a cluster was taken out everywhere": {map[string]shard.Report{"a": {Clusters: synced("east")}},
			[]string{"east", "west"},
			[]string{"member cluster west is no longer in the configuration of any replica, but its Gateways are still " +
				"served: configure it again, or remove it with fleetgate cluster remove west"}},
	} {
		v := View{Leader: "a"}
		v.AddReports(c.reports, c.inStore)
		if d := cmp.Diff(c.want, Summarize(v).Findings); d != "" {
			t.Errorf("%s: (-want +got)\n%s", name, d)
		}
	}
	half := View{Leader: "a", Clusters: []MemberCluster{{Name: "east", Configured: true, Incomplete: true}}}
	if got := Summarize(half).Findings; len(got) != 1 || !strings.Contains(got[0], "proxies keep their configuration") {
		t.Errorf("a group that was made anew has not read its cluster yet: %q", got)
	}
}

func TestStatusHasEachCauseOnceAndFailingRequestsFirst(t *testing.T) {
	bad := func(typ, reason string) []Condition { return []Condition{{Type: typ, Status: "False", Reason: reason}} }
	route := func(name string, parents ...Parent) Route {
		return Route{Kind: "HTTPRoute", Namespace: "n", Name: name, Parents: parents}
	}
	missing := bad("ResolvedRefs", "BackendNotFound")
	s := Summarize(View{Leader: "a",
		ListenerSets: []ListenerSet{{Namespace: "n", Name: "set", Conditions: bad("Accepted", "ListenersNotValid"),
			Listeners: []Listener{{Name: "tls", Conditions: bad("ResolvedRefs", "InvalidCertificateRef")}}}},
		Routes: []Route{route("late", Parent{Parent: "n/gw", Conditions: bad(ConditionProgrammed, "Pending")}),
			route("of-set", Parent{Parent: "n/set", Conditions: []Condition{{Type: "Accepted", Status: "True"}}}),
			route("twice", Parent{Parent: "n/gw", Port: 80, Conditions: missing},
				Parent{Parent: "n/gw", Port: 443, Conditions: missing})}})
	want := []string{"ListenerSet n/set: listener tls: InvalidCertificateRef:",
		"HTTPRoute n/twice at n/gw:80, n/gw:443: BackendNotFound:", "HTTPRoute n/late at n/gw: Pending:"}
	if d := cmp.Diff(want, s.Findings); d != "" || s.Routes.Good != 0 {
		t.Errorf("%d routes are live; findings (-want +got)\n%s", s.Routes.Good, d)
	}
}

func TestAProblemOfSomeReplicasNamesThem(t *testing.T) {
	lags := shard.Report{Problems: []shard.Problem{{Cluster: "east", File: "cluster east", Message: "this replica lags"}}}
	for want, reports := range map[string]map[string]shard.Report{
		"cluster east: at replica b: this replica lags": {"a": {}, "b": lags},
		"cluster east: this replica lags":               {"a": lags, "b": lags},
	} {
		v := View{Leader: "a", Replicas: []Replica{{ID: "a", Live: true}, {ID: "b", Live: true}}}
		v.AddReports(reports, nil)
		if got := Summarize(v).Findings; !slices.Contains(got, want) {
			t.Errorf("status finds %q, want %q", got, want)
		}
		if got := v.Findings(); !slices.ContainsFunc(got, func(f Finding) bool { return f.Message == want }) {
			t.Errorf("the overview finds %v, want %q", got, want)
		}
	}
}

func TestStatusNamesAReplicaThatIsNotReadyYet(t *testing.T) {
	s := Summarize(View{Leader: "a", Knowledge: Knowledge{IsLeader: true},
		Replicas: []Replica{{ID: "a", Role: "Leader", Live: true}, {ID: "b", Role: "Nonvoter", Live: true}}})
	if !s.Healthy || len(s.Notices) != 1 || !strings.HasPrefix(s.Notices[0], "replica b is not ready") {
		t.Errorf("findings %q, notices %q", s.Findings, s.Notices)
	}
}

func TestStatusNamesAnInvalidDNSAnnotation(t *testing.T) {
	v := View{Leader: "a", Gateways: []Gateway{{Cluster: "east", Namespace: "shop", Name: "edge", Programmed: "True",
		Conditions: []Condition{{Type: "fleetgate.io/DNS", Status: "False", Reason: "InvalidAnnotation",
			Message: "write true or false"}}}}}
	if got := Summarize(v).Findings; len(got) != 1 || !strings.Contains(got[0], "write true or false") {
		t.Errorf("the findings are %q", got)
	}
}

func TestStatusNamesPrivilegesOfNamespaces(t *testing.T) {
	notice := func(reason string) []Condition {
		return []Condition{{Type: "fleetgate.io/SettingsLimited", Status: "True", Reason: reason, Message: "list it"}}
	}
	v := View{Leader: "a",
		Gateways: []Gateway{{Namespace: "shop", Name: "edge", Programmed: "True", Conditions: notice("AnyDefaultGateway")}},
		Policies: []Policy{{Kind: "XBackend", Namespace: "acme", Name: "host",
			Ancestors: []Parent{{Conditions: notice("TenantHostname")}}}}}
	got := Summarize(v)
	want := []string{"Gateway shop/edge: AnyDefaultGateway: list it", "XBackend acme/host: TenantHostname: list it"}
	if !got.Healthy || !slices.Equal(got.Notices, want) {
		t.Errorf("the findings are %q, and the notices %q", got.Findings, got.Notices)
	}
	v.Gateways[0].Conditions = []Condition{{Type: "DefaultGateway", Status: "False", Reason: "NamespaceNotListed"}}
	if got := Summarize(v).Findings; len(got) != 1 || !strings.Contains(got[0], "NamespaceNotListed") {
		t.Errorf("the findings are %q", got)
	}
}

// A pipeline that waits for a route must go on while the route's pods start, or its other routes are still to come.
func TestARouteThatIsLeftOutOfDNSIsLive(t *testing.T) {
	for reason, live := range map[string]bool{"Failing": true, "Differs": true, "Withdrawn": true, "NotAllowed": false} {
		r := Route{Parents: []Parent{{Conditions: []Condition{{Type: ConditionProgrammed, Status: "True"},
			{Type: "fleetgate.io/DNS", Status: "False", Reason: reason}}}}}
		if r.IsLive() != live {
			t.Errorf("%s: it is live: %v", reason, !live)
		}
	}
}

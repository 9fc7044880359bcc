// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/xds"
)

var watchStart = time.Date(2026, 12, 17, 12, 0, 0, 0, time.UTC)

// healthyView has two replicas, and a Gateway with one proxy.
func healthyView() View {
	return View{Leader: "a", Knowledge: Knowledge{IsLeader: true, Time: watchStart},
		Replicas: []Replica{{ID: "a", Live: true}, {ID: "b", Live: true}},
		Clusters: []MemberCluster{{Name: "c", Configured: true, Synced: true}},
		Gateways: []Gateway{{Cluster: "c", Namespace: "n", Name: "gw", Programmed: "True"}},
		Proxies:  []xds.Report{{Fleet: "c/n/gw", Proxy: "p", Connected: true}}}
}

// watchUntilFinal shows a Watch one view a second. It returns the final status, and the second at which it came.
func watchUntilFinal(t *testing.T, change func(v *View, second int)) (Status, int) {
	var w Watch
	for second := range 60 {
		v := healthyView()
		v.Knowledge.Time = watchStart.Add(time.Duration(second) * time.Second)
		change(&v, second)
		if s, final := w.Observe(v, v.Knowledge.Time); final {
			return s, second
		}
	}
	t.Fatal("the watch does not end")
	return Status{}, 0
}

func pendingAt(parent, message string) []Parent {
	return []Parent{{Parent: parent,
		Conditions: []Condition{{Type: "Programmed", Status: "False", Reason: "Pending", Message: message}}}}
}

func stopReplica(v *View) {
	v.Replicas[1].Live, v.Knowledge.Unknown = false, []string{"the report of replica b"}
}

func rolloutIn(state string) func(*View) {
	return func(v *View) { v.Clusters[0].Rollout = &Rollout{State: state} }
}

func unreadBy(r ClusterReplica) func(*View) {
	return func(v *View) { v.Clusters[0].Replicas = []ClusterReplica{r} }
}

func TestAStateIsAProblemOnlyIfItLasts(t *testing.T) {
	for name, c := range map[string]struct {
		state   func(*View)
		seconds int // after which it is a problem
	}{
		"an election":              {func(v *View) { v.Leader, v.Notice = "", "no quorum" }, 5},
		"a replica that has left":  {stopReplica, 20},
		"a replica that is silent": {func(v *View) { stopReplica(v); v.Replicas[1].LastHeard = watchStart }, 0},
		"a replica that is behind": {func(v *View) { stopReplica(v); v.Replicas[1].Trouble = "full" }, 5},
		"an Envoy that reconnects": {func(v *View) { v.Proxies[0].Connected = false }, 20},
		"an Envoy that lags":       {func(v *View) { v.Proxies[0].Waiting = []xds.Exception{{}} }, 5},
		"an Envoy that rejects":    {func(v *View) { v.Proxies[0].Rejected = []xds.Rejection{{}} }, 0},
		"no Envoy since a restart": {func(v *View) { v.Proxies = nil }, 20},
		"a route on its way":       {func(v *View) { v.Routes = []Route{{Parents: pendingAt("n/gw", "")}} }, 5},
		"a kind that is refused": {func(v *View) {
			v.Problems = []Problem{{Cluster: "c", File: "cluster c", Message: "429", Since: watchStart.Add(-time.Second)}}
		}, 4},
		"a wave that waits": {func(v *View) {
			v.Policies = []Policy{{Global: true, Ancestors: pendingAt("", "")}}
		}, 5},
		"a reader that lists":         {unreadBy(ClusterReplica{Since: watchStart.Add(-8 * time.Second)}), 12},
		"a reader that has failed":    {unreadBy(ClusterReplica{Reason: "403", Since: watchStart.Add(-time.Hour)}), 0},
		"replicas that stay mixed":    {rolloutIn("Waiting"), 20},
		"a stopped rollout":           {rolloutIn("Stopped"), 0},
		"a restart beside a problem":  {func(v *View) { stopReplica(v); v.Clusters[0].Paused = true }, 0},
		"a rollout without a replica": {func(v *View) { stopReplica(v); rolloutIn("Waiting")(v) }, 20},
	} {
		t.Run(name, func(t *testing.T) {
			s, at := watchUntilFinal(t, func(v *View, _ int) { c.state(v) })
			if s.Healthy || len(s.Findings) == 0 || at != c.seconds {
				t.Errorf("if it lasts, the findings are %q after %d s, want some after %d s", s.Findings, at, c.seconds)
			}
			s, at = watchUntilFinal(t, func(v *View, second int) {
				if second < c.seconds {
					c.state(v)
				}
			})
			if !s.Healthy || at != c.seconds {
				t.Errorf("if it ends, the findings are %q after %d s", s.Findings, at)
			}
		})
	}
}

func TestProgressIsANoticeAtOnce(t *testing.T) {
	for name, state := range map[string]func(*View){
		"Envoys are replaced": rolloutIn("Rolling"),
		"a cluster is queued": rolloutIn(RolloutQueued),
		"a wave soaks": func(v *View) {
			v.Policies = []Policy{{Global: true, Soaking: true, Ancestors: pendingAt("", "")}}
		},
	} {
		s, at := watchUntilFinal(t, func(v *View, _ int) { state(v) })
		if !s.Healthy || len(s.Findings) > 0 || len(s.Notices) != 1 || at > 0 {
			t.Errorf("%s: after %d s, the findings are %q, and the notices %q", name, at, s.Findings, s.Notices)
		}
		v := healthyView()
		state(&v)
		if Summarize(v).Healthy {
			t.Errorf("%s: status --timeout would not wait for it", name)
		}
	}
}

func TestARollingRestartIsHealthy(t *testing.T) {
	s, _ := watchUntilFinal(t, func(v *View, second int) {
		stopReplica(v)
		rolloutIn("Waiting")(v)
		v.Replicas[1].ID = fmt.Sprint("replica-", second/15)
		v.Knowledge.Unknown = []string{v.Replicas[1].ID}
		v.Routes = []Route{{Name: fmt.Sprint(second), Parents: pendingAt("n/gw", "")}}
	})
	if !s.Healthy || len(s.Notices) != 4 {
		t.Errorf("the findings are %q, and the notices %q", s.Findings, s.Notices)
	}
}

func TestWhatAnElectionHidesIsWatched(t *testing.T) {
	s, at := watchUntilFinal(t, func(v *View, second int) {
		if second < 3 {
			v.Leader = ""
		} else {
			stopReplica(v)
		}
	})
	if s.Healthy || at != 23 {
		t.Errorf("after %d s, the findings are %q", at, s.Findings)
	}
}

func TestAStartingGatewayTakesOneLine(t *testing.T) {
	v, same := healthyView(), pendingAt("n/gw/http", "no proxy")
	v.Gateways[0] = Gateway{Cluster: "c", Namespace: "n", Name: "gw", Reason: "Pending", Message: "no proxy",
		Listeners: []Listener{{Name: "http", Conditions: same[0].Conditions}}}
	v.Routes = []Route{{Cluster: "c", Name: "same", Parents: same},
		{Cluster: "c", Kind: "HTTPRoute", Namespace: "n", Name: "other", Parents: pendingAt("n/gw", "no slices")}}
	v.Policies = []Policy{{Cluster: "c", Kind: "AccessPolicy", Namespace: "n", Name: "p",
		Ancestors: pendingAt("AccessPolicy n/p", "wave")}}
	got := map[string]bool{}
	for _, f := range Summarize(v).Findings {
		got[f] = true
	}
	if len(got) != 3 || !got["Gateway n/gw: Pending: no proxy"] || !got["AccessPolicy n/p: Pending: wave"] ||
		!got["HTTPRoute n/other at n/gw: Pending: no slices"] {
		t.Errorf("the findings are %v", got)
	}
}

func TestGrownProxyIsOnlyANotice(t *testing.T) {
	s, second := watchUntilFinal(t, func(v *View, _ int) { v.Proxies[0].Grown = true })
	if !s.Healthy || second != 0 || len(s.Notices) != 1 || !strings.Contains(s.Notices[0], "p of c/n/gw is slow") {
		t.Errorf("after %d s: %+v", second, s)
	}
}

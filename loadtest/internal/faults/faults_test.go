// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"errors"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/result"
)

// untimed has limits that only end a test which hangs.
var untimed = timeLimits{finding: 5 * time.Minute, repair: 5 * time.Minute, request: 2 * time.Minute,
	heal: 5 * time.Minute}

// TestSomeFaults runs a few trials of the study, one after another on the same rig.
func TestSomeFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("starts API servers, replicas and Envoys: run without -short")
	}
	if err := machine.CheckSupport(); errors.Is(err, machine.ErrUnsupported) {
		t.Skip("NO FAULT WAS INJECTED: ", err)
	} else if err != nil {
		t.Fatal(err)
	}
	var plans []trialPlan
	for _, names := range [][]string{
		{"disk-read-only"}, {"disk-full-start"}, {"partition", "envoy-replaced"}, {"bit-page-count"},
	} {
		kinds, err := kindsNamed(names)
		if err != nil {
			t.Fatal(err)
		}
		plans = append(plans, trialPlan{number: len(plans) + 1, kinds: kinds, replicas: 3, leaderFault: len(plans) % 2})
	}
	program, err := build.Command(t.Context(), "fleetgate", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	s := startTestbed(t, program, untimed, 1, plans)
	judged := 0
	s.run(t.Context(), plans, 1, func(trial result.Trial, logs string) {
		printTrial(t.Output(), trial, logs)
		judged++
		if len(trial.Failures) > 0 || trial.Requests == 0 {
			t.Fail()
		}
	})
	if judged != len(plans) {
		t.Errorf("%d of %d trials were judged", judged, len(plans))
	}
}

func startTestbed(t *testing.T, program string, limits timeLimits, seed uint64, plans []trialPlan) *testbed {
	t.Helper()
	programs, err := findPrograms(t.Context(), program, "", plans)
	if err != nil {
		t.Fatal(err)
	}
	s, err := newTestbed(t.Context(), programs, limits, seed, plans)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.close)
	return s
}

func TestSchedules(t *testing.T) {
	all := allKinds()
	for seed := range uint64(50) {
		plans := scheduleTrials(seed, all, 500)
		drawn, faults, paired, long, five := map[string]bool{}, 0, 0, 0, 0
		for _, p := range plans {
			for _, k := range p.kinds {
				drawn[k.name] = true
			}
			faults, paired = faults+len(p.kinds), paired+len(p.kinds)/2*2
			long += int(p.minDuration / longFault)
			if p.replicas == 5 {
				five++
			}
			if p.losesMajority() && p.hasKind(func(k *kind) bool { return k.losesState }) {
				t.Errorf("seed %d: %s may need a person to recover the group", seed, p)
			}
		}
		if len(drawn) != len(all) || faults < 500 || 3*paired < faults || long == 0 || five == 0 {
			t.Errorf("seed %d: %d of %d kinds, %d faults, %d in pairs, %d long trials, %d with five replicas", seed,
				len(drawn), len(all), faults, paired, long, five)
		}
		short := scheduleTrials(seed, all, 100)
		same := func(a, b trialPlan) bool {
			return a.String() == b.String() && a.leaderFault == b.leaderFault && a.gap == b.gap
		}
		if !slices.EqualFunc(short, plans[:len(short)], same) {
			t.Errorf("seed %d: a trial depends on the count, so it cannot be repeated", seed)
		}
	}
}

func TestTenantsAreFoundInAViewWithoutNamespaces(t *testing.T) {
	r := &rig{tenants: &tenants{namespaces: spreadNamespaces("rig")}}
	p := &replica{dnsName: "one"}
	const start, half = "0000000000000000", "8000000000000000"
	v := api.View{Replicas: []api.Replica{{ID: "one", Raft: p.raftAddress()}}, Shards: []api.Shard{
		{ID: 1, Cluster: clusterName, From: start, To: half, Owner: "one"},
		{ID: 2, Cluster: clusterName, From: half, To: start, Owner: "two"}}}
	if got, want := r.tenantsOf(v, p), r.tenants.namespaces[:2]; !slices.Equal(got, want) {
		t.Errorf("the replica has the tenants %q, want %q", got, want)
	}
}

func TestFullListsAreToldFromOtherRequests(t *testing.T) {
	const routes = "/apis/gateway.networking.k8s.io/v1/httproutes"
	for url, want := range map[string]bool{
		routes + "?limit=500":                                  true,
		routes + "?watch=true":                                 true,
		routes + "?watch=true&sendInitialEvents=true":          true,
		"/api/v1/namespaces":                                   true,
		"/api/v1/namespaces/a/secrets":                         true,
		routes + "?limit=500&continue=x":                       false,
		routes + "?limit=1":                                    false,
		routes + "?watch=true&resourceVersion=7":               false,
		routes + "?watch=true&fieldSelector=metadata.name%3Da": false,
		"/api/v1/namespaces/a":                                 false,
		"/api/v1/namespaces/a/secrets/b":                       false,
		"/apis/apps/v1":                                        false,
		"/version":                                             false,
	} {
		if got := isFullList(httptest.NewRequest("GET", url, nil)); got != want {
			t.Errorf("%s is a full list: %v, want %v", url, got, want)
		}
	}
}

func TestMovesAndLeadersAreCounted(t *testing.T) {
	m := newChurnMeter(slog.New(slog.DiscardHandler))
	for _, step := range [][3]string{{"a", "a", "b"}, {"a", "a", ""}, {"b", "a", "b"}, {"b", "b", "b"}, {"b", "a", "c"}} {
		m.observe(api.View{Leader: step[0], Shards: []api.Shard{
			{ID: 1, Cluster: clusterName, Owner: step[1]}, {ID: 2, Cluster: quietClusterName, Owner: step[2]}}})
	}
	if c := m.takeCounts(); c.LeaderChanges != 1 || c.Moves[clusterName] != 2 || c.Moves[quietClusterName] != 1 {
		t.Errorf("the counts are %+v, want one leader, two moves at home and one elsewhere", c)
	}
	if c := m.takeCounts(); c.LeaderChanges+sumCounts(c.Moves) > 0 {
		t.Errorf("%+v is counted twice", c)
	}
}

func TestUnknownKindListsTheKinds(t *testing.T) {
	if _, err := kindsNamed([]string{"disk-ful"}); err == nil || !strings.Contains(err.Error(), "disk-full") {
		t.Errorf("the error is %v", err)
	}
}

func TestStatusesAreComparedWithRequests(t *testing.T) {
	route := func(status metav1.ConditionStatus, generation int64) objectStatus {
		return objectStatus{Parents: []objectStatus{{Conditions: []metav1.Condition{
			{Type: "Accepted", Status: metav1.ConditionTrue, ObservedGeneration: generation},
			{Type: "ResolvedRefs", Status: status, ObservedGeneration: generation}}}}}
	}
	for _, c := range []struct {
		name          string
		status        objectStatus
		works, agrees bool
	}{
		{"both work", route(metav1.ConditionTrue, 2), true, true},
		{"both fail", route(metav1.ConditionFalse, 2), false, true},
		{"the status is missing", objectStatus{}, true, false},
		{"the status is outdated", route(metav1.ConditionTrue, 1), true, false},
		{"only the status fails", route(metav1.ConditionFalse, 2), true, false},
		{"only the requests fail", route(metav1.ConditionTrue, 2), false, false},
	} {
		if err := c.status.check(c.works, 2); (err == nil) != c.agrees {
			t.Errorf("%s: the error is %v", c.name, err)
		}
	}
}

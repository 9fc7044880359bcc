// SPDX-License-Identifier: Apache-2.0

package drains

import (
	"context"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/rates"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestWhichRecordsHoldUpAWait(t *testing.T) {
	for name, c := range map[string]struct {
		records     dns.Progress
		drain, undo bool
	}{
		"a new leader":                 {dns.Progress{}, true, true},
		"not written":                  {dns.Progress{Known: true, Waiting: 1}, true, true},
		"not read":                     {dns.Progress{Known: true, Unread: 1}, true, true},
		"not in the zone":              {dns.Progress{Known: true, NotInZone: []string{"a.example"}}, true, true},
		"others cannot take over":      {dns.Progress{Known: true, Needed: []string{"a.example"}}, true, false},
		"it fails or differs":          {dns.Progress{Known: true, LeftOut: []string{"a.example"}}, false, true},
		"its Envoys are not ready":     {dns.Progress{Known: true, AwaitingEnvoys: 1}, false, true},
		"its API server is silent":     {dns.Progress{Known: true, AwaitingEnvoys: 1, Unconfirmed: true}, false, true},
		"no load balancer":             {dns.Progress{Known: true, FleetWithoutAddress: "a/ns/gw"}, false, true},
		"a last address":               {dns.Progress{Known: true, KeptOnDrainedCluster: 1}, false, false},
		"a problem of another cluster": {dns.Progress{Known: true, Problem: "refused"}, false, false},
	} {
		drain, undo := dnsPendingReason(c.records, 100), dnsPendingReason(c.records, 0)
		if (drain != "") != c.drain || (undo != "") != c.undo {
			t.Errorf("%s: a drain waits for %q, and its end for %q", name, drain, undo)
		}
	}
}

func TestUnknownIsNotAbsent(t *testing.T) {
	c, records := replicatest.NewCommitted(t), dns.Progress{}
	c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Newest}})
	calls := Calls{Store: c.DB, Pipeline: servingtest.Pipeline(t, c, nil), HasReports: func() bool { return true },
		Set:       func(context.Context, string, int, bool) error { return nil },
		Converged: func(string, uint64, record.Key) status.Convergence { return status.Convergence{} },
		Lagging:   func(string, uint64) int { return 0 },
		DNS:       func(string) dns.Progress { return records },
		Totals: func(_ context.Context, fleets []string, _ string) []rates.Totals {
			return make([]rates.Totals, len(fleets))
		}}
	expect := func(cluster, want string) api.DrainProgress {
		t.Helper()
		if err := calls.Pipeline.Await(t.Context(), c.DB.Applied()); err != nil {
			t.Fatal(err)
		}
		result, badResult := calls.drain(t.Context(), api.ClusterDrainRequest{Cluster: cluster, Percent: 100, Force: true})
		progress, badProgress := calls.progress(t.Context(), api.ClusterRequest{Cluster: cluster})
		if badResult != nil || badProgress != nil || strings.Join(result.Unknown, "; ") != want ||
			strings.Join(progress.Unknown, "; ") != want {
			t.Errorf("want %q, got %+v, %v and %+v, %v", want, result, badResult, progress, badProgress)
		}
		return progress
	}
	c.Put(strings.Replace(replicatest.GatewayWith("80"), "name: gw,",
		`name: gw, annotations: {fleetgate.io/dns: "true"},`, 1))
	expect("other", "these clusters have not been read: dev")
	c.FinishSweep()
	expect("other", "")
	expect("dev", "its Gateways take part in DNS, but the leader has no --dns-domains")
	records = dns.Progress{Enabled: true, Known: true, Unmanaged: 2}
	expect("dev", "the leader's --dns-domains lacks 2 hostnames that have its address")
	for i, state := range []dns.Progress{{Known: true}, {}, {Known: true, InDNS: []string{"a.example"}},
		{Known: true, Cached: true}, {Known: true, Unmanaged: 1}, {Known: true, Unused: []string{"a.example"}}} {
		records, records.Enabled = state, true
		if err := calls.CheckRemoval("dev"); (err != nil) != (i > 0) {
			t.Errorf("a removal with %+v: %v", records, err)
		}
	}
	records = dns.Progress{Enabled: true, Known: true, Fleets: []string{"dev/default/gw"}}
	if got := expect("dev", ""); got.Proxies != (api.Count{Total: 1}) {
		t.Errorf("Envoys that others run may serve without a connection, but the proxies are %+v", got.Proxies)
	}
}

func TestADrainNamesTheDestinationsThatItCannotJudge(t *testing.T) {
	c := replicatest.NewCommitted(t)
	c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Newest}})
	c.Put(replicatest.GatewayWith("80"))
	c.FinishSweep()
	const silent, answers, withoutAgents = "dev/default/gw", "dev/default/answers", "dev/default/own"
	for _, fleet := range []string{silent, answers} {
		c.Apply(store.Command{Fleet: &store.Fleet{Name: fleet, Provisioned: true, Proxies: []string{"pod"}}})
	}
	calls := Calls{Store: c.DB, Pipeline: servingtest.Pipeline(t, c, nil),
		Set: func(context.Context, string, int, bool) error { return nil },
		DNS: func(string) dns.Progress { return dns.Progress{Enabled: true, Known: true} },
		Destinations: func(string) map[string]dns.Destination {
			return map[string]dns.Destination{"a.example": {Fleets: []string{silent, answers, withoutAgents}}}
		},
		Failures: func(context.Context, []string) map[string][]traffic.ProviderFailure {
			return map[string][]traffic.ProviderFailure{answers: nil}
		}}
	if err := calls.Pipeline.Await(t.Context(), c.DB.Applied()); err != nil {
		t.Fatal(err)
	}
	got, err := calls.drain(t.Context(), api.ClusterDrainRequest{Cluster: "other", Percent: 100})
	if err != nil || len(got.Unknown) != 1 || !strings.Contains(got.Unknown[0], silent) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestAForcedDrainNamesTheHostnamesThatLoseChecks(t *testing.T) {
	c := replicatest.NewCommitted(t)
	c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Newest}})
	records := dns.Progress{Enabled: true, Known: true, MovedByForce: []string{"b.example", "a.example"}}
	calls := Calls{Store: c.DB, Pipeline: servingtest.Pipeline(t, c, nil),
		DNS: func(string) dns.Progress { return records },
		Set: func(context.Context, string, int, bool) error {
			records.MovedByForce = nil // The records follow at once.
			return nil
		}}
	if err := calls.Pipeline.Await(t.Context(), c.DB.Applied()); err != nil {
		t.Fatal(err)
	}
	got, err := calls.drain(t.Context(), api.ClusterDrainRequest{Cluster: "dev", Percent: 100, Force: true})
	if err != nil || strings.Join(got.Unprotected, " ") != "a.example b.example" {
		t.Errorf("%+v, %v", got, err)
	}
}

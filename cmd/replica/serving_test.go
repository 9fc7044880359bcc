package replica

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// Before the cluster was read completely, a status would claim that there are no routes, and a fleet would lose the
// ports of ListenerSets.
func TestNothingIsSaidOrChangedOfAHalfReadCluster(t *testing.T) {
	c := replicatest.NewCommitted(t)
	var touched []record.Key
	r := &replica{db: c.DB, log: slog.New(slog.DiscardHandler),
		pipe: servingtest.Pipeline(t, c, func(keys []record.Key) { touched = append(touched, keys...) })}
	served := func() {
		if err := r.pipe.Await(t.Context(), c.DB.Applied()); err != nil {
			t.Fatal(err)
		}
	}
	c.Put(replicatest.GatewayWith("8080"))
	served()
	gateway, class := gatewayKey(replicatest.Cluster, "default", "gw"),
		record.Key{Cluster: replicatest.Cluster, Kind: record.KindClass,
			Name: "envoy"}
	known := func() []bool {
		_, a := r.Gateway(gateway)
		_, b := r.Class(class)
		_, decision := r.decide(replicatest.Cluster, "default", "gw")
		return []bool{a, b, decision == fleet.Run}
	}
	if got := known(); slices.Contains(got, true) {
		t.Errorf("before the sweep ended: Gateway, class, fleet = %v", got)
	}
	touched = nil
	c.Swept()
	served()
	if got := known(); slices.Contains(got, false) {
		t.Errorf("afterwards: Gateway, class, fleet = %v", got)
	}
	if !slices.Contains(touched, gateway) || !slices.Contains(touched, class) {
		t.Errorf("the objects that had to wait are not reconciled; only these are: %v", touched)
	}
}

// TestEastWestNamespace: east-west Gateways belong in the namespace that registration creates.
func TestEastWestNamespace(t *testing.T) {
	if translate.SystemNamespace != registration.Namespace {
		t.Errorf("namespace %s, want %s", translate.SystemNamespace, registration.Namespace)
	}
}

// TestReplacedProxiesAreNotMissed: for a minute after each rollout, `fleetgate status` named the Envoys that it had
// replaced, and failed.
func TestReplacedProxiesAreNotMissed(t *testing.T) {
	fleets := map[string]store.Fleet{
		"c/ns/ours":   {Provisioned: true, Proxies: []string{"new", "lost"}},
		"c/ns/theirs": {},
	}
	got := withoutReplaced([]xds.Report{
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

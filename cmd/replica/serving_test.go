package replica

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/xds"
)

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

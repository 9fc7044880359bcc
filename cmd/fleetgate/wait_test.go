package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// TestTimeoutIsForTheWholeWait: if the first object uses up the timeout, the second is checked once, without a timeout
// of its own.
func TestTimeoutIsForTheWholeWait(t *testing.T) {
	file := filepath.Join(t.TempDir(), "routes.yaml")
	const route = "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {namespace: shop, name: " +
		"%s}\nspec: {}\n---\n"
	if err := os.WriteFile(file, fmt.Appendf(nil, route+route, "first", "second"), 0o600); err != nil {
		t.Fatal(err)
	}
	reads := 0
	world := terminal{out: io.Discard, err: io.Discard, getenv: func(string) string { return "" },
		now: func() time.Time {
			reads++
			return time.Unix(0, 0).Add(time.Duration(reads) * time.Hour)
		}}
	f := waitFlags{files: []string{file}, condition: "live"}
	targets, err := f.targets(nil, &replicaClient{terminal: world})
	if err != nil {
		t.Fatal(err)
	}
	live := api.Condition{Type: api.ConditionProgrammed, Status: "True", ObservedGeneration: 1}
	v := api.View{APIVersion: api.Version, Leader: "a",
		Routes: []api.Route{{Cluster: "dev", Kind: "HTTPRoute", Namespace: "shop", Name: "first", Generation: 1,
			Parents:     []api.Parent{{Parent: "shop/g", Conditions: []api.Condition{live}}},
			MemberState: api.MemberState{Newest: 1, SpecHash: targets[0].Spec}}}}
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(v)
	}))
	defer replica.Close()
	root := newRootCommand(world)
	root.SetArgs([]string{"wait", "-f", file, "--timeout", "1h", "--server", replica.Listener.Addr().String()})
	if err := root.ExecuteContext(t.Context()); err == nil ||
		!strings.Contains(err.Error(), "httproute/second is not live after 1h0m0s") {
		t.Errorf("waiting ended with: %v", err)
	}
}

func TestWaitNeedsPodsOnlyIfAsked(t *testing.T) {
	live := api.Condition{Type: api.ConditionProgrammed, Status: "True", ObservedGeneration: 1}
	v := api.View{APIVersion: api.Version, Leader: "a",
		Routes: []api.Route{{Cluster: "dev", Kind: "HTTPRoute", Namespace: "shop", Name: "idle", Generation: 1,
			Parents:     []api.Parent{{Parent: "shop/g", Conditions: []api.Condition{live}}},
			MemberState: api.MemberState{Newest: 1}, Failure: &api.Finding{Reason: "NoEndpoints"}}}}
	for flags, reached := range map[string]bool{"": true, "--pods": false, "--pods --for rollback": true} {
		v.Routes[0].RolledBack, v.Routes[0].Proxies = "", &api.Count{Good: 1, Total: 1}
		if strings.HasSuffix(flags, "rollback") {
			v.Routes[0].RolledBack = "generation 1 is served"
		}
		replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(v)
		}))
		root := newRootCommand(terminal{out: io.Discard, err: io.Discard, getenv: func(string) string { return "" },
			now: time.Now})
		root.SetArgs(append(strings.Fields("wait httproute/idle --timeout 0 "+flags),
			"--server", replica.Listener.Addr().String()))
		if err := root.ExecuteContext(t.Context()); (err == nil) != reached {
			t.Errorf("with the flags %q, waiting ended with: %v", flags, err)
		}
		replica.Close()
	}
}

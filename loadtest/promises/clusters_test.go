package promises

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
)

const clusterManifests = `apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: fleetgate}
spec: {controllerName: fleetgate.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {namespace: shop, name: %s}
spec: {gatewayClassName: fleetgate, listeners: [{name: http, port: 8080, protocol: HTTP}]}
`

// command runs fleetgate against the replica, and returns its output and exit code.
func (s *serving) command(args ...string) (out string, code int) {
	return fleetgate(s.t, s.flags["admin-listen"], args...)
}

// fleetgate runs a command against replicas.
func fleetgate(t *testing.T, servers string, args ...string) (out string, code int) {
	t.Helper()
	bin, err := build()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(bin, append(args, "--server", servers)...)
	cmd.Env = environ(t)
	b, _ := cmd.CombinedOutput()
	return string(b), cmd.ProcessState.ExitCode()
}

// says waits until a command prints a text or, if the text begins with "!", no longer prints it.
func (s *serving) says(text string, args ...string) {
	s.t.Helper()
	text, not := strings.CutPrefix(text, "!")
	last, said := "", false
	defer func() {
		if !said {
			s.t.Logf("it says:\n%s", last)
		}
	}()
	devtest.Until(s.t, fmt.Sprintf("fleetgate %s says %q (not: %t)", strings.Join(args, " "), text, not),
		apiserver.Patience, func() bool {
			last, _ = s.command(args...)
			said = strings.Contains(last, text) != not
			return said
		})
}

// TestClustersAreApart: a missing kubeconfig affects only its own cluster, and is reported. A cluster that is removed
// from the configuration is still served until an operator removes it from the group. After that, nothing remains of
// it.
func TestClustersAreApart(t *testing.T) {
	long(t)
	s := newServing(t)
	configured := func(names ...string) {
		text := "cluster:\n- {name: broken, kubeconfig: " + filepath.Join(s.dir, "missing") + "}\n"
		for _, name := range names {
			text += fmt.Sprintf("- {name: %s, dir: %s, status-dir: %s}\n", name, filepath.Join(s.dir, name),
				filepath.Join(s.dir, name+"-status"))
		}
		s.flags["config"] = filepath.Join(s.dir, "serve.yaml")
		if err := os.WriteFile(s.flags["config"], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"east", "west"} {
		if err := os.MkdirAll(filepath.Join(s.dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(s.dir, name, "gateway.yaml"),
			fmt.Appendf(nil, clusterManifests, name+"-gateway"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	configured("east", "west")
	s.begin()
	s.up()
	s.says("east-gateway", "gateway", "list")
	s.says("west-gateway", "gateway", "list")
	s.says("member cluster broken has not been read", "status")
	s.stop()
	configured("east")
	s.begin()
	s.up()
	s.says("fleetgate cluster remove west", "status")
	s.says("west-gateway", "gateway", "list")
	if out, code := s.command("cluster", "remove", "east", "--yes"); code != 1 ||
		!strings.Contains(out, "still configured") {
		t.Errorf("removing a configured cluster ends with %d: %s", code, out)
	}
	if out, code := s.command("cluster", "remove", "west", "--yes"); code != 0 {
		t.Fatalf("removing a cluster ends with %d: %s", code, out)
	}
	s.says("!west", "status")
	s.says("!west", "gateway", "list")
	s.says("!west", "cluster", "list")
	s.says("east-gateway", "gateway", "list")
}

// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"slices"
	"strings"
	"testing"
)

const heldBy = "gateway-exists-finalizer.gateway.networking.k8s.io"

// TestUninstall deletes the installation while a GatewayClass is in use and held by Fleetgate's finalizer, in each
// order that a user might choose. No deletion may hang, nothing of the installation may remain, and a new installation
// must succeed: each order begins with one.
func TestUninstall(t *testing.T) {
	t.Parallel()
	b := start(t)
	for _, order := range []struct {
		name   string
		delete func(bench)
	}{
		{"the file at once", deletesFile},
		{"the class before the file", func(b bench) {
			b.kubectl("delete", "gc", "fleetgate", "--wait=false")
			b.shows([]string{heldBy, "deletionTimestamp"}, "get", "gc", "fleetgate", "-o", "yaml")
			deletesFile(b)
		}},
		{"the namespace before all else, the Gateways last", deletesNamespace},
		{"as the manual says, with crashed replicas", func(b bench) {
			crashesReplicas(b)
			b.followsSection(section{page: "install.md", heading: "## Uninstall without Helm",
				replace: []string{"install.yaml", "install-with-gateway-api.yaml"}})
		}},
	} {
		if !t.Run(order.name, func(t *testing.T) {
			b := bench{t, b.r, b.c}
			inUse(b)
			order.delete(b)
			nothingLeft(b)
		}) {
			out, _ := b.try("get", "pods,sa,gatewayclasses,gateways,crd,ns,clusterroles,clusterrolebindings", "-A",
				"-o", "custom-columns=K:.kind,N:.metadata.name,D:.metadata.deletionTimestamp,F:.metadata.finalizers")
			t.Fatal(out)
		}
	}
	t.Run("Helm, with crashed replicas and then with healthy ones", func(t *testing.T) {
		if out, err := (bench{t, b.r, b.c}).shell(readmePrelude + operatorPrelude + uninstallsWithHelm); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	})
}

// uninstallsWithHelm: neither uninstall waits for a replica. After the first, check names what remains, and the next
// installation starts. The second leaves no finalizer and no permission.
const uninstallsWithHelm = `
set -ex
soon() { for _ in $(seq 240); do "$@" && return; sleep 1; done; return 1; }
says() { local out; out=$("${@:2}" 2>&1) || true; echo "$out"; grep -qE "$1" <<<"$out"; }
silent() { local out; out=$("$@") && [ -z "$out" ]; }
home() { kubectl --context c1 -n fleetgate-system "$@"; }
release() { helm --kube-context c1 -n fleetgate-system "$@"; }
install() {
	release install fleetgate deploy/chart --create-namespace --set replicas=1
	home rollout status statefulset/fleetgate --timeout 4m
}
finalizers() { home get "$@" -o 'jsonpath={..finalizers}'; }
revoked() { local all; all=$(home get clusterrolebindings,rolebindings -A -o name) && ! grep fleetgate <<<"$all"; }

home apply --server-side -f 'deploy/crds/gateway.networking.k8s.io_*.yaml'
install
soon kubectl --context c1 apply -f deploy/examples/kubernetes/class.yaml -f deploy/examples/kubernetes/gateway.yaml
soon says gateway-exists finalizers gatewayclass/fleetgate
silent finalizers serviceaccount/fleetgate clusterrolebinding/fleetgate-release

release upgrade fleetgate deploy/chart --reuse-values --set 'extraArgs={--no-such-flag}'
soon says 'unknown flag' home logs fleetgate-0
release uninstall fleetgate --wait --timeout 4m
says 'patch gatewayclass fleetgate' fleetgate --context c1 check
says 'delete clusterrolebindings fleetgate-release$' fleetgate --context c1 check
soon silent home get pods -o name

install
soon home get clusterrole fleetgate-release
soon fleetgate --context c1 wait gateway/nginx-gateway
release uninstall fleetgate --wait --timeout 4m
soon silent finalizers gatewayclass/fleetgate
soon revoked
`

// inUse installs Fleetgate, and creates a GatewayClass and a Gateway.
func inUse(b bench) {
	b.Helper()
	installs(b)
	b.kubectl("apply", "-f", examples+"class.yaml", "-f", examples+"gateway.yaml")
	b.wait("gtw/nginx-gateway", "condition=programmed")
	b.wait("gc/fleetgate", "jsonpath={.metadata.finalizers[0]}="+heldBy)
}

func deletesFile(b bench) {
	b.kubectl("delete", "-f", deploy+"install-with-gateway-api.yaml", patience)
}

// crashesReplicas replaces all replicas by ones that cannot start, so that only the user can remove the finalizers.
func crashesReplicas(b bench) {
	b.kubectl("-n", "fleetgate-system", "patch", "statefulset/fleetgate", "--type=json", "-p", `[
		{"op": "replace", "path": "/spec/updateStrategy", "value": {"type": "OnDelete"}},
		{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--no-such-flag"}]`)
	b.kubectl("-n", "fleetgate-system", "wait", "statefulset/fleetgate", "--for=jsonpath={.status.observedGeneration}=2",
		patience)
	b.kubectl("-n", "fleetgate-system", "delete", "pods", "--all", patience)
	for _, held := range []string{"serviceaccount/fleetgate", "clusterrolebinding/fleetgate-release", "gc/fleetgate"} {
		b.shows([]string{"finalizers:"}, "-n", "fleetgate-system", "get", held, "-o", "yaml")
	}
}

// deletesNamespace: the fleet continues to serve, and later deletions do not wait for the missing replicas.
func deletesNamespace(b bench) {
	b.kubectl("apply", "-f", examples+"app.yaml", "-f", examples+"route.yaml")
	address := b.address("nginx-gateway") + ":8080"
	b.eventually("the welcome page", address, "localhost", isWelcome)
	b.kubectl("delete", "namespace", "fleetgate-system", patience)
	b.eventually("the welcome page without replicas", address, "localhost", isWelcome)
	b.kubectl("delete", "gc", "fleetgate", patience)
	b.kubectl("delete", "gtw", "nginx-gateway", patience)
	b.kubectl("delete", "-f", examples+"app.yaml", "-f", examples+"route.yaml", patience)
	b.kubectl("delete", "--ignore-not-found", "-f", deploy+"install-with-gateway-api.yaml", patience)
}

// nothingLeft waits until all objects of the installation are deleted, including those that the garbage collector
// deletes. It ignores fleets, which are deleted with their Gateways: the garbage collector starts to track a kind only
// half a minute after its CRD was created, which is too late for this test.
func nothingLeft(b bench) {
	b.Helper()
	const kinds = "crd,ns,clusterroles,clusterrolebindings,flowschemas,prioritylevelconfigurations"
	b.until("nothing is left of the install", func() bool {
		return !slices.ContainsFunc(strings.Fields(b.kubectl("get", kinds, "-A", "-o", "name")),
			func(name string) bool {
				return strings.Contains(name, "fleetgate") || strings.Contains(name, "gateway.networking")
			})
	})
}

// SPDX-License-Identifier: Apache-2.0

package deploy_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// operator runs helm and kubectl against an API server. It has no controllers, so no pod starts.
type operator struct {
	*testing.T
	kubeconfig string
}

// TestReleases installs, upgrades and uninstalls the chart. The subtests build on each other.
func TestReleases(t *testing.T) {
	t.Parallel()
	server := apiserver.Start(t)
	server.WaitFor("the namespace by which the chart knows that it sees a cluster", func() bool {
		return server.Do("GET", "/api/v1/namespaces/kube-system", "", "", nil) == nil
	})
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(kubeconfig, []byte(server.Kubeconfig(apiserver.AdminToken)), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name string
		do   func(operator)
	}{
		{"a new release is in its own namespace", operator.installsInOwnNamespace},
		{"the cluster commands find it there", operator.findsInstallation},
		{"it is scaled, also after kubectl scale", operator.scales},
		{"an uninstall keeps EnvoyFleets", operator.keepsEnvoyFleets},
		{"the last release keeps its values and strands no voter", operator.upgradesLastRelease},
		{"a release of the earlier chart stays where it is", operator.upgradesEarlierChart},
		{"a namespace that exists is used and left alone", operator.usesExistingNamespace},
		{"an account that is being deleted stops an install", operator.refusesDeletedAccount},
		{"the example for cert-manager keeps tenants out", func(o operator) { o.admitsOnlySolvers(server) }},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.do(operator{t, kubeconfig}) }) {
			return
		}
	}
}

// command returns a command line of helm or kubectl. Its words contain no spaces.
func (o operator) command(line string) *exec.Cmd {
	words := append(strings.Fields(line), "--kubeconfig", o.kubeconfig)
	program := map[string]func(*testing.T, ...string) *exec.Cmd{"helm": helm, "kubectl": kubectl}[words[0]]
	cmd := program(o.T, words[1:]...)
	cmd.Env = append(os.Environ(), "HOME="+filepath.Dir(o.kubeconfig))
	return cmd
}

func (o operator) run(line string) string {
	o.Helper()
	return string(bytes.TrimSpace(output(o.T, o.command(line))))
}

func (o operator) prints(line, want string) {
	o.Helper()
	if got := o.run(line); got != want {
		o.Fatalf("%s prints %q, want %q", line, got, want)
	}
}

func (o operator) fails(line, want string) {
	o.Helper()
	if out, err := o.command(line).CombinedOutput(); err == nil || !bytes.Contains(out, []byte(want)) {
		o.Fatalf("%s: %v, want an error with %q:\n%s", line, err, want, out)
	}
}

func (o operator) isIn(namespace string) {
	o.Helper()
	o.prints("kubectl get statefulsets -A -o jsonpath={.items[*].metadata.namespace}", namespace)
}

// keeps checks that objects exist and are not being deleted.
func (o operator) keeps(objects string) {
	o.Helper()
	o.prints("kubectl get "+objects+" -o jsonpath={..deletionTimestamp}", "")
}

const crd = "crd/envoyfleets.fleetgate.io crd/accesspolicies.fleetgate.io crd/trafficpolicies.fleetgate.io " +
	"crd/routefilters.fleetgate.io"

// binding is deleted by the replicas as they stop, and none runs here.
const binding = "clusterrolebinding/fleetgate-release"

func (o operator) installsInOwnNamespace() {
	o.run("helm install fleetgate chart -n gateways --create-namespace --set xdsService.enabled=true")
	o.isIn("gateways")
	if manifest := o.run("helm get manifest fleetgate -n gateways"); strings.Contains(manifest, "fleetgate-system") {
		o.Errorf("the release names fleetgate-system:\n%s", manifest)
	}
	o.fails("helm upgrade fleetgate chart -n gateways --set namespace=elsewhere", "cannot move to elsewhere")
}

func (o operator) findsInstallation() {
	person, err := registration.Open(o.kubeconfig, "")
	if err != nil {
		o.Fatal(err)
	}
	if _, err := person.Apply(o.Context(), scope.Scope{}); err != nil {
		o.Fatal(err)
	}
	o.prints("kubectl get clusterrolebinding/fleetgate-member -o jsonpath={.subjects[*].namespace}", "gateways")
	o.prints("kubectl -n gateways get rolebinding/fleetgate-token -o jsonpath={.subjects[*].namespace}", "gateways")
	var upgrade registration.Upgrade
	if err := person.PlanManifests(o.Context(), &upgrade, scope.Scope{}); err != nil || len(upgrade.Changes) > 0 {
		o.Errorf("cluster upgrade would change the installation: %v, %v", upgrade.Changes, err)
	}
	uid := o.run("kubectl get namespace/kube-system -o jsonpath={.metadata.uid}")
	if err := person.RemoveFrom(o.Context(), uid); err == nil || !strings.Contains(err.Error(), "itself runs") {
		o.Errorf("cluster remove does not see the installation: %v", err)
	}
	kubeconfig, err := person.Kubeconfig(o.Context(), "")
	if err != nil {
		o.Fatal(err)
	}
	access, err := kubeclient.ParseKubeconfig(kubeconfig)
	if namespace, _ := access.Account(); err != nil || namespace != "gateways" {
		o.Errorf("voters would get a token of namespace %q: %v", namespace, err)
	}
}

func (o operator) scales() {
	const upgrade = "helm upgrade fleetgate chart -n gateways --reuse-values "
	const replicas = "kubectl -n gateways get statefulset/fleetgate -o jsonpath={.spec.replicas}"
	o.run(upgrade + "--set replicas=5")
	o.prints(replicas, "5")
	o.run("kubectl -n gateways scale statefulset/fleetgate --replicas=7")
	o.run(upgrade + "--set replicas=3 --force-conflicts")
	o.prints(replicas, "3")
}

func (o operator) keepsEnvoyFleets() {
	create := o.command("kubectl create -f -")
	create.Stdin = strings.NewReader("apiVersion: fleetgate.io/v1alpha1\nkind: EnvoyFleet\nmetadata: {name: a}\nspec: {}")
	output(o.T, create)
	o.run("helm uninstall fleetgate -n gateways")
	o.isIn("")
	o.keeps(crd + " envoyfleet/a namespace/gateways " + binding)
	o.keeps("serviceaccount/fleetgate -n gateways")
	o.run("kubectl delete " + crd + " " + binding)
}

func (o operator) upgradesEarlierChart() {
	o.run("helm install fleetgate " + o.earlierChart("7663c32") + "/chart -n other --create-namespace")
	o.run("kubectl -n fleetgate-system create configmap fleetgate-group") // as the first replica does

	o.run("helm upgrade fleetgate chart -n other --reuse-values")
	o.isIn("fleetgate-system")
	o.run("helm uninstall fleetgate -n other")
	o.keeps(crd + " namespace/fleetgate-system")

	o.run("kubectl annotate " + binding + " fleetgate.io/installed-") // as a replica does before it deletes the binding
	o.run("helm install fleetgate chart -n other")
	o.isIn("fleetgate-system")
	o.marksBindingLast()
	o.run("helm uninstall fleetgate -n other")
	o.run("kubectl delete -n fleetgate-system serviceaccount/fleetgate " + crd + " " + binding)
}

// marksBindingLast checks what keeps a replica of the earlier installation from deleting the binding. The versions of
// this API server are the revisions of its etcd.
func (o operator) marksBindingLast() {
	got := o.run("kubectl get clusterrolebinding/fleetgate-hold " + binding + ` --no-headers -o ` +
		`custom-columns=V:.metadata.resourceVersion,M:.metadata.annotations.fleetgate\.io/installed`)
	var hold, release int
	if _, err := fmt.Sscanf(strings.Join(strings.Fields(got), " "), "%d <none> %d true", &hold, &release); err != nil ||
		release < hold {
		o.Errorf("the binding was not marked after fleetgate-hold was created (%v):\n%s", err, got)
	}
}

func (o operator) usesExistingNamespace() {
	o.run("kubectl -n fleetgate-system delete configmap fleetgate-group")
	o.run("helm install fleetgate chart")
	o.isIn("fleetgate-system")
	o.run("helm uninstall fleetgate")
	o.keeps("namespace/fleetgate-system")
}

func (o operator) refusesDeletedAccount() {
	const account = "kubectl -n fleetgate-system %s serviceaccount fleetgate"
	o.run(fmt.Sprintf(account, "patch") + ` -p {"metadata":{"finalizers":["fleetgate.io/holds-gatewayclasses"]}}`)
	o.run(fmt.Sprintf(account, "delete --wait=false"))
	o.fails("helm install fleetgate chart --take-ownership", "fleetgate check prints")
}

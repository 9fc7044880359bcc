package promises

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// command runs fleetgate against the replicas, and returns its output and exit code.
func (r *rig) command(args ...string) (out string, code int) {
	return fleetgate(r.t, strings.Join(r.adminAddresses(), ","), args...)
}

// says waits until a command prints a text.
func (r *rig) says(text string, args ...string) {
	r.t.Helper()
	last := ""
	defer func() {
		if r.t.Failed() {
			r.t.Log(last)
		}
	}()
	r.until("fleetgate "+strings.Join(args, " ")+" says "+text, soon, func() bool {
		last, _ = r.command(args...)
		return strings.Contains(last, text)
	})
}

// register registers a cluster with the credentials of its administrator, which work in any cluster of the test.
func (r *rig) register(name string) {
	r.t.Helper()
	kubeconfig, err := os.ReadFile(getenv(r.t, "KUBECONFIG"))
	if err != nil {
		r.t.Fatal(err)
	}
	body, err := json.Marshal(map[string]string{"cluster": name, "kubeconfig": string(kubeconfig)})
	if err != nil {
		r.t.Fatal(err)
	}
	resp, err := patient.Post("http://"+r.adminAddresses()[0]+"/v1/clusters/register", "application/json",
		strings.NewReader(string(body)))
	if err != nil || resp.StatusCode != http.StatusOK {
		r.t.Fatalf("registering a cluster: %v, %v", resp, err)
	}
	_ = resp.Body.Close()
}

const strangersAccount = "/api/v1/namespaces/default/serviceaccounts/fleet"

// TestRegisteredClusterIsNoOther: every replica reads a registered cluster, so that any of them can lead. If another
// cluster answers at its address, the Gateways of the registered cluster are still served, and nothing is changed in
// the other cluster, not even when the registered one is removed.
func TestRegisteredClusterIsNoOther(t *testing.T) {
	long(t)
	east := apiserver.Start(t)
	east.InstallCRDs()
	east.Apply(apiserver.GatewayPath("", "gatewayclasses", "fleetgate"), apiserver.GatewayClass)
	east.Apply(apiserver.GatewayPath("default", "gateways", "east-gateway"), gatewayNamed("east-gateway"))
	personWith(t, map[string]*apiserver.Server{"east": east})
	r := start(t, map[string]string{"gateway.yaml": base})
	r.register("east")
	r.says("east-gateway", "gateway", "list")
	r.until("every replica has read the cluster", soon, func() bool {
		out, _ := r.command("cluster", "show", "east", "-o", "json")
		return strings.Count(out, `"synced": true`) == 4 // each replica, and all of them
	})

	v := r.awaitView()
	leader := v.Leader[:strings.LastIndex(v.Leader, "-")]
	if err := syscall.Kill(r.pidsOf(leader)[0], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	east.Apply(apiserver.GatewayPath("default", "gateways", "east-later"), gatewayNamed("east-later"))
	r.says("east-later", "gateway", "list")

	east.Become(east.StartEtcd("other"))
	east.Apply(strangersAccount, `{"apiVersion":"v1","kind":"ServiceAccount","metadata":{"name":"fleet",
		"namespace":"default","labels":{"app.kubernetes.io/managed-by":"fleetgate"}}}`)
	r.says("another cluster answers", "status")
	r.says("east-gateway", "gateway", "list")
	if out, code := r.command("cluster", "remove", "east", "--yes"); code != 0 ||
		!strings.Contains(out, "another cluster") {
		t.Errorf("removing it ends with %d:\n%s", code, out)
	}
	if err := east.Do("GET", strangersAccount, "", "", nil); err != nil {
		t.Errorf("the other cluster was changed: %v", err)
	}
}

// TestARecreatedClusterIsAccepted: a cluster from the configuration was recreated, and the replica has kept its volume.
// Nothing changes until an operator names the new cluster, and a mass deletion needs a confirmation of its own.
func TestARecreatedClusterIsAccepted(t *testing.T) {
	long(t)
	east := apiserver.Start(t)
	fill := func(gateway string, routes int) {
		east.InstallCRDs()
		east.Apply(apiserver.GatewayPath("", "gatewayclasses", "fleetgate"), apiserver.GatewayClass)
		east.Apply(apiserver.GatewayPath("default", "gateways", gateway), gatewayNamed(gateway))
		for i := range routes {
			name := fmt.Sprint("route-", i)
			east.Apply(apiserver.GatewayPath("default", "httproutes", name), fmt.Sprintf(`{"kind": "HTTPRoute",
				"apiVersion": "gateway.networking.k8s.io/v1", "metadata": {"name": %q},
				"spec": {"parentRefs": [{"name": %q}]}}`, name, gateway))
		}
	}
	fill("first-gateway", 20)
	s := newServing(t)
	kubeconfig := filepath.Join(s.dir, "east.yaml")
	save(t, kubeconfig, east.Kubeconfig(apiserver.AdminToken))
	s.flags["config"] = filepath.Join(s.dir, "serve.yaml")
	save(t, s.flags["config"], "cluster: [{name: east, kubeconfig: "+kubeconfig+"}]\n")
	s.begin()
	s.up()
	s.says("route-19", "route", "list")
	resume := func(want int, args ...string) {
		t.Helper()
		if out, code := s.command(append([]string{"cluster", "resume", "east"}, args...)...); code != want {
			t.Fatalf("resuming with %q ends with %d:\n%s", args, code, out)
		}
	}
	recreate := func(etcd, gateway string, routes int) (uid string) {
		east.Become(east.StartEtcd(etcd))
		fill(gateway, routes)
		found, err := kubeclient.Identify(t.Context(), east.Config(apiserver.AdminToken))
		if err != nil {
			t.Fatal(err)
		}
		return string(found)
	}
	east.WaitFor("a pause, which needs the UID in the store", func() bool {
		_, code := s.command("cluster", "pause", "east")
		return code == 0
	})

	// The replica runs all the time, and the new cluster has the same routes.
	uid := recreate("second", "second-gateway", 20)
	s.says("fleetgate cluster resume NAME --uid "+uid, "status")
	resume(0, "--yes")
	s.says("another cluster answers", "cluster", "resume", "east", "--yes")
	resume(1, "--uid", "mistyped")
	resume(0, "--uid", uid, "--dry-run")
	s.says("--uid "+uid, "cluster", "check", "east", "-o", "json")
	s.says("another cluster answers", "status")
	s.says("!second-gateway", "gateway", "list")
	resume(0, "--uid", uid)
	s.says("second-gateway", "gateway", "list")
	s.says("!another cluster answers", "status")
	east.WaitFor("a status in the new cluster", func() bool {
		var route []byte
		err := east.Do("GET", apiserver.GatewayPath("default", "httproutes", "route-19"), "", "", &route)
		return err == nil && strings.Contains(string(route), "controllerName")
	})

	// The replica starts with its old volume, and the new cluster lacks most routes.
	s.stop()
	uid = recreate("third", "third-gateway", 1)
	s.begin()
	s.up()
	s.says("--uid "+uid, "status")
	resume(0, "--uid", uid, "--yes")
	s.says("third-gateway", "gateway", "list")
	s.says("HTTPRoute default/route-", "deletions", "list")
	s.says("route-19", "route", "list")
	resume(0, "--yes")
	s.says("!route-19", "route", "list")
}

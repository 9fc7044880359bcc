package promises

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// personWith writes a kubeconfig with the administrators of several clusters, like that of a person, and makes every
// command of this test use it.
func personWith(t *testing.T, clusters map[string]*apiserver.Server) {
	t.Helper()
	file := clientcmdapi.NewConfig()
	for name, s := range clusters {
		file.Clusters[name] = &clientcmdapi.Cluster{Server: s.Host, CertificateAuthorityData: s.CA}
		file.AuthInfos[name] = &clientcmdapi.AuthInfo{Token: apiserver.AdminToken}
		file.Contexts["admin@"+name] = &clientcmdapi.Context{Cluster: name, AuthInfo: name}
	}
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(*file, path); err != nil {
		t.Fatal(err)
	}
	setenv(t, "KUBECONFIG", path)
}

// does runs a command that must succeed and print a text.
func (s *serving) does(text string, args ...string) {
	s.t.Helper()
	if out, code := s.command(args...); code != 0 || !strings.Contains(out, text) {
		s.t.Fatalf("fleetgate %s ends with %d and does not say %q:\n%s\n%s", strings.Join(args, " "), code, text, out,
			tail(s.out.String(), 3000))
	}
}

// refuses runs a command that must fail and print a text.
func (s *serving) refuses(text string, args ...string) {
	s.t.Helper()
	if out, code := s.command(args...); code == 0 || !strings.Contains(out, text) {
		s.t.Errorf("fleetgate %s ends with %d and does not say %q:\n%s", strings.Join(args, " "), code, text, out)
	}
}

func gatewayNamed(name string) string {
	b, _ := json.Marshal(map[string]any{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway",
		"metadata": map[string]any{"namespace": "default", "name": name}, "spec": map[string]any{
			"gatewayClassName": "fleetgate",
			"listeners":        []any{map[string]any{"name": "http", "port": 8080, "protocol": "HTTP"}}}})
	return string(b)
}

// TestClustersJoinWhileItRuns: a person registers clusters with one command each, while the group runs. They are read
// with credentials of their own, survive a restart, and leave no trace when they are removed.
func TestClustersJoinWhileItRuns(t *testing.T) {
	long(t)
	clusters := map[string]*apiserver.Server{"east": apiserver.Start(t), "west": apiserver.Start(t)}
	for name, c := range clusters {
		c.InstallCRDs()
		c.Apply(apiserver.GatewayPath("", "gatewayclasses", "fleetgate"), apiserver.GatewayClass)
		c.Apply(apiserver.GatewayPath("default", "gateways", name+"-gateway"), gatewayNamed(name+"-gateway"))
	}
	personWith(t, clusters)
	east := clusters["east"]
	s := newServing(t)
	s.begin()
	s.up()
	s.refuses("does not exist", "cluster", "add", "admin@north", "--yes")
	s.does("certificate  SHA-256 ", "cluster", "add", "admin@east", "--dry-run")
	s.does("kind: ClusterRole", "cluster", "add", "--print")
	if out, _ := s.command("cluster", "list"); !strings.Contains(out, "No member clusters") {
		t.Errorf("a dry run registered a cluster:\n%s", out)
	}
	s.does("there is no default StorageClass", "cluster", "add", "admin@east", "--yes")
	s.says("run fleetgate cluster add CONTEXT --name east --edge", "status")
	s.refuses("it is member cluster east", "cluster", "add", "admin@east", "--name", "west", "--yes")
	s.does("west is a member cluster", "cluster", "add", "admin@west", "--yes")
	s.refuses("is another cluster", "cluster", "add", "admin@west", "--name", "east", "--yes")
	s.says("east-gateway", "gateway", "list")
	s.says("west-gateway", "gateway", "list")
	s.does("replicas answer at", "cluster", "check", "east")
	s.does("west is a member cluster", "cluster", "add", "admin@west", "--yes", "--xds", "127.0.0.1:1")
	s.refuses("no replica answers at 127.0.0.1:1", "cluster", "check", "west")
	s.does("new token", "cluster", "rotate", "east")
	s.upgradesClusters(clusters)

	s.does("is paused", "cluster", "pause", "east")
	for name, c := range clusters {
		c.Apply(apiserver.GatewayPath("default", "gateways", name+"-later"), gatewayNamed(name+"-later"))
	}
	s.says("west-later", "gateway", "list")
	s.says("is paused", "status")
	if out, _ := s.command("gateway", "list"); strings.Contains(out, "east-later") || !strings.Contains(out, "east-gateway") {
		t.Errorf("a paused cluster is followed, or not served:\n%s", out)
	}
	s.does("changes from east are applied again", "cluster", "resume", "east")
	s.says("east-later", "gateway", "list")

	s.stop()
	s.begin()
	s.up()
	s.says("!Unread", "cluster", "list")
	east.Apply(apiserver.GatewayPath("default", "gateways", "east-latest"), gatewayNamed("east-latest"))
	s.says("east-latest", "gateway", "list")

	s.does("east is removed", "cluster", "remove", "east", "--yes")
	for _, list := range []string{"cluster", "gateway"} {
		if out, _ := s.command(list, "list"); strings.Contains(out, "east") {
			t.Errorf("a removed cluster is still listed:\n%s", out)
		}
	}
	if out, _ := s.command("status"); strings.Contains(out, "east") {
		t.Errorf("the status names a removed cluster:\n%s", out)
	}
	for _, path := range []string{"/api/v1/namespaces/fleetgate-system/serviceaccounts/fleetgate",
		"/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/fleetgate-member",
		"/apis/apps/v1/namespaces/default/deployments/east-gateway-fleetgate"} {
		if err := east.Do("GET", path, "", "", nil); err == nil || !strings.Contains(err.Error(), "404") {
			t.Errorf("%s is still there: %v", path, err)
		}
	}
	s.says("west-gateway", "gateway", "list")
	s.refuses("is still being deleted", "cluster", "add", "admin@east", "--yes") // no controller completes it
	s.stop()
	withoutTokens(t, s)
}

// TestEdgeReplicasOutliveTheirGroup: a cluster that has edge replicas of a lost group is registered by one command,
// which also gives them the authority of the new group. Although the edge replicas do not connect, the cluster's Envoys
// stay with them until none of them is ready.
func TestEdgeReplicasOutliveTheirGroup(t *testing.T) {
	long(t)
	east := apiserver.Start(t)
	east.InstallCRDs()
	personWith(t, map[string]*apiserver.Server{"east": east})
	s := newServing(t)
	lost, err := os.ReadFile(authority(t, t.TempDir(), "lost").CertFile())
	if err != nil {
		t.Fatal(err)
	}
	manifests, err := registration.Edge{Cluster: "east", Audience: "fleetgate/east", Image: "fleetgate",
		Group: "192.0.2.1:18001", Authority: lost}.Manifests()
	if err != nil {
		t.Fatal(err)
	}
	const in = "/api/v1/namespaces/fleetgate-system"
	east.Apply(in, `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"fleetgate-system"}}`)
	person, err := registration.Open(getenv(t, "KUBECONFIG"), "admin@east")
	if err != nil {
		t.Fatal(err)
	}
	if err := person.ApplyEdge(t.Context(), manifests); err != nil {
		t.Fatal(err)
	}
	keys, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "Secret",
		"metadata": map[string]any{"name": "fleetgate-edge-keys"}, "data": map[string][]byte{"proxies-ca.crt": lost}})
	if err != nil {
		t.Fatal(err)
	}
	east.Apply(in+"/secrets/fleetgate-edge-keys", string(keys))
	areReady := func(ready bool) {
		east.Apply("/apis/discovery.k8s.io/v1/namespaces/fleetgate-system/endpointslices/edge", fmt.Sprintf(
			`{"apiVersion":"discovery.k8s.io/v1","kind":"EndpointSlice","addressType":"IPv4",
			"metadata":{"name":"edge","labels":{"kubernetes.io/service-name":"fleetgate-edge"}},
			"endpoints":[{"addresses":["192.0.2.2"],"conditions":{"ready":%t}}]}`, ready))
	}
	areReady(true)

	s.begin()
	s.up()
	s.does("its Envoys keep using them", "cluster", "add", "admin@east", "--yes")
	s.does("Edge replicas", "cluster", "show", "east")
	s.does("fleetgate-edge.fleetgate-system.svc:18000", "cluster", "show", "east", "-o", "json")
	now, err := os.ReadFile(s.proxies.CertFile())
	if err != nil {
		t.Fatal(err)
	}
	var config struct{ Data map[string]string }
	if err := json.Unmarshal([]byte(east.Read(in+"/configmaps/fleetgate-edge")), &config); err != nil {
		t.Fatal(err)
	}
	if config.Data["group.pem"] != string(now) {
		t.Errorf("the edge replicas trust %q", config.Data)
	}

	s.does("Its edge replicas are replaced", "cluster", "add", "admin@east", "--yes", "--xds", "127.0.0.1:1",
		"--certificates", "127.0.0.1:2", "--namespaces", "default")
	if set := east.Read(edgeSetPath); !strings.Contains(set, `"127.0.0.1:2"`) {
		t.Errorf("the edge replicas keep the former address: %s", set)
	}
	east.Read(edgeRolePath) // Narrowing the scope has kept the edge replicas' permissions.
	s.says("no edge replica of member cluster east is connected", "status")
	s.does("fleetgate-edge.fleetgate-system.svc:18000", "cluster", "show", "east")
	areReady(false)
	s.says("has no working edge replicas", "status")
	s.does("127.0.0.1:1", "cluster", "show", "east")
}

const (
	edgeSetPath  = "/apis/apps/v1/namespaces/fleetgate-system/statefulsets/fleetgate-edge"
	edgeRolePath = "/apis/rbac.authorization.k8s.io/v1/clusterroles/fleetgate-edge"
)

// TestEdgeReplicasThatDoNotStart: this cluster runs no pods. It is still registered, and its edge replicas are removed
// again. That is an error only if a flag has asked for them.
func TestEdgeReplicasThatDoNotStart(t *testing.T) {
	long(t)
	east := apiserver.Start(t)
	east.InstallCRDs()
	east.Apply("/apis/storage.k8s.io/v1/storageclasses/fast", `{"apiVersion":"storage.k8s.io/v1","kind":"StorageClass",
		"metadata":{"name":"fast"},"provisioner":"example.com/disks"}`)
	personWith(t, map[string]*apiserver.Server{"east": east})
	s := newServing(t)
	s.begin()
	s.up()
	add := []string{"cluster", "add", "admin@east", "--yes"}
	installs := func(want bool, flags ...string) {
		t.Helper()
		out, code := s.command(append(add, flags...)...)
		if code != 0 || strings.Contains(out, "edge replicas") != want {
			t.Errorf("with %q, cluster add ends with %d:\n%s", flags, code, out)
		}
	}
	installs(true, "--dry-run")
	installs(false, "--dry-run", "--edge=false")
	installs(false, "--dry-run", "--namespaces", "default")
	installs(false, "--dry-run", "--read-only")
	s.refuses("a read-only cluster cannot have edge replicas", append(add, "--edge", "--read-only")...)
	installs(true)
	installs(false) // as when a token is renewed
	s.refuses("there is no default StorageClass", append(add, "--edge")...)
	s.refuses("none has connected within 5s", append(add, "--storage-class", "fast", "--timeout", "5s")...)
	for _, path := range []string{edgeSetPath, edgeRolePath} {
		if err := east.Do("GET", path, "", "", nil); err == nil || !strings.Contains(err.Error(), "404") {
			t.Errorf("%s is still there: %v", path, err)
		}
	}
}

// withoutTokens checks that no token is in the data directory or in the log. The encoding of each begins with the same
// letters.
func withoutTokens(t *testing.T, s *serving) {
	t.Helper()
	const token = "eyJhbGciOi"
	if strings.Contains(s.out.String(), token) {
		t.Error("a token is in the log")
	}
	err := filepath.WalkDir(s.flags["data-dir"], func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if strings.Contains(string(b), token) {
			t.Errorf("a token is in %s", path)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

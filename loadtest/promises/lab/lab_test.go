// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

const (
	// patience is the longest time that kubectl waits, on a busy machine.
	patience = "--timeout=4m"
	bound    = 4 * time.Minute
	deploy   = "../../../deploy/"
	examples = deploy + "examples/kubernetes/"
	welcome  = "Welcome to nginx!"
)

// bench is a cluster, with its kubectl and access to its network.
type bench struct {
	*testing.T
	r *rig.Rig
	c rig.Cluster
}

func (b bench) try(args ...string) (string, error) {
	cmd := exec.CommandContext(b.Context(), filepath.Join(b.r.State().Binaries, "kubectl"),
		append([]string{"--kubeconfig", b.c.Kubeconfig}, args...)...)
	cmd.Env = append(os.Environ(), "EDITOR=sed -i /port:/s/8080/9090/", "KUBE_EDITOR=")
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// kubectl runs kubectl, which must succeed, and returns its output.
func (b bench) kubectl(args ...string) string {
	b.Helper()
	out, err := b.try(args...)
	if err != nil {
		b.Fatalf("kubectl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

func (b bench) wait(what, until string) {
	b.Helper()
	b.kubectl("wait", what, "--for="+until, patience)
}

// shows runs kubectl, and checks that its output contains words.
func (b bench) shows(words []string, args ...string) {
	b.Helper()
	out := b.kubectl(args...)
	for _, w := range words {
		if !strings.Contains(out, w) {
			b.Errorf("kubectl %s does not show %q:\n%s", strings.Join(args, " "), w, out)
		}
	}
}

// curl sends one request on a new connection.
func (b bench) curl(ctx context.Context, address, host string) (*http.Response, string, error) {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network,
		_ string) (net.Conn, error) {
		return b.r.Dial(ctx, network, address)
	}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+host+"/", nil)
	if err != nil {
		return nil, "", err
	}
	return pageOf((&http.Client{Transport: transport}).Do(request))
}

// pageOf reads the body of a response.
func pageOf(r *http.Response, err error) (*http.Response, string, error) {
	if err != nil {
		return nil, "", err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	return r, string(body), err
}

// eventually sends requests until the response is as expected, and returns how long that took.
func (b bench) eventually(what, address, host string, is func(*http.Response, string, error) bool) time.Duration {
	b.Helper()
	start, pace := time.Now(), time.NewTicker(20*time.Millisecond)
	defer pace.Stop()
	for {
		ctx, cancel := context.WithTimeout(b.Context(), 5*time.Second)
		response, body, err := b.curl(ctx, address, host)
		cancel()
		if is(response, body, err) {
			return time.Since(start)
		}
		if time.Since(start) > bound {
			b.Fatalf("%s: %s (%s) still answers %.300q, %v", what, address, host, body, err)
		}
		<-pace.C
	}
}

// until polls a condition for which `kubectl wait` cannot wait.
func (b bench) until(what string, is func() bool) {
	b.Helper()
	devtest.Until(b.T, what, bound, is)
}

func isWelcome(r *http.Response, body string, err error) bool {
	return err == nil && r.StatusCode == http.StatusOK && strings.Contains(body, welcome)
}

func (b bench) address(gateway string) string {
	b.Helper()
	return b.kubectl("get", "gtw", gateway, "-o", "jsonpath={.status.addresses[0].value}")
}

func start(t *testing.T) bench { return startClusters(t, 1) }

// built builds the programs and images of the clusters, once for all labs.
var built = sync.OnceValues(func() (rig.Options, error) {
	return build.Options(context.Background(), rig.Options{Channel: "none", ManyEnvoys: true}, os.Stderr)
})

// startClusters starts n clusters, and returns a bench for the first. adjust may change the options.
func startClusters(t *testing.T, n int, adjust ...func(*rig.Options) error) bench {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a Kubernetes cluster, and builds Kubernetes the first time")
	}
	o, err := built()
	if err != nil {
		t.Fatal(err)
	}
	o.Dir, o.Clusters, o.Images = t.TempDir(), n, maps.Clone(o.Images)
	for _, f := range adjust {
		if err := f(&o); err != nil {
			t.Fatal(err)
		}
	}
	r, err := rig.Up(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Down(); err != nil {
			t.Error(err)
		}
	})
	return bench{t, r, r.Cluster(0)}
}

func TestFirstLab(t *testing.T) {
	t.Parallel()
	firstLab(t, start(t))
}

// firstLab consists of steps that build on each other, so it ends with the first that fails.
func firstLab(t *testing.T, b bench) {
	for _, step := range []struct {
		name string
		do   func(bench)
	}{
		{"one kubectl apply installs three replicas", installs},
		{"the replicas' ports are open to whom they are for", guardsReplicas},
		{"a GatewayClass is accepted and described as such", acceptsClass},
		{"a Gateway gets an address and is programmed", programs},
		{"curl of the address returns the welcome page", serves},
		{"the console has the permissions of its user", opensConsole},
		{"two bindings let an on-call user in", bench.letsInOnCallUsers},
		{"plan tells what a policy would change", plansChanges},
		{"policies say whether they are enforced", showsPolicies},
		{"kubectl edit moves the port", movesPort},
		{"a split is 90 to 10", splits},
		{"GRPCRoutes with and without a method match carry calls", calls},
		{"a listener lets in the namespaces that it names and no other", admits},
		{"kubectl describe gtw tells what is wrong", tellsWhy},
		{"the Service begins with a port that is served", closedPortsComeLast},
		{"a Gateway passes on why its pods or its load balancer fail", passesOnReasons},
		{"the example for bare metal accepts the keys of load balancers", keepsKeysOfLoadBalancers},
		{"traffic is back after restarts without an API server", survives},
		{"a protected route stays closed while its policy cannot be read", staysClosed},
		{"a GatewayClass in use is held, and goes with its last Gateway", holdsClass},
		{"the manual's commands do what it says, and end the cluster", followsReadme},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.do(bench{t, b.r, b.c}) }) {
			out, _ := b.try("get", "pods,gatewayclasses,gateways,httproutes,events", "-A", "-o", "wide")
			t.Fatal(out)
		}
	}
}

func installs(b bench) {
	b.kubectl("apply", "--server-side", "-f", deploy+b.manifest())
	b.kubectl("-n", "fleetgate-system", "rollout", "status", "statefulset/fleetgate", patience)
	if got := b.kubectl("-n", "fleetgate-system", "get", "statefulset", "fleetgate", "-o",
		"jsonpath={.status.readyReplicas}"); got != "3" {
		b.Errorf("%s replicas are ready, want 3", got)
	}
}

func acceptsClass(b bench) {
	b.kubectl("apply", "-f", examples+"class.yaml")
	b.hurries()
	b.wait("gc/fleetgate", "condition=Accepted")
	b.shows([]string{"ACCEPTED", "True"}, "get", "gc")
	b.shows([]string{"Accepted", "Supported Features"}, "describe", "gc", "fleetgate")
	claimed := b.kubectl("get", "gc", "fleetgate", "-o", "jsonpath={.status.supportedFeatures[*].name}")
	if _, err := b.try("get", "tcproutes"); strings.Contains(claimed, "TCPRoute") != (err == nil) {
		b.Errorf("listing TCPRoutes: %v; supported features: %s", err, claimed)
	}
}

func programs(b bench) {
	b.kubectl("apply", "-f", examples+"app.yaml", "-f", examples+"gateway.yaml")
	b.wait("deployment/nginx-app", "condition=Available")
	b.wait("gtw/nginx-gateway", "condition=programmed")
	b.shows([]string{"ADDRESS", "PROGRAMMED", b.address("nginx-gateway"), "True"}, "get", "gtw")
}

func serves(b bench) {
	b.kubectl("apply", "-f", examples+"route.yaml")
	b.eventually("the welcome page", b.address("nginx-gateway")+":8080", "localhost", isWelcome)
}

func movesPort(b bench) {
	b.kubectl("edit", "gtw", "nginx-gateway")
	ip := b.address("nginx-gateway")
	b.eventually("the new port", ip+":9090", "localhost", isWelcome)
	b.eventually("the old port is closed", ip+":8080", "localhost", func(_ *http.Response, _ string,
		err error) bool {
		return err != nil
	})
}

func splits(b bench) {
	b.kubectl("apply", "-f", examples+"split.yaml")
	address, count := b.address("nginx-gateway")+":9090", map[string]int{}
	b.eventually("the split", address, "split.example.com", func(r *http.Response, _ string,
		err error) bool {
		return err == nil && r.Header.Get("X-Version") != ""
	})
	const asked = 500
	for range asked {
		r, body, err := b.curl(b.Context(), address, "split.example.com")
		if err != nil || r.StatusCode != http.StatusOK {
			b.Fatalf("%v: %.200q", err, body)
		}
		count[r.Header.Get("X-Version")]++
	}
	// 50 are expected, with a standard deviation of 6.7. A correct split is outside these limits once in 10^9 runs, and
	// outside 20 to 80 once in 90,000.
	if c := count["canary"]; c < 12 || c > 95 || c+count["stable"] != asked {
		b.Errorf("of %d requests came from each version: %v", asked, count)
	}
}

// call makes one gRPC call on a new connection, and returns the metadata by which the server identifies itself.
func (b bench) call(address, host, method string) (metadata.MD, error) {
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithAuthority(host),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn,
			error) {
			return b.r.Dial(ctx, "tcp", address)
		}))
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	var said metadata.MD
	asked, answer := wrapperspb.String("who is there?"), &wrapperspb.StringValue{}
	if err := conn.Invoke(ctx, method, asked, answer, grpc.Header(&said)); err != nil {
		return nil, err
	}
	if answer.Value != asked.Value {
		return nil, fmt.Errorf("the message came back as %q", answer.Value)
	}
	return said, nil
}

func calls(b bench) {
	b.kubectl("apply", "-f", examples+"grpc.yaml")
	b.wait("deployment/grpc-app", "condition=Available")
	for _, route := range []string{"login", "everything"} {
		b.wait("grpcroute/"+route, `jsonpath={.status.parents[0].conditions[?(@.type=="Accepted")].status}=True`)
		b.wait("grpcroute/"+route, `jsonpath={.status.parents[0].conditions[?(@.type=="ResolvedRefs")].status}=True`)
		b.wait("grpcroute/"+route,
			`jsonpath={.status.parents[0].conditions[?(@.type=="fleetgate.io/Programmed")].status}=True`)
	}
	address := b.address("nginx-gateway") + ":9090"
	for _, c := range []struct {
		host, method string
		want         codes.Code
	}{
		{"grpc.example.com", "/com.example/Login", codes.OK},
		{"grpc.example.com", "/com.example/Logout", codes.Unimplemented},
		{"grpc.example.com", "/org.example/Login", codes.Unimplemented},
		{"all.example.com", "/com.example/Login", codes.OK},
		{"all.example.com", "/org.example.Users/List", codes.OK},
	} {
		said, err := b.call(address, c.host, c.method)
		if got := status.Code(err); got != c.want {
			b.Errorf("%s at %s: %v (%v), want %v", c.method, c.host, got, err, c.want)
		} else if err == nil && (!slices.Equal(said.Get("x-method"), []string{c.method}) ||
			!strings.HasPrefix(strings.Join(said.Get("x-pod"), ""), "grpc-app-")) {
			b.Errorf("%s at %s was answered by %v", c.method, c.host, said)
		}
	}
}

func admits(b bench) {
	b.kubectl("apply", "-f", examples+"allowed.yaml")
	b.wait("gtw/shared", "condition=programmed")
	for section, want := range map[string]string{"all": "Accepted", "selected": "Accepted",
		"same": "NotAllowedByListeners"} {
		reason := fmt.Sprintf(
			`jsonpath={.status.parents[?(@.parentRef.sectionName==%q)].conditions[?(@.type=="Accepted")].reason}=%s`,
			section, want)
		b.kubectl("-n", "team-a", "wait", "httproute/visitor", "--for="+reason, patience)
	}
	b.kubectl("delete", "-f", examples+"allowed.yaml", patience)
}

func tellsWhy(b bench) {
	b.kubectl("patch", "gtw", "nginx-gateway", "--type=json", "-p",
		`[{"op":"add","path":"/spec/listeners/-","value":{"name":"https","protocol":"HTTPS","port":8443,`+
			`"tls":{"certificateRefs":[{"name":"no-such-secret"}]}}}]`)
	b.wait("gtw/nginx-gateway",
		`jsonpath={.status.listeners[?(@.name=="https")].conditions[?(@.type=="ResolvedRefs")].reason}=InvalidCertificateRef`)
	b.shows([]string{"InvalidCertificateRef", "no-such-secret"}, "describe", "gtw", "nginx-gateway")
	b.until("an event tells why", func() bool {
		_, events, _ := strings.Cut(b.kubectl("describe", "gtw", "nginx-gateway"), "Events:")
		return strings.Contains(events, "Warning  InvalidCertificateRef") && strings.Contains(events, "no-such-secret")
	})
	b.kubectl("patch", "gtw", "nginx-gateway", "--type=json", "-p", `[{"op":"remove","path":"/spec/listeners/1"}]`)
	b.eventually("the sound listener", b.address("nginx-gateway")+":9090", "localhost", isWelcome)
}

// survives: while the API server is down, the node restarts killed containers, which keep their volumes.
func survives(b bench) {
	address := b.address("nginx-gateway") + ":9090"
	b.withoutAPIServer()
	b.isOperatedFromNode()
	for _, victims := range []string{"fleetgate-system/fleetgate-*", "default/*nginx-gateway*"} {
		b.killed(victims)
		b.Logf("%s killed, without an API server: traffic is back %.2f s after the restart", victims,
			b.eventually("traffic", address, "localhost", isWelcome).Seconds())
	}
	b.withAPIServer()
	// Do not wait for all pods. Those of a Gateway that an earlier step deleted may be deleted only now, and kubectl
	// would wait for them.
	for _, restarted := range [][]string{{"-n", "fleetgate-system", "--all"},
		{"-l", "gateway.networking.k8s.io/gateway-name=nginx-gateway"}} {
		b.kubectl(append([]string{"wait", "--for=condition=Ready", "pod", patience}, restarted...)...)
	}
}

// withoutAPIServer stops the API server, and also the controller manager. The latter would mark all pods as not ready
// when the API server returns after more than 50 s.
func (b bench) withoutAPIServer() {
	b.Helper()
	for _, component := range []string{"kube-controller-manager", "kube-apiserver"} {
		if err := b.r.Stop(b.Context(), b.c.Name, component); err != nil {
			b.Fatal(err)
		}
	}
}

// withAPIServer restarts both, and returns when the API server is ready.
func (b bench) withAPIServer() {
	b.Helper()
	if err := b.r.Start(b.Context(), b.c.Name, "kube-apiserver"); err != nil {
		b.Fatal(err)
	}
	b.until("the API server is back", func() bool { _, err := b.try("get", "--raw", "/readyz"); return err == nil })
	if err := b.r.Start(b.Context(), b.c.Name, "kube-controller-manager"); err != nil {
		b.Fatal(err)
	}
}

// killed kills the containers of the pods that match a pattern, and returns when the node has restarted them.
func (b bench) killed(pods string) {
	b.Helper()
	if err := b.r.KillContainers(b.Context(), b.c.Name, pods); err != nil {
		b.Fatal(err)
	}
}

func holdsClass(b bench) {
	b.kubectl("delete", "gc", "fleetgate", "--wait=false")
	b.shows([]string{"gateway-exists-finalizer.gateway.networking.k8s.io", "deletionTimestamp"}, "get", "gc",
		"fleetgate", "-o", "yaml")
	b.eventually("what a held class serves", b.address("nginx-gateway")+":9090", "localhost", isWelcome)
	b.kubectl("delete", "gtw", "nginx-gateway", patience)
	b.wait("gc/fleetgate", "delete")
}

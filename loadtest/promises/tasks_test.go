// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
	kubebuild "github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// taskPages lists the sections that TestTaskPages follows. A section may use what an earlier one has created.
var taskPages = []struct {
	page     string
	headings []string
}{
	{"http-routing.md", []string{"## Before you begin", "## Match requests", "## Redirect requests", "## Rewrite URLs",
		"## Modify request and response headers", "## Allow cross-origin requests (CORS)",
		"## Route to another namespace (ReferenceGrant)", "## Share a Gateway between namespaces"}},
	{"splitting.md", []string{"## Split traffic by weight (canary)", "## Mirror requests",
		"## Session persistence (session affinity)"}},
	{"timeouts-and-retries.md", []string{"## Set a request timeout", "## Retry failed requests"}},
	{"backend-tls.md", []string{"## Create test certificates", "## Connect to a backend over TLS",
		"## Present a client certificate (backend mTLS)"}},
	{"protocols.md", []string{"## Route gRPC calls (GRPCRoute)", "## Forward TCP connections (TCPRoute)",
		"## Pass TLS through (TLSRoute)", "## Forward UDP datagrams (UDPRoute)"}},
	{"client-certificates.md", []string{"## Require a client certificate"}},
	{"listeners.md", []string{"## Terminate TLS", "## Redirect HTTP to HTTPS, and enable HSTS",
		"## Use a certificate from another namespace"}},
	{"envoyfleet.md", []string{"## Trust X-Forwarded-For"}},
	{"tenants.md", []string{"## A tenant"}},
	{"backends.md", []string{"## Choose a load balancing algorithm", "## Check health and limit load"}},
	{"requests-and-responses.md", []string{"## TrafficPolicy", "## RouteFilter"}},
	{"external-processing.md", []string{"## Send responses to a processor"}},
	{"inference.md", []string{"## Route to a pool"}},
	{"policies.md", []string{"## Protect a route"}},
	{"access-rules.md", []string{"## Allow address ranges (IP allowlist)", "## Allow and deny requests"}},
	{"jwt.md", []string{"## Require a token"}},
	{"passwords.md", []string{"## Require a password (basic auth)", "## Require an API key"}},
	{"forward-auth.md", []string{"## Ask an HTTP server", "## The ExternalAuth filter"}},
	{"rate-limits.md", []string{"## Limit requests on each Envoy"}},
}

// TestTaskPages follows the manual's pages on routing and security. It applies the manifest of each section, and runs
// its commands against real Envoys and the real echo server. They must print what the page shows. The test plays
// kubectl and the kubelet, and changes only the ports.
func TestTaskPages(t *testing.T) {
	long(t)
	pages, err := readme.Pages("../..")
	if err != nil {
		t.Fatal(err)
	}
	manifests := map[[2]string]string{} // by page and heading
	for _, page := range pages {
		for _, block := range page.Blocks {
			if block.Language == "yaml" {
				manifests[[2]string{filepath.Base(page.File), block.Heading}] += block.Text
			}
		}
	}
	c := newTaskCluster(t)
	for _, p := range taskPages {
		for _, heading := range p.headings {
			t.Logf("%s: %s", p.page, heading)
			c.follow(manifests[[2]string{p.page, heading}], commandsBelow(t, p.page, heading))
		}
	}
}

// taskCluster makes an installation of `fleetgate dev` look like the Kubernetes cluster that the pages assume.
type taskCluster struct {
	checkout
	echo    string            // the echo server's program
	objects string            // the directory that dev reads
	files   int               // the number of files in objects
	exposed map[string]string // from a listener's port on the current page to the port in use
	edge    string            // the port of the Gateway edge
}

func newTaskCluster(t *testing.T) *taskCluster {
	c := &taskCluster{checkout: newCheckout(t), exposed: map[string]string{}}
	c.ports, c.objects = strings.NewReplacer(), filepath.Join(c.dir, "manifests")
	c.must(os.Mkdir(c.objects, 0o700))
	var err error
	c.echo, err = kubebuild.Tool(t.Context(), "loadtest/conformance", "echo-basic",
		"sigs.k8s.io/gateway-api-conformance-images/echo-basic")
	c.must(err)
	c.store(c.read("deploy/examples/kubernetes/class.yaml"))

	// This server stands for oauth2-proxy, with nobody logged in.
	auth := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	t.Cleanup(auth.Close)
	c.store("{apiVersion: v1, kind: Service, metadata: {name: oauth2-proxy}, spec: {ports: [{port: 4180}]}}")
	c.storeEndpoint("default", "oauth2-proxy", corev1.ServicePort{}, auth.Listener.Addr().(*net.TCPAddr).Port)
	c.startRedactor()
	c.store(c.read("deploy/examples/inference/pods.yaml")) // dev simulates the model servers and their picker.

	choosingPorts.Lock()
	defer choosingPorts.Unlock()
	c.dev = devtest.Start(t, c.shell("exec fleetgate dev --replicas 1 --envoys 1 --dir "+c.objects),
		filepath.Join(c.dir, "dev.log"))
	t.Cleanup(c.stop)
	c.listening()
	return c
}

// startRedactor runs the example of an external processor behind the Service redactor.
func (c *taskCluster) startRedactor() {
	program, port := filepath.Join(c.t.TempDir(), "processor"), freeport.Take(c.t)
	build := exec.Command("go", "build", "-o", program, "../../deploy/examples/processor")
	if out, err := build.CombinedOutput(); err != nil {
		c.t.Fatalf("building the processor: %v\n%s", err, out)
	}
	pod := devtest.Start(c.t, exec.Command(program, "-listen", fmt.Sprint("127.0.0.1:", port)), program+".log")
	c.t.Cleanup(pod.Kill)
	pod.Await("listening")
	c.store("{apiVersion: v1, kind: Service, metadata: {name: redactor}, spec: {ports: [{port: 9000}]}}")
	c.storeEndpoint("default", "redactor", corev1.ServicePort{}, port)
}

func (c *taskCluster) read(file string) string {
	text, err := os.ReadFile(filepath.Join(c.dir, file))
	c.must(err)
	return string(text)
}

// store adds objects to the cluster.
func (c *taskCluster) store(manifest string) {
	c.files++
	saveIn(c.t, c.objects, fmt.Sprintf("%d.yaml", c.files), "---\n"+manifest)
}

func (c *taskCluster) storeEndpoint(namespace, service string, port corev1.ServicePort, target int) {
	c.store(fmt.Sprintf(`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4,
  metadata: {name: slice-%d, namespace: %s, labels: {kubernetes.io/service-name: %s}},
  endpoints: [{addresses: [127.0.0.1]}], ports: [{name: %q, protocol: %s, port: %d}]}`,
		c.files, namespace, service, port.Name, cmp.Or(port.Protocol, corev1.ProtocolTCP), target))
}

// follow runs a section. The commands up to the last that changes or awaits something run once. The remaining commands
// are the check.
func (c *taskCluster) follow(manifest string, commands []readme.Command) {
	c.must(os.WriteFile(filepath.Join(c.dir, "example.yaml"), []byte(c.withFreePorts(manifest)), 0o600))
	setup := 0
	for i, command := range commands {
		if strings.HasPrefix(command.Line, "kubectl ") && !strings.HasPrefix(command.Line, "kubectl logs ") {
			setup = i + 1
		}
	}
	for _, command := range commands[:setup] {
		for line := range strings.SplitSeq(command.Line, " && ") {
			if args, ok := strings.CutPrefix(line, "kubectl "); ok {
				c.kubectl(strings.Fields(args))
			} else {
				c.mustRun(strings.Replace(line, "--context home wait", "wait --timeout "+soon.String(), 1))
			}
		}
	}
	c.check(commands[setup:])
}

func (c *taskCluster) mustRun(line string) {
	if out, err := c.shell(line).CombinedOutput(); err != nil {
		c.t.Fatalf("%s: %v\n%s", line, err, out)
	}
}

var listenerPort = regexp.MustCompile(`(protocol: (?:HTTPS?|TLS|TCP|UDP), port: )(\d+)`)

// withFreePorts gives each listener of a manifest a free port.
func (c *taskCluster) withFreePorts(manifest string) string {
	return listenerPort.ReplaceAllStringFunc(manifest, func(listener string) string {
		parts := listenerPort.FindStringSubmatch(listener)
		c.exposed[parts[2]] = strconv.Itoa(freeport.Take(c.t))
		return parts[1] + c.exposed[parts[2]]
	})
}

// kubectl has the effect of the few commands that the pages use.
func (c *taskCluster) kubectl(args []string) {
	namespace := "default"
	if i := slices.Index(args, "-n"); i >= 0 {
		namespace = args[i+1]
	}
	value := func(flag string) string { return flag[strings.LastIndex(flag, "=")+1:] }
	switch command := strings.Join(args, " "); {
	case args[0] == "apply":
		for i, arg := range args {
			if arg == "-f" {
				c.apply(namespace, args[i+1])
			}
		}
	case args[0] == "wait": // apply has waited for the pods, and check waits for the Gateway
	case strings.HasPrefix(command, "create namespace "):
		c.storeNamespace(args[2], "")
	case strings.HasPrefix(command, "label namespace "):
		key, text, _ := strings.Cut(args[3], "=")
		c.storeNamespace(args[2], fmt.Sprintf("%s: %q", key, text))
	case strings.HasPrefix(command, "create configmap "):
		key := strings.Split(args[3], "=")[1]
		c.storeFiles("kind: ConfigMap, data", namespace, args[2], map[string]string{key: value(args[3])})
	case strings.HasPrefix(command, "create secret tls "):
		c.storeFiles("kind: Secret, type: kubernetes.io/tls, stringData", namespace, args[3],
			map[string]string{"tls.crt": value(args[4]), "tls.key": value(args[5])})
	default:
		c.t.Fatalf("the test cannot play kubectl %s", command)
	}
}

func (c *taskCluster) storeNamespace(name, labels string) {
	saveIn(c.t, c.objects, name+".yaml",
		fmt.Sprintf("apiVersion: v1\nkind: Namespace\nmetadata: {name: %s, labels: {%s}}", name, labels))
}

// storeFiles stores a ConfigMap or a Secret with a file for each key, and writes its volume to certs/NAME.
func (c *taskCluster) storeFiles(fields, namespace, name string, files map[string]string) {
	volume, data := filepath.Join(c.dir, "certs", name), ""
	c.must(os.MkdirAll(volume, 0o700))
	for key, file := range files {
		c.must(os.WriteFile(filepath.Join(volume, key), []byte(c.read(file)), 0o600))
		data += fmt.Sprintf("%s: %q, ", key, c.read(file))
	}
	c.store(fmt.Sprintf("{apiVersion: v1, metadata: {namespace: %s, name: %s}, %s: {%s}}", namespace, name, fields,
		data))
}

// apply stores a file. In a file of backends, each Deployment is followed by its Service, and becomes processes.
func (c *taskCluster) apply(namespace, file string) {
	text := c.read(file)
	if filepath.Base(file) == "edge.yaml" {
		text = c.withFreePorts(text)
		c.edge = c.exposed["80"]
	}
	if !strings.Contains(text, "kind: Deployment") {
		c.store(text)
		return
	}
	for pair := range slices.Chunk(strings.Split(text, "\n---\n"), 2) {
		var deployment appsv1.Deployment
		var service corev1.Service
		c.must(yaml.UnmarshalStrict([]byte(pair[0]), &deployment))
		c.must(yaml.UnmarshalStrict([]byte(pair[1]), &service))
		c.store(strings.Replace(pair[1], "metadata: {", "metadata: {namespace: "+namespace+", ", 1))
		port := service.Spec.Ports[0]
		for i := range *deployment.Spec.Replicas {
			ports := c.startPod(namespace, fmt.Sprintf("%s-%d", deployment.Name, i),
				deployment.Spec.Template.Spec.Containers[0].Env)
			c.storeEndpoint(namespace, service.Name, port, ports[port.TargetPort.IntVal])
		}
	}
}

// startPod starts an echo server, and returns the ports that stand for its default ports.
func (c *taskCluster) startPod(namespace, name string, env []corev1.EnvVar) map[int32]int {
	cmd, ports := exec.Command(c.echo), map[int32]int{}
	for port, variable := range map[int32]string{3000: "HTTP_PORT", 3001: "H2C_PORT", 8443: "HTTPS_PORT",
		8080: "UDP_PORT"} {
		ports[port] = freeport.Take(c.t)
		cmd.Env = append(cmd.Env, fmt.Sprintf("%s=%d", variable, ports[port]))
	}
	fields := map[string]string{"metadata.name": name, "metadata.namespace": namespace}
	for _, v := range env {
		value := strings.Replace(v.Value, "/certs/", c.dir+"/certs/", 1)
		if v.ValueFrom != nil {
			value = fields[v.ValueFrom.FieldRef.FieldPath]
		}
		cmd.Env = append(cmd.Env, v.Name+"="+value)
	}
	pod := devtest.Start(c.t, cmd, filepath.Join(c.dir, namespace+"."+name+".log"))
	c.t.Cleanup(pod.Kill)
	pod.Await("listening")
	return ports
}

var (
	gatewayAddress = regexp.MustCompile(`\$\(kubectl get gateway (\S+) -o jsonpath='\{.status.addresses\S+'\)`)
	addressPort    = regexp.MustCompile(`(\$ADDRESS[:/])(\d+)`)
	podLogs        = regexp.MustCompile(`kubectl logs deployment/(\S+)`)
)

// localScript returns the commands of a check as one script for this installation.
func (c *taskCluster) localScript(commands []readme.Command) string {
	script := ""
	for _, command := range commands {
		script += command.Line + "\n"
	}
	script = gatewayAddress.ReplaceAllStringFunc(script, func(lookup string) string {
		if gatewayAddress.FindStringSubmatch(lookup)[1] == "edge" {
			return "$GATEWAY"
		}
		return "127.0.0.1"
	})
	script = addressPort.ReplaceAllStringFunc(script, func(address string) string {
		parts := addressPort.FindStringSubmatch(address)
		return parts[1] + c.exposed[parts[2]]
	})
	return podLogs.ReplaceAllString(script, "cat default.$1-0.log")
}

// check repeats commands until they print what the page shows. They may fail at first, as they do in a cluster: a copy
// for a mirror is sent in the background, and counts of weighted backends are random.
func (c *taskCluster) check(commands []readme.Command) {
	script, want := c.localScript(commands), ""
	for _, command := range commands {
		want += strings.Join(command.Output, "\n") + "\n"
	}
	logged := ""
	c.until("this script prints what the page shows:\n"+script+want, soon, func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), sayWithin)
		defer cancel()
		cmd := exec.CommandContext(ctx, "bash", "-c", script)
		cmd.Dir, cmd.WaitDelay = c.dir, time.Second
		cmd.Env = append(environ(c.t), "no_proxy=*", "GATEWAY=127.0.0.1:"+c.edge)
		out, _ := cmd.CombinedOutput() // the output decides, and includes all errors
		got := string(out)
		if sameWords(got, want, strings.Contains(script, "uniq -c")) {
			return true
		}
		if got != logged {
			logged = got
			c.t.Logf("it prints:\n%s", got)
		}
		return false
	})
}

// sameWords compares two outputs without their white space. If they are random counts, numbers may differ by 5.
func sameWords(got, want string, counts bool) bool {
	return slices.EqualFunc(strings.Fields(got), strings.Fields(want), func(a, b string) bool {
		m, errA := strconv.Atoi(a)
		n, errB := strconv.Atoi(b)
		return a == b || counts && errA == nil && errB == nil && max(m-n, n-m) <= 5
	})
}

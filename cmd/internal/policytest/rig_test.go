package policytest

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/fleetgate/fleetgate/cluster/member/manifest"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// patience ends a test that waits for something that never happens.
const patience = time.Minute

const controller = "fleetgate.io/gatewayclass-controller"

// base is what every rig starts with, in the namespace shop. $PORT is the Gateway's port.
const base = `
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: ` + controller + `}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec: {gatewayClassName: envoy, listeners: [{name: http, port: $PORT, protocol: HTTP}]}
`

// rig is the Gateway shop/edge with one Envoy, and the Service web, whose backend is echo.
type rig struct {
	t        *testing.T
	cluster  string
	port     int
	admin    int      // Envoy's admin port
	pid      int      // of Envoy; 0 = not looked up yet
	env      []string // for Envoy
	xds      string   // the address of server
	server   *xds.Server
	compiler *translate.Compiler
	state    *assemble.State
	records  map[record.Key]assemble.Change
	objects  map[event.Ref]event.Object
	index    uint64
	log      func() string        // It returns what Envoy has logged.
	onDelta  func(assemble.Delta) // If set, it sees each change first, and may edit it.

	listener net.Listener // of server
	stopXDS  func()

	mu       sync.Mutex
	report   xds.Report
	reported chan struct{}
}

// options change a rig before it starts.
type options struct {
	cluster   string
	accessLog string // a file, "" = none
	compiler  func(*translate.Config)
	bootstrap func(*rig, *xds.BootstrapConfig)
	edit      func(bootstrap []byte) []byte
	flags     []string                 // of Envoy
	compared  bool                     // see besideReleasedLogs
	events    func(*rig) []event.Event // of further objects
	linger    time.Duration            // as in xds.Config

	drainSeconds int // how long a replaced listener keeps its connections
}

// start runs a rig with manifests, and returns when its Envoy serves them.
func start(t *testing.T, manifests string, with ...options) *rig {
	t.Helper()
	o := append(with, options{})[0]
	r := &rig{t: t, cluster: "c1", port: freeport.Take(t), admin: freeport.Take(t), reported: make(chan struct{}, 1),
		records: map[record.Key]assemble.Change{}, objects: map[event.Ref]event.Object{}}
	if o.cluster != "" {
		r.cluster = o.cluster
	}
	config := translate.Config{Cluster: r.cluster, ControllerNames: []string{controller}, KeepSpecs: true,
		Owns: func(string) bool { return true }, Version: record.Hash,
		Seal: func(plain, _ []byte) ([]byte, error) { return plain, nil }}
	if o.compiler != nil {
		o.compiler(&config)
	}
	r.compiler = translate.New(config)
	r.state = assemble.New(assemble.Config{ControllerNames: config.ControllerNames, ListenAddress: "127.0.0.1",
		AccessLog: o.accessLog})
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	r.must(err)
	r.serveXDS(lis, xds.Config{Linger: o.linger})
	if o.compared {
		besideReleasedLogs(r, o.accessLog)
	}
	events := r.parse(base + r.service("web", http.HandlerFunc(echo)) + "---\n" + manifests)
	if o.events != nil {
		events = append(events, o.events(r)...)
	}
	r.commit(r.compiler.Apply(events))

	bootstrap := xds.BootstrapConfig{ProxyID: "envoy", FleetCluster: r.fleet(), XDSAddresses: []string{r.xds},
		AdminPort: r.admin}
	if o.bootstrap != nil {
		o.bootstrap(r, &bootstrap)
	}
	text, err := xds.Bootstrap(bootstrap)
	r.must(err)
	if o.edit != nil {
		text = o.edit(text)
	}
	r.log = realenvoy.StartLogged(t, r.env, string(text), "starting workers",
		append(o.flags, "--drain-time-s", strconv.Itoa(o.drainSeconds), "--drain-strategy", "immediate")...)
	if o.compiler == nil { // An earlier format level has slots that log errors.
		t.Cleanup(r.checkQuietSlots)
	}
	r.acknowledged()
	r.until("Envoy is ready", func() bool { return strings.HasPrefix(r.adminPage("/ready"), "LIVE") })
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) fleet() string { return record.FleetName(r.cluster, "shop", "edge") }

func (r *rig) serveXDS(lis net.Listener, c xds.Config, initial ...xds.Update) {
	c.Gate, c.Logger, c.Report = true, slog.New(slog.DiscardHandler), r.onReport
	c.Identify = func(*tls.ConnectionState) (xds.Identity, error) {
		return xds.Identity{Cluster: r.cluster, Namespace: "shop", Gateway: "edge", Proxy: "envoy"}, nil
	}
	r.server, r.listener, r.xds = xds.New(c), lis, lis.Addr().String()
	r.server.Apply(initial)
	ctx, cancel := context.WithCancel(r.t.Context())
	server, ended := r.server, make(chan error, 1)
	r.stopXDS = func() { cancel(); <-ended }
	go func() { ended <- server.Serve(ctx, lis, nil) }()
}

func (r *rig) onReport(report xds.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report = report
	select {
	case r.reported <- struct{}{}:
	default:
	}
}

// service starts a backend, and returns the manifests of a Service with port 80 that leads to it.
func (r *rig) service(name string, handler http.Handler) string {
	backend := httptest.NewServer(handler)
	r.t.Cleanup(func() { backend.CloseClientConnections(); backend.Close() })
	return serviceAt(name, backend.Listener.Addr().(*net.TCPAddr).Port)
}

// serviceAt returns the manifests of a Service with port 80 that leads to a port of 127.0.0.1.
func serviceAt(name string, port int) string {
	return fmt.Sprintf(`---
apiVersion: v1
kind: Service
metadata: {name: %[1]s}
spec: {ports: [{port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: %[1]s, labels: {kubernetes.io/service-name: %[1]s}}
addressType: IPv4
ports: [{port: %[2]d}]
endpoints: [{addresses: [127.0.0.1]}]
`, name, port)
}

// route returns an HTTPRoute for the host NAME.example that leads to the Service web.
func route(name string) string {
	return fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: %[1]s}
spec: {parentRefs: [{name: edge}], hostnames: [%[1]s.example], rules: [{backendRefs: [{name: web, port: 80}]}]}
`, name)
}

// policy returns a policy with a target (KIND/NAME, KIND/NAME/SECTION, or "" for none) and other fields of its spec,
// in the flow style of YAML.
func policy(kind, name, target, fields string) string {
	if parts := strings.Split(target, "/"); len(parts) > 1 {
		group, section := "gateway.networking.k8s.io", ""
		if parts[0] == "Service" {
			group = `""`
		}
		if len(parts) > 2 {
			section = ", sectionName: " + parts[2]
		}
		fields = fmt.Sprintf("targetRefs: [{group: %s, kind: %s, name: %s%s}], %s", group, parts[0], parts[1], section,
			fields)
	}
	return fmt.Sprintf("---\napiVersion: fleetgate.io/v1alpha1\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n", kind,
		name,
		fields)
}

// parse returns the events for manifests, which the schemas must accept.
func (r *rig) parse(manifests string) (out []event.Event) {
	r.t.Helper()
	for document := range strings.SplitSeq(strings.ReplaceAll(manifests, "$PORT", strconv.Itoa(r.port)), "---\n") {
		file := manifest.Options{Namespace: "shop"}.Parse("test.yaml", []byte(document))
		if len(file.Problems) > 0 {
			r.t.Fatalf("%+v in\n%s", file.Problems, document)
		}
		for _, entry := range file.Entries {
			e := event.Of(entry.Object)
			e.Object.SetGeneration(1)
			if old := r.objects[e.Ref()]; old != nil {
				e.Object.SetGeneration(old.GetGeneration() + 1)
			}
			r.objects[e.Ref()], out = e.Object, append(out, e)
		}
	}
	return out
}

// apply creates or replaces objects, and returns when Envoy has acknowledged the result. Envoy's worker may take a
// moment longer: see becomes.
func (r *rig) apply(manifests string) {
	r.t.Helper()
	r.commit(r.compiler.Apply(r.parse(manifests)))
	r.acknowledged()
}

// remove is like apply, and deletes an object.
func (r *rig) remove(kind, name string) {
	r.t.Helper()
	r.commit(r.compiler.Apply([]event.Event{{Kind: kind, Namespace: "shop", Name: name}}))
	r.acknowledged()
}

// commit passes records to assembly, and resources to the xDS server.
func (r *rig) commit(out translate.Output) {
	r.t.Helper()
	if len(out.Quarantined) > 0 {
		r.t.Fatalf("the compiler panics on %v", out.Quarantined)
	}
	r.index++
	out = r.withRollouts(out)
	var changes []assemble.Change
	for _, p := range out.Puts {
		r.records[p.Key] = assemble.Change{Key: p.Key, Prev: r.records[p.Key].Cur,
			Cur: &assemble.Content{Content: p.Content(), Index: r.index}}
		changes = append(changes, r.records[p.Key])
	}
	for _, k := range out.Deletes {
		delete(r.records, k)
		changes = append(changes, assemble.Change{Key: k})
	}
	r.serve(changes)
}

func (r *rig) serve(changes []assemble.Change) {
	r.t.Helper()
	r.serveDelta(r.state.Apply(changes))
}

func (r *rig) serveDelta(delta assemble.Delta) {
	r.t.Helper()
	if r.onDelta != nil {
		r.onDelta(delta)
	}
	if len(delta.Unusable) > 0 {
		r.t.Fatalf("assembly panics: %v", delta.Unusable)
	}
	update := xds.Update{Fleet: r.fleet(), Index: r.index}
	for _, f := range delta.Fleets {
		if f.Fleet == r.fleet() {
			update.Full, update.Resources = f.Whole, slices.Clone(f.Resources)
		}
	}
	for i := range update.Resources {
		update.Resources[i].Sealed = false
	}
	r.server.Apply([]xds.Update{update})
}

// acknowledged waits until Envoy has acknowledged everything, and fails the test if it rejects something.
func (r *rig) acknowledged() {
	r.t.Helper()
	limit := time.After(patience)
	for {
		r.mu.Lock()
		report := r.report
		r.mu.Unlock()
		if len(report.Rejected) > 0 {
			r.t.Fatalf("Envoy rejects %+v", report.Rejected)
		}
		if report.Acked >= r.index {
			return
		}
		select {
		case <-r.reported:
		case <-limit:
			r.t.Fatalf("Envoy does not acknowledge index %d: %+v", r.index, report)
		}
	}
}

// until polls a condition, because Envoy sends no events.
func (r *rig) until(what string, ok func() bool) {
	r.t.Helper()
	for limit := time.Now().Add(patience); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(limit) {
			r.t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

func (r *rig) adminPage(path string) string {
	resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d%s", r.admin, path))
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

// conditions returns the conditions of a policy, one a line, as TYPE=STATUS REASON: MESSAGE.
func (r *rig) conditions(kind, name string) (out string) {
	status, _ := r.state.PolicyStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindPolicy,
		Name: record.Join(kind, name)})
	for _, c := range status.Conditions {
		out += fmt.Sprintf("%s=%s %s: %s\n", c.Type, c.Status, c.Reason, c.Message)
	}
	return out
}

// ancestorConditions is like conditions, with those that the policy has on each Gateway.
func (r *rig) ancestorConditions(kind, name string) (out string) {
	status, _ := r.state.PolicyStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindPolicy,
		Name: record.Join(kind, name)})
	for _, a := range status.Ancestors {
		for _, c := range a.Conditions {
			out += fmt.Sprintf("%s=%s %s: %s\n", c.Type, c.Status, c.Reason, c.Message)
		}
	}
	return out
}

// problems returns the problems behind the conditions of a policy.
func (r *rig) problems(kind, name string) []record.Problem {
	status, _ := r.state.PolicyStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindPolicy,
		Name: record.Join(kind, name)})
	return status.Problems
}

// request returns a request for "METHOD HOST/PATH" with headers, each as "NAME: VALUE".
func (r *rig) request(line, body string, headers ...string) *http.Request {
	method, target, _ := strings.Cut(line, " ")
	host, path, _ := strings.Cut(target, "/")
	req, err := http.NewRequest(method, fmt.Sprintf("http://127.0.0.1:%d/%s", r.port, path), strings.NewReader(body))
	r.must(err)
	req.Host = host
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Add(name, value)
	}
	return req
}

var transport = &http.Transport{DisableCompression: true, ResponseHeaderTimeout: patience}

// send returns the response to a request as text: "STATUS\n", then "name: value\n" for each header, then the body.
func send(req *http.Request) string { return sendThrough(transport, req) }

func sendThrough(client http.RoundTripper, req *http.Request) string {
	resp, err := client.RoundTrip(req)
	if err != nil {
		return "error\n" + err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d\n%s\n%s", resp.StatusCode, lines("", resp.Header), body)
}

// matches reports whether a response has a status, and the texts that follow it after "|". A text that begins with "!"
// must be absent.
func matches(got, want string) bool {
	parts := strings.Split(want, "|")
	return strings.HasPrefix(got, parts[0]+"\n") && !slices.ContainsFunc(parts[1:], func(part string) bool {
		text, absent := strings.CutPrefix(part, "!")
		return strings.Contains(got, text) == absent
	})
}

// answers sends one request, and checks the response: see matches.
func (r *rig) answers(want, line string, headers ...string) {
	r.t.Helper()
	if got := send(r.request(line, "", headers...)); !matches(got, want) {
		r.t.Errorf("%s %q: want %s, got\n%s", line, headers, want, got)
	}
}

// becomes repeats a request until the response matches. It is for the first request after a change.
func (r *rig) becomes(want, line string, headers ...string) {
	r.t.Helper()
	got := ""
	for limit := time.Now().Add(patience); time.Now().Before(limit); time.Sleep(5 * time.Millisecond) {
		got = send(r.request(line, "", headers...))
		if matches(got, want) {
			return
		}
	}
	r.t.Fatalf("%s %q: want %s, got\n%s", line, headers, want, got)
}

// echo answers with the request line, "> name: value" for each header, and the size of the body. It returns the
// messages of a WebSocket.
func echo(w http.ResponseWriter, req *http.Request) {
	if !websocket.IsWebSocketUpgrade(req) {
		size, _ := io.Copy(io.Discard, req.Body)
		fmt.Fprintf(w, "%s %s\n%s%d bytes\n", req.Method, req.RequestURI, lines("> ", req.Header), size)
		return
	}
	socket, err := (&websocket.Upgrader{}).Upgrade(w, req, nil)
	for err == nil {
		var message []byte
		if _, message, err = socket.ReadMessage(); err == nil {
			err = socket.WriteMessage(websocket.BinaryMessage, message)
		}
	}
}

func lines(prefix string, h http.Header) (out string) {
	for _, name := range slices.Sorted(maps.Keys(h)) {
		out += fmt.Sprintf("%s%s: %s\n", prefix, strings.ToLower(name), strings.Join(h[name], ","))
	}
	return out
}

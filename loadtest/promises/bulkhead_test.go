package promises

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cmd/api"
	cmdclient "github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

type fault struct {
	cluster string
	fault   apiserver.Fault
	told    string // "" = nothing, because the cluster is read all the same
}

// faults contains the ways in which the API server of a member cluster fails, by the name of the cluster, with the
// message that its operator sees.
var faults = []fault{
	{"down", func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) },
		"Check that its API server is running"},
	{"slow", slow(30 * time.Second), "Check whether it is overloaded"},
	{"forbidden", refuse(http.StatusForbidden, "Forbidden"), "permissions in deploy/rbac.yaml"},
	{"expired", refuse(http.StatusUnauthorized, "Unauthorized"), "valid token"},
	{"throttled", refuse(http.StatusTooManyRequests, "TooManyRequests"), "give the API server more capacity"},
	{"failing", refuse(http.StatusInternalServerError, "InternalError"), "Check that its API server is running"},
	{"garbage", garbage, "not an object of the Kubernetes API"},
	{"silent", silentWatches, "buffers streamed responses"},
	{"truncated", lists(func(items []any) []any { return items[:len(items)/2] }), "The last known objects are kept"},
	{"empty", lists(func([]any) []any { return []any{} }), "fleetgate cluster resume empty"},
	{"compacted", compacted, "its watches deliver nothing"},
	{"undefined", undefined, "fleetgate cluster resume undefined"},
	{"flooding", flood, ""},
}

func slow(by time.Duration) apiserver.Fault {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		select {
		case <-r.Context().Done():
		case <-time.After(by):
			next.ServeHTTP(w, r)
		}
	}
}

// refuse answers every request with an error. Its Retry-After is an hour.
func refuse(code int, reason string) apiserver.Fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After", "3600")
		w.WriteHeader(code)
		_ = json.NewEncoder(w).Encode(map[string]any{"apiVersion": "v1", "kind": "Status", "status": "Failure",
			"code": code, "reason": reason, "message": reason})
	}
}

func garbage(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, `{"welcome": "to the router of your hotel"}`)
}

// silentWatches accepts watches and sends nothing, as behind a proxy that waits for the end of each response.
func silentWatches(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if !apiserver.IsWatch(r) {
		next.ServeHTTP(w, r)
		return
	}
	w.WriteHeader(http.StatusOK)
	_ = http.NewResponseController(w).Flush()
	<-r.Context().Done()
}

// compacted refuses watches, so that only lists are left.
func compacted(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if apiserver.IsWatch(r) {
		refuse(http.StatusGone, "Expired")(w, r, next)
		return
	}
	next.ServeHTTP(w, r)
}

// lists changes the lists of Gateways and routes.
func lists(change func([]any) []any) apiserver.Fault {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if !strings.HasPrefix(r.URL.Path, "/apis/gateway.networking.k8s.io/v1/") || apiserver.IsWatch(r) {
			compacted(w, r, next)
			return
		}
		list := answer(r, next)
		if items, ok := list["items"].([]any); ok {
			list["items"] = change(items)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(list)
	}
}

// answer returns what the API server answers.
func answer(r *http.Request, next http.Handler) (object map[string]any) {
	was := httptest.NewRecorder()
	next.ServeHTTP(was, r)
	if err := json.Unmarshal(was.Body.Bytes(), &object); err != nil {
		panic(http.ErrAbortHandler) // the request was aborted
	}
	return object
}

// undefined is an API server without the CRDs of the Gateway API.
func undefined(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if strings.Contains(r.URL.Path, "gateway.networking.k8s.io") {
		refuse(http.StatusNotFound, "NotFound")(w, r, next)
		return
	}
	next.ServeHTTP(w, r)
}

// flood changes a route as fast as its watcher reads.
func flood(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if !apiserver.IsWatch(r) || !strings.HasSuffix(r.URL.Path, "/httproutes") {
		next.ServeHTTP(w, r)
		return
	}
	if r.URL.Query().Get("sendInitialEvents") != "" {
		refuse(http.StatusUnprocessableEntity, "Invalid")(w, r, next)
		return
	}
	ask := r.Clone(r.Context())
	ask.URL.RawQuery = ""
	list := answer(ask, next)
	newest, _ := strconv.Atoi(list["metadata"].(map[string]any)["resourceVersion"].(string))
	route := list["items"].([]any)[0].(map[string]any)
	route["apiVersion"], route["kind"] = list["apiVersion"], "HTTPRoute"
	var events [2][]byte
	metadata, spec := route["metadata"].(map[string]any), route["spec"].(map[string]any)
	version, hostnames := metadata["resourceVersion"], spec["hostnames"]
	for i := range events {
		metadata["resourceVersion"], spec["hostnames"] = strconv.Itoa(newest-i), []any{fmt.Sprintf("flood-%d.example", i)}
		if metadata["resourceVersion"] == version { // One version of an object has one content.
			spec["hostnames"] = hostnames
		}
		events[i], _ = json.Marshal(map[string]any{"type": "MODIFIED", "object": route})
	}
	w.Header().Set("Content-Type", "application/json")
	for i := 0; r.Context().Err() == nil; i++ {
		if _, err := w.Write(events[i%2]); err != nil {
			return
		}
	}
}

// TestMeasureBulkheads: member clusters fail in all ways at the same time. Their last configuration is still served,
// even if the replica restarts meanwhile. The faults are reported, and changes in healthy clusters take effect. When
// the faults end, so do changes in all other clusters.
func TestMeasureBulkheads(t *testing.T) {
	long(t)
	const routes = 10 // The loss of fewer routes is not held.
	server := apiserver.Start(t)
	server.InstallCRDs()
	server.Apply(apiserver.GatewayPath("", "gatewayclasses", "fleetgate"), apiserver.GatewayClass)
	server.Apply(apiserver.GatewayPath("default", "gateways", "gw"), gatewayNamed("gw"))
	change := func(hostname string) {
		for i := range routes {
			name := fmt.Sprint("r", i)
			server.Apply(apiserver.GatewayPath("default", "httproutes", name), fmt.Sprintf(
				`{"apiVersion":"gateway.networking.k8s.io/v1","kind":"HTTPRoute","metadata":{"name":%q,`+
					`"namespace":"default"},"spec":{"hostnames":[%q],"parentRefs":[{"name":"gw"}],"rules":[{"filters":`+
					`[{"type":"RequestRedirect","requestRedirect":{"hostname":"elsewhere.example"}}]}]}}`, name,
				hostname))
		}
	}
	change("first.example")

	s := newServing(t)
	home := newHome(s)
	s.begin()
	s.up()
	s.register("healthy", server.Config(apiserver.AdminToken))
	proxies := map[string]*apiserver.Proxy{}
	for i, f := range faults {
		proxies[f.cluster] = server.Proxy(t, i)
		s.register(f.cluster, proxies[f.cluster].Config)
	}
	serves := func(cluster, hostname string) {
		t.Helper()
		s.seen(cluster+" is served with "+hostname, func(v *api.View) bool {
			return len(v.Routes) == routes && !slices.ContainsFunc(v.Routes, func(r api.Route) bool {
				return !slices.Equal(r.Hostnames, []string{hostname})
			})
		}, api.Query{Cluster: cluster})
	}
	noneLost := func() {
		t.Helper()
		s.seen("a view", func(v *api.View) bool {
			served := map[string]int{}
			for _, r := range v.Routes {
				served[r.Cluster]++
			}
			for _, f := range faults {
				if served[f.cluster] != routes {
					t.Errorf("%s: %d of %d routes are served", f.cluster, served[f.cluster], routes)
				}
			}
			return true
		}, api.Query{})
	}
	for _, f := range faults {
		serves(f.cluster, "first.example")
	}
	quiet := home.propagation(times(200))
	for _, f := range faults {
		proxies[f.cluster].Set(f.fault)
	}
	began := time.Now()
	change("second.example")
	serves("healthy", "second.example")
	noneLost()
	if full {
		s.howSoon(began)
	}
	s.stop()
	s.begin()
	s.up()
	change("third.example")
	serves("healthy", "third.example")
	for _, f := range faults {
		if f.told != "" {
			s.says(f.told, "cluster", "show", f.cluster)
		}
	}
	noneLost()
	disturbed := home.propagation(times(200))
	row(t, "a change while 13 clusters fail", "%.2f times as long as before (p50 %v, %v)",
		disturbed.Seconds()/quiet.Seconds(), disturbed, quiet)
	for _, f := range faults {
		proxies[f.cluster].Set(nil)
	}
	for _, f := range faults {
		serves(f.cluster, "third.example")
	}
}

// howSoon logs when the command line reported each fault.
func (s *serving) howSoon(began time.Time) {
	s.t.Helper()
	waiting := slices.Clone(faults)
	for len(waiting) > 0 && time.Since(began) < 2*time.Minute {
		waiting = slices.DeleteFunc(waiting, func(f fault) bool {
			said, _ := s.command("cluster", "show", f.cluster)
			told := f.told != "" && strings.Contains(said, f.told)
			if told {
				row(s.t, "fault: "+f.cluster, "told after %v", time.Since(began).Round(time.Second/10))
			}
			return told || f.told == ""
		})
	}
	for _, f := range waiting {
		row(s.t, "fault: "+f.cluster, "not told while the replica has what it read before")
	}
}

// home is a healthy member cluster: a directory with a Gateway and a route.
type home struct {
	*serving
	dir     string
	changes int
}

func newHome(s *serving) *home {
	s.t.Helper()
	h := &home{serving: s, dir: filepath.Join(s.dir, "home")}
	if err := os.Mkdir(h.dir, 0o755); err != nil {
		s.t.Fatal(err)
	}
	h.write("gateway.yaml", fmt.Sprintf(clusterManifests, "gw"))
	s.flags["cluster"] = "name=home,dir=" + h.dir + ",status-dir=" + h.dir + "-status"
	return h
}

// write replaces a manifest atomically.
func (h *home) write(name, text string) {
	h.t.Helper()
	file := filepath.Join(h.dir, name)
	err := os.WriteFile(file+".tmp", []byte(text), 0o600)
	if err == nil {
		err = os.Rename(file+".tmp", file)
	}
	if err != nil {
		h.t.Fatal(err)
	}
}

// propagation changes the route n times, and returns the median of the times until each change was served.
func (h *home) propagation(n int) time.Duration {
	h.t.Helper()
	var took []time.Duration
	for range n {
		h.changes++
		hostname := fmt.Sprintf("change-%d.example", h.changes)
		began := time.Now()
		h.write("route.yaml", strings.ReplaceAll(object("HTTPRoute", "r", fmt.Sprintf(`
parentRefs: [{name: gw}]
hostnames: [%s]
rules: [{filters: [{type: RequestRedirect, requestRedirect: {hostname: elsewhere.example}}]}]`, hostname)),
			"namespace: default", "namespace: shop"))
		h.seen("the change to "+hostname, func(v *api.View) bool {
			return len(v.Routes) == 1 && slices.Equal(v.Routes[0].Hostnames, []string{hostname})
		}, api.Query{Cluster: "home"})
		took = append(took, time.Since(began))
	}
	return quantile(took, .5)
}

// register registers a member cluster.
func (s *serving) register(name string, c *rest.Config) {
	s.t.Helper()
	body, err := json.Marshal(api.RegisterRequest{Cluster: name, Kubeconfig: apiserver.Kubeconfig(c)})
	if err != nil {
		s.t.Fatal(err)
	}
	resp, err := patient.Post("http://"+s.flags["admin-listen"]+"/v1/clusters/register", "application/json",
		strings.NewReader(string(body)))
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if why, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		s.t.Fatalf("registering %s: %s", name, why)
	}
}

// seen waits until the replica's view meets a condition.
func (s *serving) seen(what string, ok func(*api.View) bool, q api.Query) {
	s.t.Helper()
	var v api.View
	for begin := time.Now(); time.Since(begin) < apiserver.Patience; time.Sleep(2 * time.Millisecond) {
		// Poll, because another process sends no events.
		var err error
		v, err = (&cmdclient.Client{Servers: []string{s.flags["admin-listen"]}}).View(s.t.Context(), q)
		if err == nil && ok(&v) {
			return
		}
	}
	b, _ := json.Marshal(v)
	s.t.Fatalf("not soon: %s:\n%s\n%s", what, tail(string(b), 3000), tail(s.out.String(), 6000))
}

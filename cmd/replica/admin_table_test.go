package replica

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
)

// theTable returns the endpoints of a replica that has not started.
func theTable() []admin.Endpoint { return newReplica(Config{}, slog.Default()).adminTable() }

// inquiries are the endpoints that change nothing, although they are no GET.
var inquiries = []string{"POST /v1/clusters/check", "POST /v1/clusters/losses", "POST /v1/rollback/preview",
	"POST /v1/plan", "POST /v1/clusters/drain-progress"}

func TestEveryChangeIsRecorded(t *testing.T) {
	for _, e := range theTable() {
		changes := e.Method() != http.MethodGet && !slices.Contains(inquiries, e.Route)
		if changes != e.Handler.Changes() {
			t.Errorf("%s: use admin.Change for a POST that changes something, and list any other in inquiries", e.Route)
		}
		if !e.Handler.Changes() || e.Route == "POST /v1/rollback" { // its command adds the entry
			continue
		}
		var body any
		if of := e.Handler.RequestBodyType(); of != nil {
			body = reflect.Zero(of).Interface()
		}
		if a := e.Handler.Action(body); a.Kind == "" || a.Note == "" {
			t.Errorf("%s is not in the history: its action is %+v", e.Route, a)
		}
	}
}

// allowedEndpoints returns the routes of the endpoints that the admin port serves to a ClusterRole of
// deploy/access.yaml, including their dry runs.
func allowedEndpoints(t *testing.T, role admin.Permission) (routes []string) {
	t.Helper()
	table := theTable()
	for i := range table {
		table[i].Parameters, table[i].Handler = nil, admin.Raw("text/plain", http.HandlerFunc(admin.ServeLiveness))
	}
	port := admin.NewServer(rulesOf(t, role), slog.Default())
	port.Open(table, nil)
	for _, e := range table {
		if slices.ContainsFunc([]string{e.Path(), api.DryRunPath(e.Path())}, func(path string) bool {
			req := httptest.NewRequestWithContext(t.Context(), e.Method(), path, nil)
			req.Header.Set("Authorization", "Bearer token")
			w := httptest.NewRecorder()
			port.ServeHTTP(w, req)
			return w.Code != http.StatusForbidden
		}) {
			routes = append(routes, e.Route)
		}
	}
	return routes
}

// Each role allows the endpoints whose rows name it or a lesser role, and no others.
func TestPermissionsAreThoseOfTheClusterRoles(t *testing.T) {
	roles := []admin.Permission{admin.Probe, admin.View, admin.Inspect, admin.Operate}
	for rank, role := range roles {
		allowed := allowedEndpoints(t, role)
		for _, e := range theTable() {
			if got := slices.Contains(allowed, e.Route); got != slices.Contains(roles[:rank+1], e.Role) {
				t.Errorf("%s needs %q according to its row, but for %q deploy/access.yaml says %t", e.Route, e.Role,
					role, got)
			}
		}
	}
}

func TestTheRolesThatLookChangeNothingAndReadNoSecrets(t *testing.T) {
	// This is what the released role fleetgate-view allows.
	view := []string{"GET /livez", "GET /healthz", "GET /readyz", "GET /metrics", "GET /ui/", "GET /v1/openapi.json",
		"GET /v1/view", "GET /v1/hash", "GET /v1/upgrade/changes", "GET /v1/overview", "GET /v1/search",
		"GET /v1/certificate"}
	inspect := slices.Concat(view, []string{"GET /v1/hosts", "GET /v1/host", "GET /v1/policy", "GET /v1/graph",
		"GET /v1/traffic", "GET /v1/explain", "POST /v1/plan", "GET /v1/history", "GET /v1/drift"})
	for role, want := range map[admin.Permission][]string{admin.View: view, admin.Inspect: inspect} {
		got := slices.Sorted(slices.Values(allowedEndpoints(t, role)))
		if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Errorf("%s allows %q, want %q", role, got, want)
		}
		for _, e := range theTable() {
			if e.Handler.Changes() && slices.Contains(got, e.Route) {
				t.Errorf("%s may change something with %s", role, e.Route)
			}
		}
	}
}

// rules authorizes all tokens with the rules of one ClusterRole.
type rules []rbacv1.PolicyRule

func (all rules) Check(_ context.Context, _, method, path string) error {
	covers := func(url string) bool {
		prefix, wildcard := strings.CutSuffix(url, "*")
		return url == path || wildcard && strings.HasPrefix(path, prefix)
	}
	for _, rule := range all {
		if slices.Contains(rule.Verbs, strings.ToLower(method)) && slices.ContainsFunc(rule.NonResourceURLs, covers) {
			return nil
		}
	}
	return installation.ErrForbidden
}

func (rules) Name(context.Context, string) (string, error) { return "ann", nil }

// rulesOf returns the rules of a ClusterRole in deploy/access.yaml, and checks that they cover no object.
func rulesOf(t *testing.T, name admin.Permission) rules {
	t.Helper()
	manifests, err := os.ReadFile("../../deploy/access.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for manifest := range strings.SplitSeq(string(manifests), "\n---\n") {
		var role rbacv1.ClusterRole
		if err := yaml.Unmarshal([]byte(manifest), &role); err != nil {
			t.Fatal(err)
		}
		if role.Kind != "ClusterRole" || role.Name != string(name) {
			continue
		}
		if slices.ContainsFunc(role.Rules, func(r rbacv1.PolicyRule) bool { return len(r.Resources) > 0 }) {
			t.Errorf("%s gives access to objects of the cluster", name)
		}
		return role.Rules
	}
	return nil
}

// TestWebPagesReachNoEndpoint: outside of Kubernetes the port trusts this machine, whose user also has a browser.
func TestWebPagesReachNoEndpoint(t *testing.T) {
	port := admin.NewServer(nil, slog.Default())
	port.Open(theTable(), nil)
	for name, c := range map[string]struct{ host, header, value string }{
		"a script or a form":               {"127.0.0.1:9901", "Origin", "https://other.example"},
		"an image":                         {"127.0.0.1:9901", "Sec-Fetch-Site", "cross-site"},
		"a page on another port":           {"localhost:9901", "Sec-Fetch-Site", "same-site"},
		"a name that resolves to loopback": {"other.example:9901", "Sec-Fetch-Site", "same-origin"},
	} {
		for _, e := range theTable() {
			req := httptest.NewRequestWithContext(t.Context(), e.Method(), "http://"+c.host+e.Path(), nil)
			req.Header.Set(c.header, c.value)
			w := httptest.NewRecorder()
			port.ServeHTTP(w, req)
			if w.Code != http.StatusForbidden {
				t.Errorf("%s gets %d for %s", name, w.Code, e.Route)
			}
		}
	}
}

// TestQueriesOfReleasesAreAccepted has each parameter that a released command line or console sends.
func TestQueriesOfReleasesAreAccepted(t *testing.T) {
	table := theTable()
	for i := range table {
		table[i].Handler = admin.Raw("text/plain", http.HandlerFunc(admin.ServeLiveness))
	}
	port := admin.NewServer(nil, slog.Default())
	port.Open(table, nil)
	const object = "namespace=a&kind=HTTPRoute&name=a"
	for _, request := range []string{
		"GET /v1/view?only=none&cluster=a&namespace=a&name=a&selector=a&continue=a&omitlive=true&specs=true&" +
			"fresh=true&limit=1",
		"GET /v1/history?cluster=a&host=a&since=2026-12-24T18:00:00Z&limit=1&continue=1&actions=true&" + object,
		"GET /v1/explain?url=a&method=&header=a&header=b&cluster=a&namespace=a&gateway=a&from=a&index=1",
		"GET /v1/config?fleet=a&type=&name=&brief=false&index=1", "GET /v1/drift?&index=1&" + object,
		"GET /v1/graph?cluster=a&" + object, "GET /v1/keys?&index=1", "GET /v1/overview?cluster=a",
		"GET /v1/traffic?cluster=a&" + object, "GET /v1/certificate?cluster=a&namespace=a&name=a",
		"GET /v1/search?q=a", "POST /v1/plan?index=1", "GET /debug/pprof/heap?debug=1",
	} {
		method, page, _ := strings.Cut(request, " ")
		w := httptest.NewRecorder()
		port.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+page, nil))
		if w.Code != http.StatusOK {
			t.Errorf("%s: %d %s", request, w.Code, w.Body)
		}
	}
}

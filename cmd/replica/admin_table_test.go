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

func TestPermissionsAreThoseOfTheClusterRoles(t *testing.T) {
	port := admin.NewServer(nobody{}, slog.Default())
	for _, e := range theTable() {
		w := httptest.NewRecorder()
		port.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), e.Method(), e.Path(), nil))
		needs := admin.Probe
		if w.Code == http.StatusUnauthorized {
			needs = roleFor(t, e)
		}
		if needs != e.Role {
			t.Errorf("%s needs %q according to deploy/access.yaml, but %q according to its row",
				e.Route, needs, e.Role)
		}
	}
}

// nobody is a cluster that knows no token.
type nobody struct{}

func (nobody) Check(context.Context, string, string, string) error {
	return installation.ErrUnauthenticated
}

func (nobody) Name(context.Context, string) (string, error) {
	return "", installation.ErrUnauthenticated
}

// roleFor returns the first ClusterRole of deploy/access.yaml that allows an endpoint, "" = none.
func roleFor(t *testing.T, e admin.Endpoint) admin.Permission {
	t.Helper()
	manifests, err := os.ReadFile("../../deploy/access.yaml")
	if err != nil {
		t.Fatal(err)
	}
	covers := func(url string) bool {
		prefix, wildcard := strings.CutSuffix(url, "*")
		return url == e.Path() || wildcard && strings.HasPrefix(e.Path(), prefix)
	}
	for manifest := range strings.SplitSeq(string(manifests), "\n---\n") {
		var role rbacv1.ClusterRole
		if err := yaml.Unmarshal([]byte(manifest), &role); err != nil {
			t.Fatal(err)
		}
		for _, rule := range role.Rules {
			if slices.Contains(rule.Verbs, strings.ToLower(e.Method())) &&
				slices.ContainsFunc(rule.NonResourceURLs, covers) {
				return admin.Permission(role.Name)
			}
		}
	}
	return ""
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

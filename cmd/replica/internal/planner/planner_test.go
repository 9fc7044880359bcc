package planner

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
)

var update = flag.Bool("update", false, "rewrite the expected plans of the cases")

func fleet(t testing.TB) string {
	t.Helper()
	text, err := os.ReadFile("testdata/fleet.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(text) + "---\n"
}

// TestCases plans the change of each case for the cluster of fleet.yaml. A case may have these files: live (further
// objects), base (further objects, which the change deletes unless it has them), west (a second cluster), change, and
// log. The last one is the plan.
func TestCases(t *testing.T) {
	names, _ := filepath.Glob("testdata/*.txtar")
	if len(names) == 0 {
		t.Fatal("no cases")
	}
	for _, name := range names {
		t.Run(filepath.Base(name), func(t *testing.T) {
			archive, err := txtar.ParseFile(name)
			if err != nil {
				t.Fatal(err)
			}
			files := map[string]string{}
			for _, f := range archive.Files {
				files[f.Name] = string(f.Data)
			}
			clusters := map[string]string{"east": fleet(t) + files["live"] + "---\n" + files["base"]}
			if files["west"] != "" {
				clusters["west"] = fleet(t) + files["west"]
			}
			got := newSite(t, clusters).plan(t, files["change"], files["base"], files["log"]).Text()
			if *update {
				archive.Files[len(archive.Files)-1].Data = []byte(got)
				if err := os.WriteFile(name, txtar.Format(archive), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if diff := cmp.Diff(files["plan"], got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

func guarded(name, authentication string) string {
	return fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: %[1]s, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [%[1]s.example]
  rules: [{backendRefs: [{name: web, port: 80}]}]
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: %[1]s, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: %[1]s}]
  authentication: %[2]s
`, name, authentication)
}

func secret(name, value string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: Secret\nmetadata: {name: %s, namespace: shop}\n"+
		"stringData: {auth: %q}\n", name, value)
}

// TestSecretsStaySecret: a plan reads only the Secrets that the change needs, shows none of their data, and does not
// confirm a guess of it.
func TestSecretsStaySecret(t *testing.T) {
	const users = "classified:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="
	basic := func(name string) string { return "{basic: {secretRef: {name: " + name + "}}}" }
	s := newSite(t, map[string]string{"east": fleet(t) + secret("users", users) + guarded("old", basic("users")) +
		secret("token", "classified:two words")})
	report := s.plan(t, guarded("a", basic("token"))+guarded("b", "{apiKey: {secretRef: {name: token}}}"), "", "")
	if want := []string{"Secret shop/token"}; !slices.Equal(s.reads, want) {
		t.Errorf("the plan has read %q, want %q", s.reads, want)
	}
	text, _ := json.Marshal(report)
	if !strings.Contains(string(text), "no complete hash") || !strings.Contains(string(text), "not one word") ||
		strings.Contains(string(text), "classified") || strings.Contains(string(text), "two words") {
		t.Errorf("want the faults of the Secret without its data: %s", text)
	}
	right, wrong := s.plan(t, secret("users", users), "", ""), s.plan(t, secret("users", "x"+users), "", "")
	if diff := cmp.Diff(right, wrong); diff != "" {
		t.Errorf("the plan tells the right guess from a wrong one:\n%s", diff)
	}
}

func TestBadRequests(t *testing.T) {
	s := newSite(t, map[string]string{"east": fleet(t)})
	deletions := strings.Repeat(`{"Kind": "Service"},`, plan.MaxObjects)
	for _, c := range []struct {
		body   string
		status int
		says   string
	}{
		{"", http.StatusBadRequest, "no body"},
		{`{"cluster": "east"`, http.StatusBadRequest, "unexpected EOF"},
		{`{"cluster": "east", "objects": [{"kind": "Cat", "json": {}}]}`, http.StatusBadRequest, `kind "Cat"`},
		{`{"cluster": "east", "objects": [{"kind": "Service", "json": 1}]}`, http.StatusBadRequest,
			"JSON of a Service"},
		{`{"cluster": "east", "replay": true, "gateway": "a/b"}`, http.StatusBadRequest, "no Gateway a/b"},
		{`{"cluster": "east", "deleted": [` + deletions + `{}]}`, http.StatusRequestEntityTooLarge, "50001 objects"},
		{`{"cluster": "east", "replay": true} {"target": "` + strings.Repeat("a", 2*maxLogEntryBytes),
			http.StatusRequestEntityTooLarge, "larger than 1 MiB"},
	} {
		if w := s.post([]byte(c.body)); w.Code != c.status || !strings.Contains(w.Body.String(), c.says) {
			t.Errorf("%.80s: %d %s, want %d %s", c.body, w.Code, w.Body, c.status, c.says)
		}
	}
}

package registration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// upgraded is a cluster, and its administrator.
type upgraded struct {
	*testing.T
	s *apiserver.Server
	p *Person
}

// TestUpgrade consists of steps that build on each other.
func TestUpgrade(t *testing.T) {
	s := apiserver.Start(t)
	uid, err := kubeclient.Identify(t.Context(), s.Config(apiserver.AdminToken))
	if err != nil {
		t.Fatal(err)
	}
	contexts := Contexts{Kubeconfig: filepath.Join(t.TempDir(), "kubeconfig")}
	if err := os.WriteFile(contexts.Kubeconfig, []byte(s.Kubeconfig(apiserver.AdminToken)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := contexts.Find(t.Context(), "east", s.Host, "another"); !strings.Contains(fmt.Sprint(err),
		"leads to another cluster") {
		t.Errorf("a cluster with another UID: %v", err)
	}
	p, err := contexts.Find(t.Context(), "east", "https://east.invalid", string(uid))
	if err != nil {
		t.Fatalf("a context with another name and server: %v", err)
	}
	t.Run("from the first release", func(t *testing.T) { upgraded{t, s, p}.fromFirstRelease() })
	t.Run("what an operator restricted stays restricted", func(t *testing.T) { upgraded{t, s, p}.staysNarrow() })
	t.Run("a newer CRD stays", func(t *testing.T) { upgraded{t, s, p}.keepsNewerDefinition() })
	t.Run("edge replicas", func(t *testing.T) { upgraded{t, s, p}.edge() })
	t.Run("the account of another tool", func(t *testing.T) { upgraded{t, s, p}.anotherAccount() })
	t.Run("what an uninstall leaves", func(t *testing.T) { upgraded{t, s, p}.findsLeftovers() })
	t.Run("a missing GatewayClass", func(t *testing.T) { upgraded{t, s, p}.findsClass() })
}

func (c upgraded) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c upgraded) plan(of scope.Scope) (u Upgrade) {
	c.Helper()
	c.must(c.p.PlanManifests(c.Context(), &u, of))
	return u
}

// failed returns what Check finds with the credentials of Fleetgate, apart from the Gateway API.
func (c upgraded) failed() string {
	to := kubeclient.Prepare(c.s.Config(apiserver.FleetgateToken), "test")
	points := Failed(Check(c.Context(), to, "", scope.Scope{}))
	return fmt.Sprint(slices.DeleteFunc(points, func(p Point) bool { return p.What == "Gateway API" }))
}

func (c upgraded) fromFirstRelease() {
	c.s.Apply("/api/v1/namespaces/"+Namespace, "{apiVersion: v1, kind: Namespace, metadata: {name: "+Namespace+"}}")
	files, err := filepath.Glob("testdata/ff09fa4/*.yaml")
	c.must(err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		c.must(err)
		all, err := parse(strings.Split(string(text), "\n---\n"))
		c.must(err)
		c.must(c.p.ApplyUpgrade(c.Context(), Upgrade{objects: all}))
	}
	c.s.WaitFor("the old RBAC", func() bool {
		found := c.failed()
		return !strings.Contains(found, "list httproutes") && !strings.Contains(found, "list deployments")
	})
	u, found := c.plan(scope.Scope{}), c.failed() // planning changes nothing
	for _, want := range []string{"list serviceexports", "get replicasets", "without spec.allowed", RemedyUpgrade} {
		if !strings.Contains(found, want) {
			c.Errorf("the check does not say %q: %s", want, found)
		}
	}
	for _, want := range []string{"update ClusterRole fleetgate-member", "create ValidatingAdmissionPolicy " +
		"fleetgate-fleets", "update CustomResourceDefinition envoyfleets.fleetgate.io"} {
		if !slices.Contains(u.Changes, want) {
			c.Errorf("the plan lacks %q: %q", want, u.Changes)
		}
	}
	if slices.Index(u.Changes, "create CustomResourceDefinition accesspolicies.fleetgate.io") <
		slices.Index(u.Changes, "update ClusterRole fleetgate-member") {
		c.Errorf("the CRD of AccessPolicies does not follow the permission to read them: %q", u.Changes)
	}
	c.must(c.p.ApplyUpgrade(c.Context(), u))
	c.s.WaitFor("a check without findings", func() bool { return c.failed() == "[]" })
	if again := c.plan(scope.Scope{}); len(again.Changes)+len(again.Notes) > 0 {
		c.Errorf("a second upgrade: %q, %q", again.Changes, again.Notes)
	}
}

func (c upgraded) staysNarrow() {
	c.s.Remove("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/" + referencesRoleName)
	if u := c.plan(scope.Scope{}); len(u.Changes) > 0 || len(u.Notes) != 1 {
		c.Errorf("without the binding for all Secrets: %q, %q", u.Changes, u.Notes)
	}
	u := c.plan(scope.Scope{Namespaces: []string{"default", "gone"}})
	if changes := strings.Join(u.Changes, "\n"); !strings.Contains(changes, "create Role default/fleetgate-member") ||
		strings.Contains(changes, "gone/") || !strings.Contains(fmt.Sprint(u.Notes), "namespace gone does not exist") {
		c.Errorf("with a namespace that was deleted: %q, %q", u.Changes, u.Notes)
	}
}

func (c upgraded) keepsNewerDefinition() {
	c.must(c.s.Do("PATCH", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/envoyfleets.fleetgate.io",
		"application/json-patch+json", `[{"op":"add","value":{"type":"string"},`+
			`"path":"/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/later"}]`, nil))
	if u := c.plan(scope.Scope{}); len(u.Changes) > 0 || !strings.Contains(fmt.Sprint(u.Notes), "is newer") {
		c.Errorf("%q, %q", u.Changes, u.Notes)
	}
}

func (c upgraded) edge() {
	const set = "/apis/apps/v1/namespaces/" + Namespace + "/statefulsets/" + edgeSet
	manifests := func(image string) string {
		text, err := Edge{Cluster: "east", Audience: "fleetgate/east", Image: image, Group: "group.invalid:18001",
			Authority: []byte("PEM")}.Manifests()
		c.must(err)
		return text
	}
	plan := func(image string) (u Upgrade, has bool) {
		has, err := c.p.PlanEdge(c.Context(), &u, manifests(image))
		c.must(err)
		return u, has
	}
	if u, has := plan("v1"); has || len(u.Changes) > 0 {
		c.Errorf("a cluster without edge replicas gets some: %q", u.Changes)
	}
	c.must(c.p.ApplyEdge(c.Context(), strings.NewReplacer("replicas: 2", "replicas: 3", "storage: 1Gi", "storage: 7Gi",
		"memory: 128Mi", "memory: 300Mi").Replace(manifests("v1"))))
	for _, step := range [][2]string{{"v1", "v2"}, {"v2", "v1"}} {
		u, _ := plan(step[1])
		if want := "update StatefulSet " + Namespace + "/" + edgeSet + " from image " + step[0] + " to " +
			step[1]; !slices.Equal(u.Changes, []string{want}) {
			c.Fatalf("%q, want %q", u.Changes, want)
		}
		c.must(c.p.ApplyUpgrade(c.Context(), u))
		if again, _ := plan(step[1]); len(again.Changes) > 0 {
			c.Errorf("a second upgrade: %q", again.Changes)
		}
	}
	for _, kept := range []string{`"replicas":3`, `"storage":"7Gi"`, `"memory":"300Mi"`} {
		if got := c.s.Read(set); !strings.Contains(got, kept) {
			c.Errorf("%s is lost: %s", kept, got)
		}
	}
	if progress, err := c.p.EdgeProgress(c.Context()); progress == "" || err != nil {
		c.Errorf("edge replicas without pods count as ready: %v", err)
	}
}

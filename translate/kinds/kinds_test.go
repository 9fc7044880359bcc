package kinds

import (
	"io/fs"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/deploy"
)

// definition is the part of a CRD that the table repeats.
type definition struct {
	Spec struct {
		Names    struct{ Kind, ListKind string }
		Scope    string
		Versions []struct {
			Name         string
			Subresources map[string]any
		}
	}
}

// TestEmbeddedCRDsMatchTheTable: every custom kind has a CRD that agrees with its row, and every CRD has a row.
func TestEmbeddedCRDsMatchTheTable(t *testing.T) {
	files, err := fs.Glob(deploy.CRDs, "*/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range All() {
		ofKind := func(file string) bool { return strings.HasSuffix(file, "/"+k.Group+"_"+k.Resource+".yaml") }
		at := slices.IndexFunc(files, ofKind)
		if want := k.Is(Custom) && k.Name != "ServiceImport"; want != (at >= 0) { // no manifest may declare an import
			t.Errorf("%s: has an embedded CRD = %v, want %v", k.Name, at >= 0, want)
		}
		if at >= 0 {
			checkDefinition(t, k, files[at])
		}
		files = slices.DeleteFunc(files, ofKind)
	}
	if len(files) > 0 {
		t.Errorf("CRDs without a row: %q", files)
	}
}

func checkDefinition(t *testing.T, k *Kind, file string) {
	t.Helper()
	var d definition
	text, err := deploy.CRDs.ReadFile(file)
	if err == nil {
		err = yaml.Unmarshal(text, &d)
	}
	if err != nil {
		t.Fatal(err)
	}
	if list := reflect.TypeOf(k.NewList()).Elem().Name(); d.Spec.Names.Kind != k.Name || list != k.Name+"List" ||
		(d.Spec.Scope == "Cluster") != k.Is(ClusterScoped) {
		t.Errorf("%s: %+v, but the row has %s and %s, cluster-scoped = %v", file, d.Spec, k.Name, list,
			k.Is(ClusterScoped))
	}
	for _, v := range d.Spec.Versions {
		if _, status := v.Subresources["status"]; v.Name == k.Versions[0] && (status || !k.Is(Status)) {
			return
		}
	}
	t.Errorf("%s lacks version %s, or its status", file, k.Versions[0])
}

// TestRBACCoversTheTable: Fleetgate may list and watch every kind, and write the status of those that have one.
func TestRBACCoversTheTable(t *testing.T) {
	var rules []rbacv1.PolicyRule
	for _, file := range []string{"rbac.yaml", "fleets-rbac.yaml"} {
		text, err := os.ReadFile("../../deploy/" + file)
		if err != nil {
			t.Fatal(err)
		}
		for document := range strings.SplitSeq(string(text), "\n---\n") {
			var role rbacv1.ClusterRole
			if err := yaml.Unmarshal([]byte(document), &role); err != nil {
				t.Fatal(err)
			}
			rules = append(rules, role.Rules...)
		}
	}
	for _, k := range All() {
		needed := map[string]string{"list": k.Resource, "watch": k.Resource}
		if k.Is(Status) {
			needed["get"], needed["update"] = k.Resource, k.Resource+"/status"
		}
		for verb, resource := range needed {
			if !slices.ContainsFunc(rules, func(r rbacv1.PolicyRule) bool {
				return slices.Contains(r.APIGroups, k.Group) && slices.Contains(r.Resources, resource) &&
					slices.Contains(r.Verbs, verb)
			}) {
				t.Errorf("deploy/rbac.yaml does not allow to %s %s", verb, resource)
			}
		}
	}
}

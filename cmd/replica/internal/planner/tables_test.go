package planner

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// schema is the part of an OpenAPI schema that names fields.
type schema struct {
	Properties map[string]schema
	Items      *schema
}

// paths returns the paths of a schema's leaves, and those of its objects.
func (s schema) paths(path string) (leaves, objects []string) {
	if s.Items != nil && s.Items.Properties != nil {
		return s.Items.paths(path + "[]")
	}
	if s.Properties == nil {
		return []string{path}, nil
	}
	for name, field := range s.Properties {
		l, o := field.paths(strings.TrimPrefix(path+"."+name, "."))
		leaves, objects = append(leaves, l...), append(objects, o...)
	}
	return leaves, append(objects, path)
}

// TestEveryLeafHasARow makes whoever adds a field to one of our kinds say whether its change can open a route.
func TestEveryLeafHasARow(t *testing.T) {
	tables := map[string]*ruleTable{"AccessPolicy": accessPolicyTable, "TrafficPolicy": trafficPolicyTable,
		"RouteFilter": routeFilterTable, "EnvoyFleet": envoyFleetTable}
	files, _ := filepath.Glob("../../../../deploy/crds/fleetgate.io_*.yaml")
	if len(files) != len(tables) {
		t.Fatalf("there are %d tables for the CRDs %q", len(tables), files)
	}
	for _, file := range files {
		var crd struct {
			Spec struct {
				Names    struct{ Kind string }
				Versions []struct {
					Schema struct{ OpenAPIV3Schema schema }
				}
			}
		}
		text, err := os.ReadFile(file)
		if err == nil {
			err = yaml.Unmarshal(text, &crd)
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, version := range crd.Spec.Versions {
			checkRows(t, crd.Spec.Names.Kind, tables[crd.Spec.Names.Kind],
				version.Schema.OpenAPIV3Schema.Properties["spec"])
		}
	}
}

func checkRows(t *testing.T, kind string, of *ruleTable, spec schema) {
	leaves, objects := spec.paths("")
	rows, lists := map[string]bool{}, map[string]int{}
	for i, r := range of.rows {
		for _, path := range r.paths {
			list, _, _ := strings.Cut(path, "[]")
			if first, seen := lists[list]; seen && (first != i || rows[path]) {
				t.Errorf("%s: %s is in two rows, or twice in one", kind, list)
			}
			if !slices.Contains(leaves, path) && !slices.Contains(objects, path) {
				t.Errorf("%s has no field %s: remove it from tables.go", kind, path)
			}
			rows[path], lists[list] = true, i
		}
	}
	for _, path := range leaves {
		if !rows[path] {
			t.Errorf("%s: %s has no row in tables.go: say there which of its changes lose protection", kind, path)
		}
	}
}

// TestLeafWithoutARowIsALoss, whether it appears, changes or goes.
func TestLeafWithoutARowIsALoss(t *testing.T) {
	specs := []string{`{}`, `{"authentication": {"jwt": {"new": {}}}}`,
		`{"authentication": {"jwt": {"new": {"a": 1}}}}`, `{"new": false}`}
	for _, was := range specs {
		for _, now := range specs {
			lost := accessPolicyTable.describeLosses("", accessPolicyTable.parseLeaves([]byte(was)),
				accessPolicyTable.parseLeaves([]byte(now)))
			if (len(lost) > 0) != (was != now) {
				t.Errorf("%s becomes %s, which loses %q", was, now, lost)
			}
		}
	}
}

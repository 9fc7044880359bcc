// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// fieldsOfCRDs returns the paths in testdata/fields.txt by kind. They begin with spec, and [] marks a list.
func fieldsOfCRDs(t *testing.T) map[string][]string {
	text, err := os.ReadFile("testdata/fields.txt")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string][]string{}
	for _, section := range strings.Split(string(text), "\n\n")[1:] {
		kind, paths, _ := strings.Cut(section, ":")
		for path := range strings.FieldsSeq(paths) {
			out[kind] = append(out[kind], "spec."+path)
		}
	}
	return out
}

func withoutLists(path string) string {
	return strings.ReplaceAll(listIndexPattern.ReplaceAllString(path, ""), "[]", "")
}

func TestEveryFieldHasAVerdict(t *testing.T) {
	all := fieldsOfCRDs(t)
	if got, want := slices.Sorted(maps.Keys(fieldTables)), slices.Sorted(maps.Keys(all)); !slices.Equal(got, want) {
		t.Fatalf("there are tables for %v, want %v", got, want)
	}
	for kind, paths := range all {
		table := fieldTables[kind]
		for _, path := range paths {
			e, known := table.entryFor(withoutLists(path))
			if _, own := table.byPath[withoutLists(path)]; !known || !own && e.support > supportLostNoDeny {
				t.Errorf("%s of %s has no verdict of its own", path, kind)
			}
		}
		for listed, e := range table.byPath {
			if !slices.ContainsFunc(paths, func(path string) bool { return isPathWithin(withoutLists(path), listed) }) {
				t.Errorf("%s has no field %s", kind, listed)
			}
			if (e.note == "") != (e.support == supportConverted) {
				t.Errorf("%s of %s has the note %q", listed, kind, e.note)
			}
		}
	}
}

// convertedSpecs returns the specs in testdata/converted.yaml by kind.
func convertedSpecs(t *testing.T) (specs map[string][]Map) {
	text, err := os.ReadFile("testdata/converted.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(text, &specs); err != nil {
		t.Fatal(err)
	}
	for kind, all := range specs {
		for _, spec := range all {
			if strings.HasSuffix(kind, "Policy") && kind != "EnvoyPatchPolicy" {
				spec["targetRefs"] = []any{Map{"kind": "Gateway", "name": "edge"}}
			}
		}
	}
	return specs
}

// findingsFor converts an object that a served route uses, and returns the findings about that object.
func findingsFor(t *testing.T, kind string, spec Map) []convert.Finding {
	fields := jsonKey(spec)
	fields = fields[1 : len(fields)-1]
	in := served + object(kind, "it", fields)
	switch kind {
	case "EnvoyProxy":
		in = withProxy(fields)
	case "Backend":
		in += object("HTTPRoute", "user", "parentRefs: [{name: edge}], rules: [{backendRefs: [{group: "+
			envoyGatewayGroup+", kind: Backend, name: it}]}]")
	case "HTTPRouteFilter":
		in += object("HTTPRoute", "user", "parentRefs: [{name: edge}], rules: [{filters: [{type: ExtensionRef, "+
			"extensionRef: {group: "+envoyGatewayGroup+", kind: HTTPRouteFilter, name: it}}]}]")
	}
	return slices.DeleteFunc(converted(t, in).Findings, func(f convert.Finding) bool {
		return !strings.HasPrefix(f.Object, kind+" ")
	})
}

// depthIn returns how many of the leading names of a path a value has.
func depthIn(value any, names []string) (depth int) {
	if list, isList := value.([]any); isList {
		for _, item := range list {
			depth = max(depth, depthIn(item, names))
		}
	} else if m, _ := value.(Map); len(names) > 0 && m[names[0]] != nil {
		depth = 1 + depthIn(m[names[0]], names[1:])
	}
	return depth
}

func TestConvertedFieldsAreRead(t *testing.T) {
	t.Parallel()
	specs := convertedSpecs(t)
	for kind, table := range fieldTables {
		for path, e := range table.byPath {
			names := strings.Split(path, ".")[1:]
			isSet := slices.ContainsFunc(specs[kind], func(spec Map) bool { return depthIn(spec, names) == len(names) })
			if e.support == supportConverted && !isSet {
				t.Errorf("no %s in converted.yaml sets %s", kind, path)
			}
		}
		for i, spec := range specs[kind] {
			for _, f := range findingsFor(t, kind, spec) {
				if f.Verdict == lost && f.Message != extensionRemedy {
					t.Errorf("%s %d: %s: %s", kind, i, f.Field, f.Message)
				}
			}
		}
	}
}

// setField sets the field at a path, whose names may end in [], and creates its parents.
func setField(in Map, names []string) {
	name, isList := strings.CutSuffix(names[0], "[]")
	var child any = Map{}
	if len(names) == 1 {
		child = "7"
	}
	if isList {
		child = []any{child}
	}
	if in[name] == nil || len(names) == 1 {
		in[name] = child
	}
	if inner := append(mapsIn(in[name]), mapsIn([]any{in[name]})...); len(names) > 1 {
		setField(inner[0], names[1:])
	}
}

// TestOtherFieldsGetTheirVerdict adds each field that is not converted, and an unknown field beside it, to a spec that
// converts. No verdict on a parent may hide either of them.
func TestOtherFieldsGetTheirVerdict(t *testing.T) {
	t.Parallel()
	specs := convertedSpecs(t)
	wants := map[supportLevel]convert.Verdict{supportLost: lost, supportLostNoDeny: lost, supportNoEffect: noEffect,
		supportLeftOut: different}
	for kind, paths := range fieldsOfCRDs(t) {
		tried := map[supportEntry]bool{}
		for _, path := range paths {
			e, _ := fieldTables[kind].entryFor(withoutLists(path))
			if e.support == supportConverted || tried[e] {
				continue
			}
			tried[e] = true
			names := strings.Split(path, ".")[1:]
			plain := strings.Split(withoutLists(path), ".")[1:]
			spec := runtime.DeepCopyJSON(slices.MaxFunc(specs[kind], func(a, b Map) int {
				return depthIn(a, plain) - depthIn(b, plain)
			}))
			unknown := append(slices.Clone(names[:len(names)-1]), "later")
			setField(spec, names)
			setField(spec, unknown)
			findings := findingsFor(t, kind, spec)
			for field, want := range map[string]convert.Verdict{path: wants[e.support],
				"spec." + strings.Join(unknown, "."): lost} {
				if !slices.ContainsFunc(findings, func(f convert.Finding) bool {
					return f.Verdict == want && isPathWithin(withoutLists(field), withoutLists(f.Field))
				}) {
					t.Errorf("%s of %s is not reported as %s", field, kind, want)
				}
			}
		}
	}
}

func TestDocs(t *testing.T) {
	rows := [][]string{{"default", "how Fleetgate differs, and what to do"}}
	for _, d := range differingDefaults {
		rows = append(rows, []string{d[0], readme.Plain(d[1])})
	}
	readme.Generated(t, "../../../../deploy/docs/from-envoy-gateway.md", "defaults", readme.Table(rows))
}

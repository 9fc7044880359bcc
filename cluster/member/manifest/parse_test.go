package manifest

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"
)

// TestServerOwnedMetadataIsIgnored: metadata that only an API server may set has no effect in a manifest.
func TestServerOwnedMetadataIsIgnored(t *testing.T) {
	plain := "apiVersion: v1\nkind: Service\nmetadata:\n  name: s\n%sspec: {ports: [{port: 80}]}\n%s"
	forged := "  creationTimestamp: \"2001-01-01T00:00:00Z\"\n  uid: x\n  generation: 9\n  resourceVersion: \"7\"\n " +
		" managedFields: [{manager: me}]\n"
	a := Parse("a", fmt.Appendf(nil, plain, "", ""))
	b := Parse("a", fmt.Appendf(nil, plain, forged, "status: {loadBalancer: {}}\n"))
	if len(a.Entries) != 1 || len(b.Entries) != 1 {
		t.Fatalf("%v %v", a.Problems, b.Problems)
	}
	if a.Entries[0].Hash != b.Entries[0].Hash {
		t.Error("forged metadata changed the object")
	}
	if o := b.Entries[0].Object; !o.GetCreationTimestamp().Time.IsZero() || o.GetUID() != "" || o.GetGeneration() != 0 {
		t.Errorf("forged metadata was kept: %+v", o)
	}
}

// TestLabelsAreNoGeneration: a changed label changes the hash of the object, but not that of its spec.
func TestLabelsAreNoGeneration(t *testing.T) {
	manifest := "apiVersion: v1\nkind: Service\nmetadata: {name: s, labels: {a: %q}}\nspec: {ports: [{port: %d}]}\n"
	parse := func(label string, port int) Entry {
		return Parse("a", fmt.Appendf(nil, manifest, label, port)).Entries[0]
	}
	base, labelled, changed := parse("1", 80), parse("2", 80), parse("1", 81)
	if base.Hash == labelled.Hash || base.SpecHash != labelled.SpecHash || base.SpecHash == changed.SpecHash {
		t.Error("the hashes do not distinguish labels from the spec")
	}
}

// TestRuleCacheHidesNothing: CEL rules are not evaluated again for a route that differs from a valid one only in its
// name and hostnames. With any other difference, they are.
func TestRuleCacheHidesNothing(t *testing.T) {
	route := func(name, parent, rule string) int {
		return len(Parse("a", fmt.Appendf(nil, `apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: %s}
spec: {hostnames: [%s.example], parentRefs: [%s], rules: [%s]}
`, name, name, parent, rule)).Problems)
	}
	const gateway, backend = "{name: gw}", "{backendRefs: [{name: web, port: 80}]}"
	for i := range 3 {
		if n := route(fmt.Sprint("valid-", i), gateway, backend); n != 0 {
			t.Errorf("a valid route has %d problems", n)
		}
		for what, broken := range map[string][2]string{
			"a Service without a port":       {gateway, "{backendRefs: [{name: web}]}"},
			"a rule that redirects and more": {gateway, "{filters: [{type: RequestRedirect}]}"},
			"the same parent twice":          {gateway + ", " + gateway, backend},
		} {
			if route(fmt.Sprint("broken-", i), broken[0], broken[1]) == 0 {
				t.Errorf("%s is accepted", what)
			}
		}
	}
}

// FuzzParse: no input may cause a panic or an object without a name.
func FuzzParse(f *testing.F) {
	cases, _ := filepath.Glob("../directory/testdata/*.txtar")
	for _, path := range cases {
		if archive, err := txtar.ParseFile(path); err == nil {
			for _, file := range archive.Files {
				f.Add(file.Data)
			}
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, e := range Parse("f", data).Entries {
			if e.Ref.Name == "" || e.Object == nil {
				t.Errorf("%+v", e)
			}
		}
	})
}

// TestOnlyChangesAreValidated: if one of a thousand routes in a file changes, the others are not validated again.
func TestOnlyChangesAreValidated(t *testing.T) {
	service := func(name string, port int) string {
		return fmt.Sprintf("apiVersion: v1\nkind: Service\nmetadata: {name: %s}\nspec: {ports: [{port: %d}]}\n---\n",
			name, port)
	}
	before := Parse("f", []byte(service("a", 1)+service("b", 1)))
	text := []byte("# a comment\n" + service("a", 2) + service("b", 1) + service("c", 1))
	got, want := Reparse("f", text, before.Entries), Parse("f", text)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got.Entries[0].Object == before.Entries[0].Object || got.Entries[1].Object != before.Entries[1].Object {
		t.Error("b alone is what it was")
	}
}

// TestValuesThatNoFieldCanHoldAreRefused: they must neither wrap around nor take hours.
func TestValuesThatNoFieldCanHoldAreRefused(t *testing.T) {
	const good = "\n---\n{apiVersion: v1, kind: Namespace, metadata: {name: good}}"
	for field, object := range map[string]string{
		"spec.rules[0].filters[0].cors.maxAge": `{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute,
  metadata: {name: a}, spec: {rules: [{filters: [{type: CORS, cors: {maxAge: 4294967297}}]}]}}`,
		"spec.containers[0].resources.limits[cpu]": `{apiVersion: v1, kind: Pod, metadata: {name: a},
  spec: {containers: [{name: c, image: i, resources: {limits: {cpu: "1e-999999999"}}}]}}`,
	} {
		f := Parse("in.yaml", []byte(object+good))
		if len(f.Entries) != 1 || len(f.Refused) != 1 || len(f.Problems) != 1 ||
			!strings.Contains(f.Problems[0].String(), field) {
			t.Errorf("%s: %d objects are read, with the problems %v", field, len(f.Entries), f.Problems)
		}
	}
}

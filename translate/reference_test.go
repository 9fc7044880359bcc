package translate

import (
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/event"
)

// objectsOfCases returns the objects of each case, by its file.
func objectsOfCases(t *testing.T) map[string][]event.Event {
	files, _ := filepath.Glob("testdata/*.txtar")
	out := map[string][]event.Event{}
	for _, file := range files {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		in := slices.IndexFunc(archive.Files, func(f txtar.File) bool { return f.Name == "in.yaml" })
		out[file] = parseObjects(t, string(archive.Files[in].Data))
	}
	return out
}

// TestReferencesSpellNoKey puts the separators of keys into the names of all references. It finds them by their
// Go type, so it covers new fields too. No such name gets into a key, or into a request to the API server.
func TestReferencesSpellNoKey(t *testing.T) {
	changed := 0
	for _, name := range []string{"AccessPolicy:forged:users", "forged/80/auto", "../forged"} {
		for file, events := range objectsOfCases(t) {
			for _, e := range events {
				changed += setNames(reflect.ValueOf(e.Object), name)
			}
			c := New(testConfig())
			c.Apply(events)
			for k, put := range c.Records() {
				for _, ref := range append(put.Refs, k) {
					if strings.Contains(ref.Name, "forged") && ref.Namespace != "" {
						t.Errorf("%s: %s refers to %s", file, k, ref)
					}
				}
			}
			for ref := range c.requested {
				if strings.Contains(ref.Name, "forged") && ref.Namespace != "" {
					t.Errorf("%s: %s is requested", file, ref)
				}
			}
		}
	}
	if changed < 500 {
		t.Errorf("only %d references were changed", changed)
	}
}

// setNames sets the names of all references but those to parents and targets, and returns their number.
func setNames(v reflect.Value, name string) (n int) {
	switch v.Kind() {
	case reflect.Pointer:
		return setNames(v.Elem(), name)
	case reflect.Slice:
		for i := range v.Len() {
			n += setNames(v.Index(i), name)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() && !strings.HasPrefix(field.Name, "ParentRef") && field.Name != "TargetRefs" {
				n += setNames(value, name)
			}
		}
	case reflect.String:
		if v.Type() == reflect.TypeFor[gatewayv1.ObjectName]() && v.Len() > 0 {
			v.SetString(name)
			return 1
		}
	}
	return n
}

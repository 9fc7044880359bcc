package kinds

import (
	"encoding/json"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/deploy"
)

// schema is the structure of an OpenAPI schema.
type schema struct {
	Properties           map[string]*schema
	Items                *schema
	AdditionalProperties *schema
}

// TestGeneratedCRDsHaveTheFieldsOfTheirTypes notices a forgotten `make generate`, without building the generator. An
// API server would drop a field that only the Go type has.
func TestGeneratedCRDsHaveTheFieldsOfTheirTypes(t *testing.T) {
	for _, k := range All() {
		if k.objectType.PkgPath() != reflect.TypeFor[policyv1.AccessPolicy]().PkgPath() {
			continue
		}
		var crd struct {
			Spec struct {
				Versions []struct {
					Schema struct{ OpenAPIV3Schema schema }
				}
			}
		}
		text, err := deploy.CRDs.ReadFile("crds/" + k.Group + "_" + k.Resource + ".yaml")
		if err == nil {
			err = yaml.Unmarshal(text, &crd)
		}
		if err != nil {
			t.Fatal(err)
		}
		spec, _ := k.objectType.FieldByName("Spec")
		compareFields(t, k.Name+".spec", spec.Type, crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"])
	}
}

func compareFields(t *testing.T, path string, of reflect.Type, s *schema) {
	t.Helper()
	switch kind := of.Kind(); {
	case s == nil:
		t.Errorf("%s is missing in the CRD: run make generate", path)
	case reflect.PointerTo(of).Implements(reflect.TypeFor[json.Unmarshaler]()): // such as a quantity
	case kind == reflect.Pointer:
		compareFields(t, path, of.Elem(), s)
	case kind == reflect.Slice && of.Elem().Kind() != reflect.Uint8:
		compareFields(t, path+"[]", of.Elem(), s.Items)
	case kind == reflect.Map:
		compareFields(t, path+"{}", of.Elem(), s.AdditionalProperties)
	case kind == reflect.Struct:
		left := maps.Clone(s.Properties)
		for name, field := range fieldsOf(of) {
			compareFields(t, path+"."+name, field, s.Properties[name])
			delete(left, name)
		}
		if len(left) > 0 {
			t.Errorf("%s has %q only in the CRD: run make generate", path, slices.Sorted(maps.Keys(left)))
		}
	}
}

// fieldsOf returns the types of a struct's fields by their names in JSON.
func fieldsOf(of reflect.Type) map[string]reflect.Type {
	out := map[string]reflect.Type{}
	for i := range of.NumField() {
		f := of.Field(i)
		switch name, _, _ := strings.Cut(f.Tag.Get("json"), ","); {
		case name == "" && f.Anonymous:
			maps.Copy(out, fieldsOf(f.Type))
		case name != "-" && f.IsExported():
			out[name] = f.Type
		}
	}
	return out
}

// TestOwnCRDsSuitTheOldestKubernetes: Kubernetes 1.30 refuses a whole CRD if a rule calls a function that it lacks.
func TestOwnCRDsSuitTheOldestKubernetes(t *testing.T) {
	later := regexp.MustCompile(`\b(isIP|ip|isCIDR|cidr|isSemver|semver|format\.\w+)\(`)
	for _, k := range All() {
		if k.Group != fleetgateGroup {
			continue
		}
		text, err := deploy.CRDs.ReadFile("crds/" + k.Group + "_" + k.Resource + ".yaml")
		if call := later.Find(text); err != nil || call != nil {
			t.Errorf("%s: calls %q, error %v: use a pattern", k.Name, call, err)
		}
	}
}

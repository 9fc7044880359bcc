package policytest

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"
)

// This file draws the values of features from the CRDs, and checks that the features use all of these schemas.

// tree is an object of a manifest.
type tree = map[string]any

type fieldSchema = apiextensionsv1.JSONSchemaProps

// featureSchemas returns the schemas whose fields act on requests: the spec of each of Fleetgate's policies, and the
// rules of routes.
var featureSchemas = sync.OnceValue(func() map[string]fieldSchema {
	return map[string]fieldSchema{
		"AccessPolicy":  specSchema("crds/fleetgate.io_accesspolicies"),
		"TrafficPolicy": specSchema("crds/fleetgate.io_trafficpolicies"),
		"RouteFilter":   specSchema("crds/fleetgate.io_routefilters"),
		"HTTPRoute":     specSchema("experimental/gateway.networking.k8s.io_httproutes").Properties["rules"],
		"GRPCRoute":     specSchema("experimental/gateway.networking.k8s.io_grpcroutes").Properties["rules"],
	}
})

var fleetSchema = sync.OnceValue(func() fieldSchema { return specSchema("crds/fleetgate.io_envoyfleets") })

func specSchema(file string) fieldSchema {
	var crd apiextensionsv1.CustomResourceDefinition
	text, err := os.ReadFile("../../../deploy/" + file + ".yaml")
	if err != nil || yaml.Unmarshal(text, &crd) != nil {
		panic(fmt.Sprint("cannot read the CRD ", file, ": ", err))
	}
	return crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"]
}

func elementOf(s fieldSchema) fieldSchema {
	if s.Items != nil {
		return *s.Items.Schema
	}
	return s
}

// dice makes the choices of one feature. Without a source, it always takes the first.
type dice struct{ *rand.Rand }

func (d dice) below(n int) int {
	if d.Rand == nil {
		return 0
	}
	return d.IntN(n)
}

func oneOf[T any](d dice, all ...T) T { return all[d.below(len(all))] }

// fields parses fields in the flow style of YAML, which belong at a path such as "HTTPRoute.filters". It replaces each
// $ by a value that the schema there allows.
func (d dice) fields(path, text string) tree {
	names := strings.Split(path, ".")
	s, ok := featureSchemas()[names[0]]
	if !ok {
		s = fleetSchema()
	}
	for _, name := range names[1:] {
		s = elementOf(s).Properties[name]
	}
	return d.fill(s, treeOf(text)).(tree)
}

func treeOf(format string, args ...any) (out tree) {
	if len(args) > 0 {
		format = fmt.Sprintf(format, args...)
	}
	if err := yaml.Unmarshal([]byte("{"+format+"}"), &out); err != nil {
		panic(fmt.Sprint(format, ": ", err))
	}
	return out
}

func (d dice) fill(s fieldSchema, value any) any {
	switch v := value.(type) {
	case tree:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			v[name] = d.fill(elementOf(s).Properties[name], v[name])
		}
	case []any:
		for i := range v {
			v[i] = d.fill(elementOf(s), v[i])
		}
	case string:
		if v == "$" {
			return oneOf(d, allowedValues(s)...)
		}
	}
	return value
}

// oddTexts have characters that mean something to Envoy, to HTTP or to URLs.
var oddTexts = []string{"a", "A.b-c", "100%", "%REQ(:path)%", "a b", "a=b;c", `'\"`, "/a", "/A/b.c", "1h", "text/x-a"}

var durationBound = regexp.MustCompile(`duration\('(\w+)'\)`)

// allowedValues returns the values of an enum, the bounds of a number or a duration, or the odd texts that fit.
func allowedValues(s fieldSchema) (out []any) {
	for _, e := range s.Enum {
		out = append(out, treeOf("value: %s", e.Raw)["value"])
	}
	for _, rule := range s.XValidations {
		for _, bound := range durationBound.FindAllStringSubmatch(rule.Rule, -1) {
			out = append(out, bound[1])
		}
	}
	switch {
	case len(out) > 0:
	case s.Type == "boolean":
		out = []any{false, true}
	case s.Type == "integer":
		least, most := 0.0, float64(math.MaxInt32)
		if s.Minimum != nil {
			least = *s.Minimum
		}
		if s.Maximum != nil {
			most = *s.Maximum
		}
		out = []any{most, least, math.Floor((least + most) / 2)}
	default:
		for _, text := range oddTexts {
			if regexp.MustCompile(s.Pattern).MatchString(text) {
				out = append(out, text)
			}
		}
	}
	return out
}

// valueAt returns the value at a path as text. Of a list, it takes the first element.
func valueAt(value any, path string) string {
	for name := range strings.SplitSeq(path, ".") {
		value = value.(tree)[name]
		if value == nil {
			return ""
		}
		if list, ok := value.([]any); ok {
			value = list[0]
		}
	}
	return fmt.Sprint(value)
}

// schemaFields returns the paths of the fields that hold values, and PATH=VALUE for each value of an enum.
func schemaFields(s fieldSchema, path string) (out []string) {
	s = elementOf(s)
	for name, field := range s.Properties {
		out = append(out, schemaFields(field, path+"."+name)...)
	}
	for _, e := range s.Enum {
		out = append(out, path+"="+strings.Trim(string(e.Raw), `"`))
	}
	if len(s.Properties) == 0 {
		out = append(out, path)
	}
	return out
}

// noteFields adds what a value sets to used, in the form of schemaFields.
func noteFields(used map[string]bool, value any, path string) {
	switch v := value.(type) {
	case tree:
		used[path] = true // A map of labels has no fields in its schema.
		for name, field := range v {
			noteFields(used, field, path+"."+name)
		}
	case []any:
		for _, element := range v {
			noteFields(used, element, path)
		}
	default:
		used[path], used[fmt.Sprint(path, "=", v)] = true, true
	}
}

// unpairedFields are those that no feature sets, with the reason.
var unpairedFields = map[string]string{
	"HTTPRoute.matches.method=CONNECT":             "such a request has no path, so no rule takes it",
	"AccessPolicy.skipAuthentication.claims.name":  "the schema refuses it",
	"AccessPolicy.skipAuthentication.claims.anyOf": "the schema refuses it",
}

// TestPairsCoverTheSchemas fails for a new field or value until a feature of pairFeatures sets it.
func TestPairsCoverTheSchemas(t *testing.T) {
	t.Parallel()
	w, used := startPairWorld(t), map[string]bool{}
	for _, f := range pairFeatures {
		for seed, until := uint64(0), uint64(10); seed < until; seed++ {
			known := len(used)
			for _, c := range casesOf(seed, f) {
				for _, o := range w.newTrial(c, 0).objects() {
					kind, spec := o["kind"].(string), o["spec"]
					if strings.HasSuffix(kind, "Route") {
						spec = spec.(tree)["rules"]
					}
					if _, ok := featureSchemas()[kind]; ok {
						noteFields(used, spec, kind)
					}
				}
			}
			if len(used) > known { // rare values take many draws
				until = seed + 60
			}
		}
	}
	for kind, s := range featureSchemas() {
		for _, field := range schemaFields(s, kind) {
			if used[field] == (unpairedFields[field] != "") {
				t.Errorf("%s must be either set by one of pairFeatures, or in unpairedFields", field)
			}
		}
	}
}

package registration

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/scope"
)

// checkDefinitions checks that Fleetgate's CRDs in the cluster have all fields of this release. The API server rejects
// or drops a field that its CRD lacks.
func checkDefinitions(ctx context.Context, client dynamic.Interface) (out []Point) {
	all, err := objects(scope.Scope{})
	if err != nil {
		return []Point{{What: "CRDs", Detail: err.Error()}}
	}
	for _, want := range all {
		if want.GetKind() != "CustomResourceDefinition" {
			continue
		}
		p := Point{What: "CRD " + want.GetName(), Remedy: RemedyUpgrade}
		have, err := client.Resource(definitions).Get(ctx, want.GetName(), metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			p.Detail = "not installed"
		case err != nil:
			p.Detail = kubeclient.SanitizeError(err).Error()
		default:
			lacked := missingFields(have, want)
			p.OK = len(lacked) == 0
			if !p.OK {
				p.Detail = "from an earlier release, without " + abbreviateList(lacked)
			}
		}
		out = append(out, p)
	}
	return out
}

// abbreviateList joins the first five names, and says how many more there are.
func abbreviateList(names []string) string {
	const most = 5
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

// missingFields returns the versions, fields and enum values that the second CRD has and the first lacks.
func missingFields(have, want *unstructured.Unstructured) (out []string) {
	schemas := schemasOf(have)
	for version, schema := range schemasOf(want) {
		if schemas[version] == nil {
			out = append(out, "version "+version)
		} else {
			out = append(out, missingInSchema(schemas[version], schema, "")...)
		}
	}
	slices.Sort(out)
	return out
}

// schemasOf returns the schemas of a CRD, by version.
func schemasOf(crd *unstructured.Unstructured) map[string]map[string]any {
	out := map[string]map[string]any{}
	versions, _, _ := unstructured.NestedSlice(crd.Object, "spec", "versions")
	for _, v := range versions {
		v, _ := v.(map[string]any)
		name, _ := v["name"].(string)
		out[name] = childMap(childMap(v, "schema"), "openAPIV3Schema")
	}
	return out
}

// missingInSchema returns the fields and enum values that the second schema has and the first lacks. Both schemas
// describe the field at path.
func missingInSchema(have, want map[string]any, path string) (out []string) {
	if allowed, limited := have["enum"].([]any); limited {
		values, _ := want["enum"].([]any)
		for _, v := range values {
			if !slices.ContainsFunc(allowed, func(a any) bool { return fmt.Sprint(a) == fmt.Sprint(v) }) {
				out = append(out, fmt.Sprintf("%s=%v", path, v))
			}
		}
	}
	for _, nested := range []string{"items", "additionalProperties"} {
		if childMap(have, nested) != nil {
			out = append(out, missingInSchema(childMap(have, nested), childMap(want, nested), path)...)
		}
	}
	for name := range childMap(want, "properties") {
		at := strings.TrimPrefix(path+"."+name, ".")
		if field := childMap(childMap(have, "properties"), name); field != nil {
			out = append(out, missingInSchema(field, childMap(childMap(want, "properties"), name), at)...)
		} else {
			out = append(out, at)
		}
	}
	return out
}

func childMap(m map[string]any, name string) map[string]any {
	out, _ := m[name].(map[string]any)
	return out
}

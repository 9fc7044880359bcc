package deploy_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	crdv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// TestDocsOfCRDs generates the reference of Fleetgate's own CRDs.
func TestDocsOfCRDs(t *testing.T) {
	readme.Generated(t, "docs/envoyfleet.md", "crds", reference(t, "envoyfleets"))
	readme.Generated(t, "docs/policy-fields.md", "crds",
		reference(t, "accesspolicies", "trafficpolicies", "routefilters"))
}

func reference(t *testing.T, resources ...string) (text string) {
	for _, resource := range resources {
		manifest, err := os.ReadFile("crds/fleetgate.io_" + resource + ".yaml")
		if err != nil {
			t.Fatal(err)
		}
		var crd crdv1.CustomResourceDefinition
		if err := yaml.Unmarshal(manifest, &crd); err != nil {
			t.Fatal(err)
		}
		for _, version := range crd.Spec.Versions {
			schema := *version.Schema.OpenAPIV3Schema
			rows := slices.Concat([][]string{{"field", "type", "meaning"}}, fieldRows("", schema))
			text += fmt.Sprintf("### %s, %s/%s\n\n%s\n\n%s\n", crd.Spec.Names.Kind, crd.Spec.Group, version.Name,
				readme.Plain(schema.Description), readme.Table(rows))
		}
	}
	return text
}

// fieldRows returns a row for each field of an object, and for the fields of those.
func fieldRows(prefix string, object crdv1.JSONSchemaProps) (rows [][]string) {
	for _, name := range slices.Sorted(maps.Keys(object.Properties)) {
		if prefix == "" && slices.Contains([]string{"apiVersion", "kind", "metadata", "status"}, name) {
			continue
		}
		field, path := object.Properties[name], prefix+name
		kind := typeOf(field)
		if slices.Contains(object.Required, name) {
			kind += ", required"
		}
		meaning := field.Description
		for _, rule := range field.XValidations {
			meaning += " Rule: " + rule.Message + "."
		}
		rows = append(rows, []string{"`" + path + "`", kind, readme.Plain(strings.TrimSpace(meaning))})
		if name == "targetRefs" || name == "backendRef" { // the Gateway API describes these
			continue
		}
		if field.Items != nil {
			field, path = *field.Items.Schema, path+"[]"
		}
		rows = append(rows, fieldRows(path+".", field)...)
	}
	return rows
}

func typeOf(field crdv1.JSONSchemaProps) string {
	switch {
	case len(field.Enum) > 0:
		var values []string
		for _, value := range field.Enum {
			values = append(values, "`"+strings.Trim(string(value.Raw), `"`)+"`")
		}
		return strings.Join(values, ", ")
	case field.XIntOrString:
		return "integer or string"
	case field.Items != nil:
		return "list of " + typeOf(*field.Items.Schema)
	case field.AdditionalProperties != nil:
		return "map of " + typeOf(*field.AdditionalProperties.Schema)
	case field.Minimum != nil && field.Maximum != nil:
		return fmt.Sprintf("%s, %.0f to %.0f", field.Type, *field.Minimum, *field.Maximum)
	case field.Minimum != nil:
		return fmt.Sprintf("%s, at least %.0f", field.Type, *field.Minimum)
	}
	return field.Type
}

package deploy_test

import (
	"fmt"
	"maps"
	"os"
	"regexp"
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
			var table fieldTable
			table.addFields("", schema)
			text += fmt.Sprintf("### %s, %s/%s\n\n%s\n\n%s\n", crd.Spec.Names.Kind, crd.Spec.Group, version.Name,
				readme.Plain(schema.Description), table.markdown())
		}
	}
	return text
}

// fieldTable is the reference of one kind.
type fieldTable struct {
	rows  [][]string
	rules string // a list of the validation rules that relate the fields of an object
}

func (f *fieldTable) markdown() string {
	text := readme.Table(slices.Concat([][]string{{"field", "type", "meaning", "default"}}, f.rows))
	if f.rules != "" {
		text += "\nThe API server also checks these rules:\n\n" + f.rules
	}
	return text
}

// addFields adds a row for each field of an object, and for its nested fields.
func (f *fieldTable) addFields(prefix string, object crdv1.JSONSchemaProps) {
	for _, name := range slices.Sorted(maps.Keys(object.Properties)) {
		if prefix == "" && slices.Contains([]string{"apiVersion", "kind", "metadata", "status"}, name) {
			continue
		}
		field, path := object.Properties[name], prefix+name
		kind := typeOf(field)
		if slices.Contains(object.Required, name) {
			kind += ", required"
		}
		meaning, value := splitDefault(field)
		for _, rule := range field.XValidations {
			if field.Type == "object" {
				f.rules += "- `" + path + "`: " + readme.Plain(rule.Message) + ".\n"
			} else {
				meaning += " Rule: " + rule.Message + "."
			}
		}
		f.rows = append(f.rows, []string{"`" + path + "`", kind, readme.Plain(strings.TrimSpace(meaning)),
			readme.Plain(value)})
		if name == "targetRefs" || name == "backendRef" { // the Gateway API describes these
			continue
		}
		if field.Items != nil {
			field, path = *field.Items.Schema, path+"[]"
		}
		f.addFields(path+".", field)
	}
}

var (
	defaultSentence = regexp.MustCompile(`(?:The default (key )?is|By default,?) (.+?)\.(?: |$)`)
	defaultRemark   = regexp.MustCompile(`(the|by) default\b`)
)

// splitDefault returns the description of a field without the sentence about its default, and that default. Most
// defaults are only in descriptions: the schema has none, so that a less specific object can supply the value.
func splitDefault(field crdv1.JSONSchemaProps) (meaning, value string) {
	meaning = strings.Join(strings.Fields(field.Description), " ")
	sentence := defaultSentence.FindStringSubmatch(meaning)
	if sentence != nil && !strings.HasPrefix(sentence[2], "they ") { // a pronoun needs the sentence before it
		return strings.TrimSpace(strings.Replace(meaning, sentence[0], "", 1)), sentence[1] + sentence[2]
	}
	switch remark := defaultRemark.FindStringIndex(meaning); {
	case field.Default != nil:
		return meaning, strings.Trim(string(field.Default.Raw), `"`)
	case remark != nil:
		return meaning, lastEnumValue(meaning[:remark[0]], field.Enum)
	case field.Type == "boolean":
		return meaning, "false"
	}
	return meaning, ""
}

// lastEnumValue returns the value of an enumeration that a text names last, or "".
func lastEnumValue(text string, enum []crdv1.JSON) string {
	for _, word := range slices.Backward(strings.Fields(text)) {
		word = strings.Trim(word, ",(")
		if slices.ContainsFunc(enum, func(value crdv1.JSON) bool { return string(value.Raw) == `"`+word+`"` }) {
			return word
		}
	}
	return ""
}

func TestDefaultsComeFromDescriptions(t *testing.T) {
	enum := []crdv1.JSON{{Raw: []byte(`"On"`)}, {Raw: []byte(`"Off"`)}}
	for description, want := range map[string][2]string{
		"x waits. The default\nis 1.5s. 0 is never.": {"x waits. 0 is never.", "1.5s"},
		"x is a file. The default key is ca.crt.":    {"x is a file.", "key ca.crt"},
		"x is a name. By default, none is sent.":     {"x is a name.", "none is sent"},
		"x is Off, or On (the default).":             {"x is Off, or On (the default).", "On"},
		"x is Off by default, or On.":                {"x is Off by default, or On.", "Off"},
		"x is On or Off.":                            {"x is On or Off.", ""},
	} {
		meaning, value := splitDefault(crdv1.JSONSchemaProps{Description: description, Enum: enum})
		if got := [2]string{meaning, value}; got != want {
			t.Errorf("%q: got %q, want %q", description, got, want)
		}
	}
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

// SPDX-License-Identifier: Apache-2.0

package convert

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// fieldSchema is the part of a CRD's schema that says which fields and values exist.
type fieldSchema struct {
	Type       string
	Enum       []any
	Items      *fieldSchema
	Properties map[string]*fieldSchema
}

// child returns the schema of a field of an object, or of a list's items. It returns nil if there is no such field.
func (s *fieldSchema) child(name string) *fieldSchema {
	if s == nil {
		return nil
	}
	if s.Items != nil {
		return s.Items.child(name)
	}
	return s.Properties[name]
}

// specSchemas returns the schema of spec for each kind of Fleetgate and of the Gateway API.
func specSchemas(t *testing.T) map[string]*fieldSchema {
	standard, _ := filepath.Glob("../../../deploy/crds/*_*.yaml")
	experimental, _ := filepath.Glob("../../../deploy/experimental/*x-k8s.io_*.yaml")
	out := map[string]*fieldSchema{}
	for _, file := range slices.Concat(standard, experimental) {
		var crd struct {
			Spec struct {
				Names    struct{ Kind string }
				Versions []struct {
					Schema struct{ OpenAPIV3Schema *fieldSchema }
				}
			}
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := yaml.Unmarshal(text, &crd); err != nil {
			t.Fatal(err)
		}
		out[crd.Spec.Names.Kind] = crd.Spec.Versions[0].Schema.OpenAPIV3Schema.child("spec")
	}
	return out
}

func TestEveryRemedyNamesAFieldThatExists(t *testing.T) {
	schemas := specSchemas(t)
	for _, r := range allRemedies {
		s := schemas[r.kind]
		for name := range strings.SplitSeq(r.path, ".") {
			s = s.child(name)
		}
		switch {
		case s == nil:
			t.Errorf("there is no %s", r)
		case r.value == "", r.value == "true" && s.Type == "boolean":
		case !slices.ContainsFunc(s.Enum, func(v any) bool { return fmt.Sprint(v) == r.value }):
			t.Errorf("%s: the values are %v", r, s.Enum)
		}
	}
}

// adviceInFreeText matches a text that tells the user to set a field, or says in which object a field is.
var adviceInFreeText = regexp.MustCompile(`(?:^| )[Ss]et (?:the \w+ )?([a-z]+[A-Z.][\w.]*\w)|` +
	`\b([a-z]+[A-Z.][\w.]*\w) (?:in|of) (?:the|an?|its) (?:EnvoyFleet|\w+Policy|RouteFilter)\b`)

// TestAdviceUsesRemedies keeps advice about our fields out of free text, which no test can hold against the CRDs.
func TestAdviceUsesRemedies(t *testing.T) {
	fieldsOfServices := []string{"appProtocol", "trafficDistribution"}
	files, _ := filepath.Glob("*/*.go")
	var sources strings.Builder
	files = slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			if name, ok := n.(*ast.Ident); ok {
				sources.WriteString(name.Name + " ")
			}
			for _, m := range adviceInFreeText.FindAllStringSubmatch(literalText(n), -1) {
				if !slices.Contains(fieldsOfServices, m[1]) {
					t.Errorf("%s says %q: use a Remedy", file, m[0])
				}
			}
			return true
		})
	}
	declarations, err := os.ReadFile("remedies.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(Set\w+) += newRemedy`).FindAllStringSubmatch(string(declarations), -1) {
		if !strings.Contains(sources.String(), " "+m[1]+" ") {
			t.Errorf("no converter uses %s", m[1])
		}
	}
}

// literalText returns the text of a string literal or of a concatenation, with a question mark for each other operand.
func literalText(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(n.Value) // A number yields no text.
		return text
	case *ast.BinaryExpr:
		return literalText(n.X) + literalText(n.Y)
	}
	return "?"
}

package manifest

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/listtype"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	crdvalidation "k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	sigsyaml "sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/deploy"
)

// schema is a compiled version of a CRD. Compiling its CEL rules takes tens of milliseconds, but validating an object
// takes only microseconds. So each version is compiled once per process, when its first object appears.
type schema struct {
	structural *structuralschema.Structural
	validator  crdvalidation.SchemaValidator
	bounds     *bounds        // the same, to pass valid objects quickly
	rules      *cel.Validator // nil if the schema has none
	byField    *ruleTree      // the same, to pass valid objects quickly
}

// schemas caches parsed CRDs and compiled schemas. Its entries are immutable.
var schemas = struct {
	sync.Mutex
	crds    map[string]*apiextensionsv1.CustomResourceDefinition // by file
	checked map[string]*schema                                   // by file and version
}{crds: map[string]*apiextensionsv1.CustomResourceDefinition{}, checked: map[string]*schema{}}

// loadCRD parses an embedded CRD. The caller must hold the lock of schemas.
func loadCRD(file string) (*apiextensionsv1.CustomResourceDefinition, error) {
	if crd := schemas.crds[file]; crd != nil {
		return crd, nil
	}
	data, err := deploy.CRDs.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("reading the embedded CRD %s: %w", file, err)
	}
	crd := &apiextensionsv1.CustomResourceDefinition{}
	if err := sigsyaml.Unmarshal(data, crd); err != nil {
		return nil, fmt.Errorf("parsing the embedded CRD %s: %w", file, err)
	}
	schemas.crds[file] = crd
	return crd, nil
}

// schemaOf returns the compiled schema of a version of a CRD, or nil if the CRD does not serve that version.
func schemaOf(file, version string) (*schema, error) {
	schemas.Lock()
	defer schemas.Unlock()
	key := file + "@" + version
	if s := schemas.checked[key]; s != nil {
		return s, nil
	}
	crd, err := loadCRD(file)
	if err != nil {
		return nil, err
	}
	for i := range crd.Spec.Versions {
		if v := &crd.Spec.Versions[i]; v.Name == version && v.Served {
			s, err := compileSchema(v.Schema.OpenAPIV3Schema)
			if err != nil {
				return nil, fmt.Errorf("compiling the schema of %s: %w", key, err)
			}
			schemas.checked[key] = s
			return s, nil
		}
	}
	return nil, nil
}

func compileSchema(props *apiextensionsv1.JSONSchemaProps) (*schema, error) {
	internal := &apiextensions.JSONSchemaProps{}
	if err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(props, internal,
		nil); err != nil {
		return nil, err
	}
	structural, err := structuralschema.NewStructural(internal)
	if err != nil {
		return nil, err
	}
	validator, _, err := crdvalidation.NewSchemaValidator(internal)
	if err != nil {
		return nil, err
	}
	all := cel.NewValidator(structural, true, celconfig.PerCallLimit)
	return &schema{structural: structural, validator: validator, bounds: newBounds(structural), rules: all,
		byField: newRuleTree(all)}, nil
}

// apply does what an API server does before it stores an object: it rejects unknown fields (as kubectl requests), sets
// defaults in place, and validates types, formats, list types (map and set) and CEL rules. CEL rules are evaluated only
// if everything else is valid, or to explain a pattern.
func (s *schema) apply(ctx context.Context, object map[string]any, root *yaml.Node) []fault {
	opts := structuralschema.UnknownFieldPathOptions{TrackUnknownFieldPaths: true}
	if unknown := pruning.PruneWithOptions(object, s.structural, true, opts); len(unknown) > 0 {
		faults := make([]fault, 0, len(unknown))
		for _, path := range unknown {
			faults = append(faults, unknownField(root, path, s.fieldsBeside(path)))
		}
		return faults
	}
	defaulting.PruneNonNullableNullsWithoutDefaults(object, s.structural)
	defaulting.Default(object, s.structural)
	var errs field.ErrorList
	if !s.bounds.admitObject(object) {
		errs = crdvalidation.ValidateCustomResource(nil, object, s.validator)
	}
	errs = append(errs, listtype.ValidateListSetsAndMaps(nil, s.structural, object)...)
	if len(errs) == 0 && s.rules != nil {
		errs = s.checkRules(ctx, object)
	} else if s.rules != nil && !slices.ContainsFunc(errs, func(e *field.Error) bool { return !breaksPattern(e) }) {
		errs = inWords(errs, s.checkRules(ctx, object))
	}
	return s.namingFields(faultsOf(errs, root))
}

// namingFields adds the fields of an object to each remedy that asks for one.
func (s *schema) namingFields(faults []fault) []fault {
	for i, f := range faults {
		if known := s.fieldsBeside(f.field + ".*"); len(known) > 0 && f.wantsObject {
			faults[i].message += "; its fields are: " + strings.Join(slices.Sorted(slices.Values(known)), ", ")
		}
	}
	return faults
}

func breaksPattern(e *field.Error) bool { return strings.Contains(e.Detail, " in body should match ") }

// inWords replaces the errors that only quote a pattern with those of rules about the same fields.
func inWords(errs, ofRules field.ErrorList) field.ErrorList {
	for _, e := range ofRules {
		if at := slices.IndexFunc(errs, func(other *field.Error) bool { return other.Field == e.Field }); at >= 0 {
			errs[at] = e
		}
	}
	return errs
}

// fieldsBeside returns the fields that the schema has next to an unknown one.
func (s *schema) fieldsBeside(path string) []string {
	at := s.structural
	parts := pathPart.FindAllString(path, -1)
	for _, part := range parts[:len(parts)-1] {
		at = below(at, strings.Trim(part, "[]"))
		if at == nil {
			return nil
		}
	}
	names := make([]string, 0, len(at.Properties))
	for name := range at.Properties {
		names = append(names, name)
	}
	return names
}

func below(s *structuralschema.Structural, part string) *structuralschema.Structural {
	if _, err := strconv.Atoi(part); err == nil && s.Items != nil {
		return s.Items
	}
	if p, ok := s.Properties[part]; ok {
		return &p
	}
	if s.AdditionalProperties != nil {
		return s.AdditionalProperties.Structural
	}
	return nil
}

// faultsOf converts an API server's errors into faults with readable messages, without duplicates.
func faultsOf(errs field.ErrorList, root *yaml.Node) []fault {
	var faults []fault
	seen := map[string]bool{}
	for _, e := range errs {
		path := e.Field
		if path == "<nil>" {
			path = ""
		}
		f := fault{line: lineOf(root, path), field: path, message: wording(e), value: quoted(e.BadValue)}
		if e.Type == field.ErrorTypeDuplicate {
			f.value = fmt.Sprint(e.BadValue)
		}
		want, _ := mismatchedTypes(e)
		f.wantsObject = want == "object"
		if key := f.field + "\x00" + f.message; !seen[key] {
			seen[key] = true
			faults = append(faults, f)
		}
	}
	return faults
}

var (
	wrongType = regexp.MustCompile(`must be of type (\w+): "(\w+)"$`)
	inBody    = regexp.MustCompile(`^\S+ in body `)
)

// mismatchedTypes returns the types in an error about a wrong type, or "". Kubernetes has them only in its text.
func mismatchedTypes(e *field.Error) (want, got string) {
	if m := wrongType.FindStringSubmatch(e.Detail); m != nil && e.Type == field.ErrorTypeTypeInvalid {
		return m[1], m[2]
	}
	return "", ""
}

// wording describes an error and ends with its remedy. It prints only scalar values, since objects and lists do not
// help.
func wording(e *field.Error) string {
	detail := inBody.ReplaceAllString(strings.TrimSpace(e.Detail), "")
	switch e.Type {
	case field.ErrorTypeRequired:
		if detail == "" {
			return "the field is required. Add it"
		}
		return sentence(detail) + " Add the field"
	case field.ErrorTypeTypeInvalid:
		if want, got := mismatchedTypes(e); want != "" {
			return typeMismatch(want, got)
		}
		return "wrong type: " + sentence(detail) + " Correct the value"
	case field.ErrorTypeNotSupported:
		return fmt.Sprintf("value %s is not supported; %s. Use one of these", quoted(e.BadValue), detail)
	case field.ErrorTypeDuplicate:
		twice, _ := json.Marshal(e.BadValue) // the value came from JSON, so this cannot fail
		return fmt.Sprintf("%s is a duplicate. Remove or rename one of the two", twice)
	case field.ErrorTypeForbidden:
		return sentence(detail) + " Remove the field"
	case field.ErrorTypeTooMany:
		return sentence(e.ErrorBody()) + " Remove some"
	case field.ErrorTypeTooLong:
		return sentence(e.ErrorBody()) + " Shorten it"
	}
	if counted := strings.Contains(detail, "should have at least"); counted { // the value is the count
		return sentence(detail) + " Add some, or remove the field"
	}
	if value := quoted(e.BadValue); value != "" {
		detail = "value " + value + " is invalid: " + detail
	}
	return sentence(detail) + " Correct it"
}

// typeMismatch describes a wrong type. Most often YAML parsed an unquoted string as another type: 80, true, yes, on.
func typeMismatch(want, got string) string {
	remedy := "Write a value of type " + want
	if want == "string" && got != "object" && got != "array" && got != "null" {
		remedy = "Put it in quotes"
	}
	return fmt.Sprintf("wrong type: it must be of type %s, but is of type %s. %s", want, got, remedy)
}

func sentence(s string) string {
	if s = strings.TrimRight(s, " ."); s == "" {
		return "invalid."
	}
	return s + "."
}

// quoted formats a scalar, shortened if it is long. It returns "" for other values.
func quoted(v any) string {
	switch v := v.(type) {
	case string:
		if v == "object" || v == "array" { // CEL validation reports these in place of composite values
			return ""
		}
		if len(v) > 120 {
			v = v[:120] + "..."
		}
		return strconv.Quote(v)
	case bool, int, int32, int64, float64:
		return fmt.Sprint(v)
	default:
		return ""
	}
}

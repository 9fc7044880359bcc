package manifest

import (
	"math"
	"reflect"
	"regexp"
	"slices"
	"unicode/utf8"

	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
)

// bounds are the type and the simple limits of a field. The validator of Kubernetes builds itself anew for each value,
// which takes ten times as long as checking them. So it is asked only about objects that are not plainly valid.
type bounds struct {
	structuralschema.ValueValidation
	kind       string
	pattern    *regexp.Regexp
	items      *bounds // for those of a list, or the values of a map
	properties map[string]*bounds
}

// newBounds returns nil for a field with any other keyword.
func newBounds(s *structuralschema.Structural) *bounds {
	if s == nil || s.XIntOrString || s.XEmbeddedResource {
		return nil
	}
	b := &bounds{kind: s.Type, items: newBounds(s.Items), properties: map[string]*bounds{}}
	if s.ValueValidation != nil {
		b.ValueValidation = *s.ValueValidation
	}
	rest := b.ValueValidation
	rest.Minimum, rest.Maximum, rest.MinLength, rest.MaxLength, rest.MinItems, rest.MaxItems =
		nil, nil, nil, nil, nil, nil
	rest.MinProperties, rest.MaxProperties, rest.Pattern, rest.Enum, rest.Required = nil, nil, "", nil, nil
	if s.Type == "integer" && (rest.Format == "int32" || rest.Format == "int64") {
		rest.Format = ""
	}
	var err error
	if b.Pattern != "" {
		b.pattern, err = regexp.Compile(b.Pattern)
	}
	if err != nil || !reflect.ValueOf(rest).IsZero() {
		return nil
	}
	if s.AdditionalProperties != nil {
		b.items = newBounds(s.AdditionalProperties.Structural)
	}
	for name, p := range s.Properties {
		b.properties[name] = newBounds(&p)
	}
	return b
}

// admit reports whether a value is plainly valid.
func (b *bounds) admit(value any) bool {
	if b == nil {
		return false
	}
	switch v := value.(type) {
	case map[string]any:
		return b.kind == "object" && b.Enum == nil && b.admitFields(v)
	case []any:
		return b.kind == "array" && b.Enum == nil && within(int64(len(v)), b.MinItems, b.MaxItems) &&
			!slices.ContainsFunc(v, func(item any) bool { return !b.items.admit(item) })
	case string:
		return b.kind == "string" && within(int64(utf8.RuneCountInString(v)), b.MinLength, b.MaxLength) &&
			b.lists(value) && (b.pattern == nil || b.pattern.MatchString(v))
	case int64:
		return b.kind == "integer" && v >= math.MinInt32 && v <= math.MaxInt32 &&
			within(float64(v), b.Minimum, b.Maximum) && b.lists(value)
	case bool:
		return b.kind == "boolean" && b.lists(value)
	}
	return false
}

func (b *bounds) admitFields(fields map[string]any) bool {
	for name, value := range fields {
		field, declared := b.properties[name]
		if !declared {
			field = b.items
		}
		if !field.admit(value) {
			return false
		}
	}
	return within(int64(len(fields)), b.MinProperties, b.MaxProperties) &&
		!slices.ContainsFunc(b.Required, func(name string) bool { return fields[name] == nil })
}

func (b *bounds) lists(scalar any) bool {
	return b.Enum == nil ||
		slices.ContainsFunc(b.Enum, func(e structuralschema.JSON) bool { return e.Object == scalar })
}

func within[T int64 | float64](n T, least, most *T) bool {
	return (least == nil || n >= *least) && (most == nil || n <= *most)
}

// admitObject is admit for a whole object. Its metadata are checked elsewhere, unless the schema has limits for them.
func (b *bounds) admitObject(object map[string]any) bool {
	if b == nil {
		return false
	}
	if meta := b.properties["metadata"]; meta != nil && len(meta.properties) == 0 {
		defer func(whole any) { object["metadata"] = whole }(object["metadata"])
		object["metadata"] = map[string]any{}
	}
	return b.admit(object)
}

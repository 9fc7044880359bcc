package manifest

import (
	"math"
	"reflect"
	"regexp"
	"slices"
	"unicode/utf8"

	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
)

// bounds holds the type and the simple limits of a schema field, as a fast path for validation. The Kubernetes
// validator rebuilds itself for each value, which takes ten times as long as checking the bounds. So the full validator
// runs only on objects that the bounds do not accept.
type bounds struct {
	structuralschema.ValueValidation
	schemaType string
	pattern    *regexp.Regexp
	items      *bounds // bounds of a list's items or a map's values
	properties map[string]*bounds
}

// newBounds returns the bounds of a schema, or nil if the schema uses a keyword that bounds cannot check.
func newBounds(s *structuralschema.Structural) *bounds {
	if s == nil || s.XIntOrString || s.XEmbeddedResource {
		return nil
	}
	b := &bounds{schemaType: s.Type, items: newBounds(s.Items), properties: map[string]*bounds{}}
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

// acceptsValue reports whether a value is certainly valid. False means that the full validator must decide.
func (b *bounds) acceptsValue(value any) bool {
	if b == nil {
		return false
	}
	switch v := value.(type) {
	case map[string]any:
		return b.schemaType == "object" && b.Enum == nil && b.acceptsFields(v)
	case []any:
		return b.schemaType == "array" && b.Enum == nil && inRange(int64(len(v)), b.MinItems, b.MaxItems) &&
			!slices.ContainsFunc(v, func(item any) bool { return !b.items.acceptsValue(item) })
	case string:
		return b.schemaType == "string" && inRange(int64(utf8.RuneCountInString(v)), b.MinLength, b.MaxLength) &&
			b.enumAllows(value) && (b.pattern == nil || b.pattern.MatchString(v))
	case int64:
		return b.schemaType == "integer" && v >= math.MinInt32 && v <= math.MaxInt32 &&
			inRange(float64(v), b.Minimum, b.Maximum) && b.enumAllows(value)
	case bool:
		return b.schemaType == "boolean" && b.enumAllows(value)
	}
	return false
}

func (b *bounds) acceptsFields(fields map[string]any) bool {
	for name, value := range fields {
		field, declared := b.properties[name]
		if !declared {
			field = b.items
		}
		if !field.acceptsValue(value) {
			return false
		}
	}
	return inRange(int64(len(fields)), b.MinProperties, b.MaxProperties) &&
		!slices.ContainsFunc(b.Required, func(name string) bool { return fields[name] == nil })
}

func (b *bounds) enumAllows(scalar any) bool {
	return b.Enum == nil ||
		slices.ContainsFunc(b.Enum, func(e structuralschema.JSON) bool { return e.Object == scalar })
}

func inRange[T int64 | float64](n T, least, most *T) bool {
	return (least == nil || n >= *least) && (most == nil || n <= *most)
}

// admitObject reports whether a whole object is certainly valid. It skips the metadata, which is checked elsewhere,
// unless the schema has limits for it.
func (b *bounds) admitObject(object map[string]any) bool {
	if b == nil {
		return false
	}
	if meta := b.properties["metadata"]; meta != nil && len(meta.properties) == 0 {
		defer func(whole any) { object["metadata"] = whole }(object["metadata"])
		object["metadata"] = map[string]any{}
	}
	return b.acceptsValue(object)
}

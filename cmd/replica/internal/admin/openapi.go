package admin

import (
	"cmp"
	"encoding"
	"encoding/json"
	"maps"
	"path"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// Object is a JSON object of an OpenAPI description.
type Object = map[string]any

// OpenAPI returns the description of a table, in OpenAPI 3.0.
func OpenAPI(table []Endpoint) Object {
	types, paths := schemas{}, map[string]Object{}
	for _, e := range table {
		at := strings.NewReplacer("{$}", "", "...}", "}").Replace(e.Path())
		if paths[at] == nil {
			paths[at] = Object{}
		}
		paths[at][strings.ToLower(e.Method())] = types.operation(e)
	}
	token := Object{"type": "http", "scheme": "bearer",
		"description": "A token of the home cluster. Outside of Kubernetes, the port needs none."}
	return Object{"openapi": "3.0.3", "paths": paths,
		"info":       Object{"title": "Fleetgate admin API", "version": api.Version},
		"components": Object{"schemas": types, "securitySchemes": Object{"token": token}}}
}

// schemas holds the schemas of named structs.
type schemas map[string]Object

var (
	words    = regexp.MustCompile(`[A-Za-z0-9]+`)
	wildcard = regexp.MustCompile(`\{(\w+)`)
)

func (s schemas) operation(e Endpoint) Object {
	id := strings.ToLower(e.Method())
	for _, word := range words.FindAllString(strings.TrimPrefix(e.Path(), "/v1/"), -1) {
		id += strings.ToUpper(word[:1]) + word[1:]
	}
	if strings.HasSuffix(e.Path(), "/") {
		id += "Index"
	}
	op := Object{"operationId": id, "description": e.About, "parameters": parametersOf(e),
		"responses": s.responses(e.Handler)}
	if e.Needs != Probe {
		op["security"], op["x-cluster-role"] = []Object{{"token": []string{}}}, e.Needs
	}
	if e.Handler.body.mediaType != "" {
		op["requestBody"] = Object{"required": true, "content": s.content(e.Handler.body)}
	}
	return op
}

var parameterSchemas = map[Type]Object{
	String:  {"type": "string"},
	Strings: {"type": "array", "items": Object{"type": "string"}},
	Integer: {"type": "integer", "format": "int64"},
	Boolean: {"type": "boolean"},
	Time:    {"type": "string", "format": "date-time"},
}

func parametersOf(e Endpoint) []Object {
	out := []Object{}
	for _, match := range wildcard.FindAllStringSubmatch(e.Path(), -1) {
		out = append(out, Object{"name": match[1], "in": "path", "required": true, "schema": parameterSchemas[String]})
	}
	for _, p := range e.parameters() {
		out = append(out, Object{"name": p.Name, "in": "query", "description": p.About, "required": p.Required,
			"schema": parameterSchemas[p.Type]})
	}
	return out
}

func (s schemas) responses(h Handler) Object {
	failure := s.content(jsonOf[api.Error]())
	maps.Copy(failure, s.content(content{mediaType: "text/plain"}))
	out := Object{"default": Object{"content": failure,
		"description": "An error: in JSON if the header Accept names application/json, else in plain text."}}
	if h.answer.mediaType == "" {
		out["204"] = Object{"description": "Done."}
		return out
	}
	success := Object{"description": "The answer.", "content": s.content(h.answer)}
	if h.paged {
		success["headers"] = Object{"Link": Object{"schema": parameterSchemas[String],
			"description": `The URL of the next page, with rel="next". The last page has none.`}}
	}
	out["200"] = success
	return out
}

func (s schemas) content(c content) Object {
	schema := Object{"type": "string"}
	if c.of != nil {
		schema = s.of(c.of)
	} else if !strings.HasPrefix(c.mediaType, "text/") {
		schema["format"] = "binary"
	}
	return Object{c.mediaType: Object{"schema": schema}}
}

// of returns the schema of what encoding/json makes of a type.
func (s schemas) of(t reflect.Type) Object {
	switch pointer := reflect.PointerTo(t); {
	case t == reflect.TypeFor[time.Time]():
		return Object{"type": "string", "format": "date-time"}
	case pointer.Implements(reflect.TypeFor[json.Marshaler]()):
		return Object{}
	case pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return Object{"type": "string"}
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return Object{"type": "string", "format": "byte", "nullable": true}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return s.of(t.Elem())
	case reflect.Slice, reflect.Array:
		return Object{"type": "array", "items": s.of(t.Elem()), "nullable": true}
	case reflect.Map:
		return Object{"type": "object", "additionalProperties": s.of(t.Elem()), "nullable": true}
	case reflect.Struct:
		return s.ofStruct(t)
	case reflect.Interface:
		return Object{}
	case reflect.String:
		return Object{"type": "string"}
	case reflect.Bool:
		return Object{"type": "boolean"}
	case reflect.Float32, reflect.Float64:
		return Object{"type": "number"}
	default:
		return Object{"type": "integer", "format": "int64"}
	}
}

// ofStruct returns a reference to the schema of a struct, or the schema itself if the struct has no name.
func (s schemas) ofStruct(t reflect.Type) Object {
	name, schema := nameOf(t), Object{"type": "object"}
	if s[name] == nil {
		if name != "" {
			s[name] = schema // before its fields, which may refer to it
		}
		properties := Object{}
		for _, f := range jsonFields(t) {
			properties[f.name] = s.of(f.of)
		}
		schema["properties"] = properties
	}
	if name == "" {
		return schema
	}
	return Object{"$ref": "#/components/schemas/" + name}
}

// nameOf returns the name of a type, with that of its package unless that is api. It is "" for a type without a name.
func nameOf(t reflect.Type) string {
	name := strings.Join(words.FindAllString(t.Name(), -1), "") // that of a generic type has brackets
	if name == "" || t.PkgPath() == reflect.TypeFor[api.View]().PkgPath() {
		return name
	}
	return path.Base(t.PkgPath()) + "." + name
}

type jsonField struct {
	name string
	of   reflect.Type
}

// jsonFields returns the fields that a struct has in JSON. Those of embedded structs come first, so that a later field
// hides an earlier one of the same name.
func jsonFields(t reflect.Type) []jsonField {
	var embedded, own []jsonField
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		of := f.Type
		if of.Kind() == reflect.Pointer {
			of = of.Elem()
		}
		if f.Anonymous && name == "" && of.Kind() == reflect.Struct {
			embedded = append(embedded, jsonFields(of)...)
		} else if f.IsExported() && name != "-" {
			own = append(own, jsonField{cmp.Or(name, f.Name), f.Type})
		}
	}
	return append(embedded, own...)
}

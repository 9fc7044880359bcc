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

// OpenAPI returns the OpenAPI 3.0 description of the given endpoints.
func OpenAPI(table []Endpoint) Object {
	types, paths := schemasByName{}, map[string]Object{}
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

// schemasByName holds the schemas of named structs.
type schemasByName map[string]Object

var (
	wordPattern         = regexp.MustCompile(`[A-Za-z0-9]+`)
	pathWildcardPattern = regexp.MustCompile(`\{(\w+)`)
)

func (s schemasByName) operation(e Endpoint) Object {
	id := strings.ToLower(e.Method())
	for _, word := range wordPattern.FindAllString(strings.TrimPrefix(e.Path(), "/v1/"), -1) {
		id += strings.ToUpper(word[:1]) + word[1:]
	}
	if strings.HasSuffix(e.Path(), "/") {
		id += "Index"
	}
	op := Object{"operationId": id, "description": e.Doc, "parameters": openAPIParameters(e),
		"responses": s.responses(e.Handler)}
	if e.Role != Probe {
		op["security"], op["x-cluster-role"] = []Object{{"token": []string{}}}, e.Role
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

func openAPIParameters(e Endpoint) []Object {
	out := []Object{}
	for _, match := range pathWildcardPattern.FindAllStringSubmatch(e.Path(), -1) {
		out = append(out, Object{"name": match[1], "in": "path", "required": true, "schema": parameterSchemas[String]})
	}
	for _, p := range e.parameters() {
		out = append(out, Object{"name": p.Name, "in": "query", "description": p.Doc, "required": p.Required,
			"schema": parameterSchemas[p.Type]})
	}
	return out
}

func (s schemasByName) responses(h Handler) Object {
	failure := s.content(jsonBodyFormat[api.Error]())
	maps.Copy(failure, s.content(bodyFormat{mediaType: "text/plain"}))
	out := Object{"default": Object{"content": failure,
		"description": "An error: in JSON if the header Accept names application/json, else in plain text."}}
	if h.response.mediaType == "" {
		out["204"] = Object{"description": "Done."}
		return out
	}
	success := Object{"description": "The answer.", "content": s.content(h.response)}
	if h.paged {
		success["headers"] = Object{"Link": Object{"schema": parameterSchemas[String],
			"description": `The URL of the next page, with rel="next". The last page has none.`}}
	}
	out["200"] = success
	return out
}

func (s schemasByName) content(c bodyFormat) Object {
	schema := Object{"type": "string"}
	if c.goType != nil {
		schema = s.schemaFor(c.goType)
	} else if !strings.HasPrefix(c.mediaType, "text/") {
		schema["format"] = "binary"
	}
	return Object{c.mediaType: Object{"schema": schema}}
}

// schemaFor returns the schema of a type's encoding/json representation.
func (s schemasByName) schemaFor(t reflect.Type) Object {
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
		return s.schemaFor(t.Elem())
	case reflect.Slice, reflect.Array:
		return Object{"type": "array", "items": s.schemaFor(t.Elem()), "nullable": true}
	case reflect.Map:
		return Object{"type": "object", "additionalProperties": s.schemaFor(t.Elem()), "nullable": true}
	case reflect.Struct:
		return s.structSchema(t)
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

// structSchema returns a reference to the schema of a struct, or the schema itself if the struct has no name.
func (s schemasByName) structSchema(t reflect.Type) Object {
	name, schema := schemaName(t), Object{"type": "object"}
	if s[name] == nil {
		if name != "" {
			s[name] = schema // Register the schema before its fields, which may refer to it.
		}
		properties := Object{}
		for _, f := range jsonFields(t) {
			properties[f.name] = s.schemaFor(f.goType)
		}
		schema["properties"] = properties
	}
	if name == "" {
		return schema
	}
	return Object{"$ref": "#/components/schemas/" + name}
}

// schemaName returns a type's name, qualified with its package unless that is package api. It returns "" for an unnamed
// type.
func schemaName(t reflect.Type) string {
	// Remove the brackets from the name of a generic type.
	name := strings.Join(wordPattern.FindAllString(t.Name(), -1), "")
	if name == "" || t.PkgPath() == reflect.TypeFor[api.View]().PkgPath() {
		return name
	}
	return path.Base(t.PkgPath()) + "." + name
}

type jsonField struct {
	name   string
	goType reflect.Type
}

// jsonFields returns the JSON fields of a struct. The fields of embedded structs come first, so that a later field
// hides an earlier field of the same name.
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

package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Requests are validated strictly. A request with a parameter or field that its Endpoint does not declare is rejected,
// because ignoring it would do something other than what the client intended.

// dryRunName is the name of both the query parameter and the body field that request a dry run.
const dryRunName = "dryRun"

var dryRunParameter = Parameter{Name: dryRunName, Doc: "`All` makes it a dry run"}

// parameters returns an endpoint's declared query parameters, plus dryRun if the endpoint changes state.
func (e Endpoint) parameters() Parameters {
	if e.Handler.mutates {
		return append(slices.Clip(e.Parameters), dryRunParameter)
	}
	return e.Parameters
}

// checkParameters rejects a URL query that does not match the endpoint's parameters. It accepts any query for probes,
// metrics, profiles and the console's files, because these endpoints are read-only, and third-party clients may add
// parameters of their own.
func (c *endpointCall) checkParameters() error {
	if !strings.HasPrefix(c.endpoint.Path(), "/v1/") && !c.endpoint.Handler.mutates {
		return nil
	}
	query, err := url.ParseQuery(c.req.URL.RawQuery)
	if err != nil {
		return Errorf(http.StatusBadRequest, "the parameters cannot be read: %w", err)
	}
	var names []string
	for _, p := range c.endpoint.parameters() {
		if err := p.check(query[p.Name]); err != nil {
			return Errorf(http.StatusBadRequest, "parameter %s: %w", p.Name, err)
		}
		names = append(names, p.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if !slices.Contains(names, name) {
			return unknownNameError("parameter", name, names)
		}
	}
	if query.Has(dryRunName) && query.Get(dryRunName) != "All" {
		return Errorf(http.StatusBadRequest, "parameter %s: want All", dryRunName)
	}
	c.dryRun = c.dryRun || query.Has(dryRunName)
	return nil
}

func unknownNameError(what, name string, known []string) error {
	return Errorf(http.StatusBadRequest, "unknown %s %.80q; this route takes: %s", what, name,
		cmp.Or(strings.Join(known, ", "), "none"))
}

// check validates the values of a parameter. An empty value counts as missing.
func (p Parameter) check(values []string) error {
	if len(values) > 1 && p.Type != Strings {
		return errors.New("it is given twice")
	}
	value := cmp.Or(values...)
	switch {
	case value == "" && p.Required:
		return errors.New("it is required")
	case value == "":
	case p.Type == Integer && parseFails(strconv.ParseUint(value, 10, 63)):
		return fmt.Errorf("%.80q: want a number from 0", value)
	case p.Type == Boolean && parseFails(strconv.ParseBool(value)):
		return fmt.Errorf("%.80q: want true or false", value)
	case p.Type == Time && parseFails(time.Parse(time.RFC3339, value)):
		return fmt.Errorf("%.80q: want a time such as 2026-12-24T18:00:00Z", value)
	}
	return nil
}

func parseFails[T any](_ T, err error) bool { return err != nil }

// bodyFields holds the fields of a JSON request body, keyed by lower-case name.
type bodyFields map[string]jsontext.Value

// has reports whether a field has a value.
func (f bodyFields) has(name string) bool {
	value := string(f[strings.ToLower(name)])
	return value != "" && value != "null" && value != `""`
}

type bodyFieldsContextKey struct{}

// BodyHasField reports whether the request body of a Mutation sets a field. It distinguishes a zero value from a
// missing field.
func BodyHasField(ctx context.Context, field string) bool {
	given, _ := ctx.Value(bodyFieldsContextKey{}).(bodyFields)
	return given.has(field)
}

var strictJSONOptions = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsonv2.RejectUnknownMembers(true),
	jsontext.AllowDuplicateNames(false))

// decodeBody decodes the JSON request body into a struct, and calls the struct's Validate method if it has one.
func (c *endpointCall) decodeBody(into any) error {
	if err := c.readFields(); err != nil {
		return err
	}
	if err := c.checkFields(reflect.TypeOf(into).Elem()); err != nil {
		return err
	}
	text, err := json.Marshal(c.fields)
	if err == nil {
		err = jsonv2.Unmarshal(text, into, strictJSONOptions)
	}
	if q, ok := into.(interface{ Validate() error }); ok && err == nil {
		err = q.Validate()
	}
	if err != nil {
		return Errorf(http.StatusBadRequest, "%w", err)
	}
	return nil
}

// readFields reads the request body into c.fields. It requires the JSON content type, to prevent cross-site request
// forgery: a web page can send that type to another site only after a CORS preflight, and this server allows no
// preflights.
func (c *endpointCall) readFields() error {
	if kind, _, err := mime.ParseMediaType(c.req.Header.Get("Content-Type")); err != nil || kind != jsonMediaType {
		return Errorf(http.StatusUnsupportedMediaType, "the request needs Content-Type: %s", jsonMediaType)
	}
	var written bodyFields
	text, err := io.ReadAll(http.MaxBytesReader(c.w, c.req.Body, cmp.Or(c.endpoint.MaxBodyBytes, 1<<20)))
	if err == nil {
		err = jsonv2.Unmarshal(text, &written, strictJSONOptions)
	}
	if err == nil && written == nil {
		err = errors.New("want an object")
	}
	if err != nil {
		return Errorf(http.StatusBadRequest, "decoding the request body: %w", err)
	}
	c.fields = bodyFields{}
	for name, value := range written {
		if c.fields[strings.ToLower(name)] != nil {
			return Errorf(http.StatusBadRequest, "the field %.80q is given twice", name)
		}
		c.fields[strings.ToLower(name)] = value
	}
	return nil
}

// checkFields rejects unknown fields and missing required fields. For a mutating endpoint, it also moves the field
// dryRun from the body to c.dryRun, unless the body's type declares that field itself.
func (c *endpointCall) checkFields(body reflect.Type) error {
	var names []string
	for _, f := range jsonFields(body) {
		names = append(names, f.name)
	}
	if value, asked := c.fields[strings.ToLower(dryRunName)]; asked && c.endpoint.Handler.mutates {
		if string(value) != "true" && string(value) != "false" {
			return Errorf(http.StatusBadRequest, "the field %s: want true or false", dryRunName)
		}
		if !slices.Contains(names, dryRunName) {
			c.dryRun = c.dryRun || string(value) == "true"
			delete(c.fields, strings.ToLower(dryRunName))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.fields)) {
		if !slices.ContainsFunc(names, func(known string) bool { return strings.ToLower(known) == name }) {
			return unknownNameError("field", name, names)
		}
	}
	for _, name := range c.endpoint.RequiredFields {
		if !c.fields.has(name) {
			return Errorf(http.StatusBadRequest, "the field %s is required", name)
		}
	}
	return nil
}

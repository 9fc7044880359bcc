package replica

import (
	"encoding/json"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"strings"
	"testing"

	openapiv3 "github.com/google/gnostic-models/openapiv3"
	"k8s.io/kube-openapi/pkg/spec3"
	"k8s.io/kube-openapi/pkg/validation/spec"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
	"k8s.io/kube-openapi/pkg/validation/validate"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/loadtest/fixtures"
)

// description returns what the admin port says about itself. Two parsers must accept it.
func description(t *testing.T) (text []byte, doc spec3.OpenAPI) {
	t.Helper()
	port, w := admin.NewServer(nil, slog.Default()), httptest.NewRecorder()
	port.Open(theTable(), nil)
	port.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet,
		"http://localhost/v1/openapi.json", nil))
	if _, err := openapiv3.ParseDocument(w.Body.Bytes()); err != nil { // it refuses unknown and missing fields
		t.Fatal(err)
	}
	if err := json.Unmarshal(w.Body.Bytes(), &doc); err != nil {
		t.Fatal(err)
	}
	return w.Body.Bytes(), doc
}

func operationOf(doc spec3.OpenAPI, route string) *spec3.Operation {
	method, at, _ := strings.Cut(strings.NewReplacer("{$}", "", "...}", "}").Replace(route), " ")
	item := doc.Paths.Paths[at]
	if item == nil {
		return nil
	}
	return map[string]*spec3.Operation{http.MethodGet: item.Get, http.MethodPost: item.Post}[method]
}

func TestOpenAPIDescribesEveryEndpoint(t *testing.T) {
	text, doc := description(t)
	ids := map[string]bool{}
	for _, e := range theTable() {
		op := operationOf(doc, e.Route)
		if op == nil || op.Description == "" || ids[op.OperationId] {
			t.Fatalf("%s needs a description and an ID of its own: %+v", e.Route, op)
		}
		ids[op.OperationId] = true
	}
	for _, ref := range regexp.MustCompile(`"#/components/schemas/([^"]*)"`).FindAllSubmatch(text, -1) {
		if doc.Components.Schemas[string(ref[1])] == nil {
			t.Errorf("there is no schema %s", ref[1])
		}
	}
}

// TestOpenAPISchemasMatchTheJSON validates empty and full values against schemas that allow no other fields.
func TestOpenAPISchemasMatchTheJSON(t *testing.T) {
	_, doc := description(t)
	check := func(route string, content map[string]*spec3.MediaType, v any) error {
		var decoded any
		b, err := json.Marshal(v)
		if err != nil || json.Unmarshal(b, &decoded) != nil {
			t.Fatalf("%s: %T is not JSON: %v", route, v, err)
		}
		return validate.AgainstSchema(closed(doc, *content["application/json"].Schema), decoded, strfmt.Default)
	}
	answerOf := func(route string) map[string]*spec3.MediaType {
		return operationOf(doc, route).Responses.StatusCodeResponses[http.StatusOK].Content
	}
	for route, answer := range map[string]any{"GET /v1/view": new(api.View), "GET /v1/history": new([]api.Change),
		"GET /v1/drift": new([]api.Drift), "GET /v1/explain": new([]api.Explanation), "GET /v1/keys": new([]api.Key),
		"POST /v1/clusters/edge": new(api.ClusterAnswer), "POST /v1/log-level": new([]api.LogLevel)} {
		for _, v := range []any{answer, fixtures.Full(answer, math.MaxInt)} {
			if err := check(route, answerOf(route), v); err != nil {
				t.Errorf("the answer of %s: %v", route, err)
			}
		}
	}
	register := operationOf(doc, "POST /v1/clusters/register").RequestBody.Content
	if err := check("register", register, fixtures.Full(new(api.RegisterRequest), math.MaxInt)); err != nil {
		t.Errorf("the body of a registration: %v", err)
	}
	if check("view", answerOf("GET /v1/view"), api.Error{}) == nil {
		t.Error("an error passes for a view")
	}
}

// closed returns a schema without references, whose structs allow only the fields that they list.
func closed(doc spec3.OpenAPI, s spec.Schema) *spec.Schema {
	if ref := s.Ref.String(); ref != "" {
		return closed(doc, *doc.Components.Schemas[path.Base(ref)])
	}
	if s.Items != nil {
		s.Items = &spec.SchemaOrArray{Schema: closed(doc, *s.Items.Schema)}
	}
	if s.AdditionalProperties != nil {
		s.AdditionalProperties = &spec.SchemaOrBool{Allows: true, Schema: closed(doc, *s.AdditionalProperties.Schema)}
	}
	if fields := s.Properties; fields != nil {
		s.Properties, s.AdditionalProperties = map[string]spec.Schema{}, &spec.SchemaOrBool{}
		for name, field := range fields {
			s.Properties[name] = *closed(doc, field)
		}
	}
	return &s
}

package translate

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
)

// walkedCRDs maps the kinds whose fields are all tested to their CRD files. The experimental channel contains all
// fields of the standard channel.
var walkedCRDs = map[string]string{
	"GatewayClass": "gatewayclasses", "Gateway": "gateways", "ListenerSet": "listenersets", "HTTPRoute": "httproutes",
	"GRPCRoute": "grpcroutes",
	"XBackend":  "xbackends", "XBackendTrafficPolicy": "xbackendtrafficpolicies",
	"XTelemetryPolicy": "xtelemetrypolicies",
	"TLSRoute":         "tlsroutes", "TCPRoute": "tcproutes", "UDPRoute": "udproutes",
	"ReferenceGrant":   "referencegrants",
	"BackendTLSPolicy": "backendtlspolicies",
}

// ignored maps the fields that have no effect to the reason why this is correct.
var ignored = map[string]string{
	"GatewayClass.description": "only documentation",
}

// refused are the unsupported fields, including everything below them. If one is set, a condition reports it.
var refused = []string{".extensionRef", ".options.{}", "XBackendTrafficPolicy.sessionPersistence"}

// refusedPart returns the part of a path that is rejected as a whole, and reports whether there is one.
func refusedPart(path string) (string, bool) {
	end := len(path)
	for _, r := range refused {
		if i := strings.Index(path, r); i >= 0 {
			end = min(end, i+len(r))
		}
	}
	return path[:end], end < len(path) ||
		slices.ContainsFunc(refused, func(r string) bool { return strings.HasSuffix(path, r) })
}

// TestEveryFieldIsHonouredOrRefused starts with valid objects that set every field of every kind (testdata/walk.yaml).
// It changes one field at a time, and expects different records each time. Otherwise the field was silently ignored.
func TestEveryFieldIsHonouredOrRefused(t *testing.T) {
	text, err := os.ReadFile("testdata/walk.yaml")
	if err != nil {
		t.Fatal(err)
	}
	docs := strings.Split(string(text), "\n---\n")
	events := walkSecrets
	for _, doc := range docs {
		e, ok := parse([]byte(doc))
		if !ok {
			t.Fatalf("not valid:\n%s", doc)
		}
		events = append(events, e)
	}
	w := &walk{t: t, c: New(testConfig()), seen: map[string]bool{}, honoured: map[string]bool{}}
	w.c.Apply(events)
	for _, doc := range docs {
		w.object([]byte(doc))
	}
	for path := range w.seen {
		if !w.honoured[path] && ignored[path] == "" {
			t.Errorf("%s is ignored: changing it changes no record", path)
		}
	}
	for kind, file := range walkedCRDs {
		for _, path := range schemaLeaves(t, kind, file) {
			if path, _ = refusedPart(path); !w.seen[path] {
				t.Errorf("%s is set nowhere in testdata/walk.yaml", path)
			}
		}
	}
}

// walk changes the fields of compiled objects, one at a time.
type walk struct {
	t              *testing.T
	c              *Compiler
	seen, honoured map[string]bool
}

func (w *walk) object(doc []byte) {
	var object map[string]any
	if err := yaml.Unmarshal(doc, &object); err != nil {
		w.t.Fatal(err)
	}
	kind, _ := object["kind"].(string)
	if walkedCRDs[kind] == "" {
		return
	}
	before, _ := parse(doc)
	leaves(kind, object["spec"], func(path string, v any, set func(any)) {
		w.seen[path] = true
		for _, other := range append(others(v), gone{}) {
			if w.honoured[path] || ignored[path] != "" {
				return
			}
			set(other)
			changed, err := yaml.Marshal(object)
			if err != nil {
				w.t.Fatal(err)
			}
			set(v)
			w.honoured[path] = w.matters(changed, before)
		}
	})
}

// matters reports whether a changed object results in different records. The records contain both what proxies receive
// and what conditions report. matters restores the object afterwards.
func (w *walk) matters(changed []byte, before event.Event) bool {
	e, ok := parse(changed)
	if !ok {
		return false
	}
	out := w.c.Apply([]event.Event{e})
	if len(out.Quarantined) > 0 {
		w.t.Errorf("quarantined %v by:\n%s", out.Quarantined, changed)
	}
	w.c.Apply([]event.Event{before})
	return len(out.Puts)+len(out.Deletes) > 0
}

// leaves calls visit for each field of an object that has no subfields.
func leaves(path string, v any, visit func(path string, v any, set func(any))) {
	switch v := v.(type) {
	case map[string]any:
		for k, x := range v {
			at := path + "." + k
			if keyed(path) {
				at = path + ".{}"
			}
			_, whole := refusedPart(at)
			switch x.(type) {
			case map[string]any, []any:
				if whole {
					visit(at, x, func(other any) { replace(v, k, other) })
					continue
				}
				leaves(at, x, visit)
			default:
				visit(at, x, func(other any) { replace(v, k, other) })
			}
		}
	case []any:
		for i, x := range v {
			switch x.(type) {
			case map[string]any, []any:
				leaves(path+"[]", x, visit)
			default:
				visit(path+"[]", x, func(other any) { v[i] = other })
			}
		}
	}
}

// gone is a value that stands for the removal of the field.
type gone struct{}

func replace(in map[string]any, k string, v any) {
	if _, remove := v.(gone); remove {
		delete(in, k)
		return
	}
	in[k] = v
}

// keyed reports whether users choose the keys of a map.
func keyed(path string) bool {
	return slices.Contains([]string{"labels", "annotations", "options", "matchLabels"},
		path[strings.LastIndex(path, ".")+1:])
}

// others returns alternative values for a field.
func others(v any) []any {
	switch v := v.(type) {
	case string:
		return []any{v + "x", "other", "None", "Same", "HTTP", "3s", "All", "", "/x", "GET", "Exact",
			"RegularExpression", "PathPrefix", "ReplaceFullPath", "AllowValidOnly", "Passthrough"}
	case bool:
		return []any{!v}
	case float64:
		return []any{v + 1, v - 1, float64(301), float64(0)}
	}
	return nil
}

// parse parses one document. It returns false if a changed field no longer fits its type.
func parse(doc []byte) (event.Event, bool) {
	var head struct{ Kind string }
	if yaml.Unmarshal(doc, &head) != nil || !compiles(head.Kind) {
		return event.Event{}, false
	}
	o := kinds.Named(head.Kind).New()
	if yaml.Unmarshal(doc, o) != nil {
		return event.Event{}, false
	}
	return eventOf(head.Kind, o), true
}

// walkSecrets are the objects that hold the certificates and authorities.
var walkSecrets = func() []event.Event {
	p := certificates()["ecdsa"]
	var out []event.Event
	for _, ns := range []string{"shop", "far"} {
		s := &corev1.Secret{Type: corev1.SecretTypeTLS, Data: map[string][]byte{corev1.TLSCertKey: p.cert,
			corev1.TLSPrivateKeyKey: p.key}}
		s.Namespace, s.Name = ns, "cert"
		ca := &corev1.ConfigMap{Data: map[string]string{"ca.crt": string(p.cert)}}
		ca.Namespace, ca.Name = ns, "ca"
		out = append(out, eventOf("Secret", s), eventOf("ConfigMap", ca))
	}
	return out
}()

// schemaLeaves returns the fields in the spec of a kind that have no subfields.
func schemaLeaves(t *testing.T, kind, file string) []string {
	t.Helper()
	group := "gateway.networking.k8s.io_"
	if strings.HasPrefix(kind, "X") {
		group = "gateway.networking.x-k8s.io_"
	}
	data, err := os.ReadFile(filepath.Join(moduleDir(t), "config", "crd", "experimental", group+file+".yaml"))
	if err != nil {
		t.Fatal(err)
	}
	crd := &apiextensionsv1.CustomResourceDefinition{}
	if err := yaml.Unmarshal(data, crd); err != nil {
		t.Fatal(err)
	}
	for _, v := range crd.Spec.Versions {
		if v.Storage {
			spec := v.Schema.OpenAPIV3Schema.Properties["spec"]
			return below(kind, &spec)
		}
	}
	t.Fatalf("%s has no stored version", kind)
	return nil
}

func below(path string, s *apiextensionsv1.JSONSchemaProps) []string {
	switch {
	case s.Type == "array":
		return below(path+"[]", s.Items.Schema)
	case s.AdditionalProperties != nil:
		return below(path+".{}", s.AdditionalProperties.Schema)
	case len(s.Properties) > 0:
		var out []string
		for name := range s.Properties {
			p := s.Properties[name]
			out = append(out, below(path+"."+name, &p)...)
		}
		return out
	}
	return []string{path}
}

func moduleDir(t *testing.T) string {
	t.Helper()
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api").Output()
	if err != nil {
		t.Fatal(fmt.Errorf("finding the gateway-api module: %w", err))
	}
	return strings.TrimSpace(string(out))
}

// compiles reports whether the compiler makes use of the manifests of a kind.
func compiles(kind string) bool {
	k := kinds.Named(kind)
	return k.Name != "" && kind != "CustomResourceDefinition" && factOf(kind, k.New()) != nil
}

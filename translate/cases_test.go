package translate

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

var update = flag.Bool("update", false, "rewrite the expected sections of testdata/*.txtar")

// TestCases runs the cases in testdata. Each consists of a description, the objects in in.yaml, and the expected
// output: records.yaml for all records, or class.yaml, gateway.yaml, namespace.yaml, route.yaml, backend.yaml,
// endpoints.yaml or secret.yaml for those of one kind. xds.yaml holds the resources that the proxies receive,
// upstream.yaml only the clusters and endpoints among them, and status.yaml all statuses. The test compares only the
// sections that a case contains. The objects of another member cluster, if there are any, are in in.NAME.yaml.
func TestCases(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) { runCase(t, file) })
	}
}

func runCase(t *testing.T, file string) {
	archive, err := txtar.ParseFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c := New(testConfig())
	others := []*Compiler{}
	for i, section := range archive.Files {
		if section.Name == "in.yaml" {
			c.Apply(parseObjects(t, string(section.Data)))
			continue
		}
		if other := otherCluster(t, section); other != nil {
			others = append(others, other)
			continue
		}
		got := renderSection(t, strings.TrimSuffix(section.Name, ".yaml"), c, others...)
		if *update {
			archive.Files[i].Data = []byte(got)
		} else if d := cmp.Diff(string(section.Data), got); d != "" {
			t.Errorf("%s (-want +got; -update rewrites):\n%s", section.Name, d)
		}
	}
	if *update {
		if err := os.WriteFile(file, txtar.Format(archive), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// otherCluster compiles the objects of another member cluster, or returns nil if the section contains none.
func otherCluster(t testing.TB, section txtar.File) *Compiler {
	t.Helper()
	name, ok := strings.CutPrefix(strings.TrimSuffix(section.Name, ".yaml"), "in.")
	if !ok {
		return nil
	}
	config := testConfig()
	config.Cluster = name
	c := New(config)
	c.Apply(parseObjects(t, string(section.Data)))
	return c
}

// renderSection renders one section of a case.
func renderSection(t testing.TB, section string, c *Compiler, others ...*Compiler) string {
	all := append([]*Compiler{c}, others...)
	switch section {
	case "xds":
		return renderResources(t, assembled(all...))
	case "upstream":
		return renderResources(t, assembled(all...), resource.Cluster, resource.Endpoints)
	case "status":
		out := ""
		for _, c := range all {
			out += renderStatuses(t, c, assembled(all...))
		}
		return out
	}
	return render(t, c.Records(), section)
}

func testConfig() Config {
	return Config{
		Cluster:         "c1",
		ControllerNames: []string{"fleetgate.io/gatewayclass-controller"},
		Owns:            func(string) bool { return true },
		Seal: func(plain, additional []byte) ([]byte, error) {
			return append(append([]byte{}, additional...), record.Hash(plain)...), nil
		},
		Version: record.Hash,
	}
}

func parseObjects(t testing.TB, text string) []event.Event {
	t.Helper()
	var out []event.Event
	for _, doc := range strings.Split(text, "\n---\n") {
		var head struct{ Kind string }
		if err := yaml.Unmarshal([]byte(doc), &head); err != nil {
			t.Fatalf("%v in:\n%s", err, doc)
		}
		if kinds.Named(head.Kind).Name == "" {
			t.Fatalf("kind %q in:\n%s", head.Kind, doc)
		}
		o := kinds.Named(head.Kind).New()
		if err := yaml.UnmarshalStrict([]byte(doc), o); err != nil {
			t.Fatalf("%v in:\n%s", err, doc)
		}
		out = append(out, eventOf(head.Kind, o))
	}
	return out
}

func eventOf(kind string, o event.Object) event.Event {
	return event.Event{Kind: kind, Namespace: o.GetNamespace(), Name: o.GetName(), Object: o}
}

// render renders records in a readable form: Envoy messages as YAML, without empty fields.
func render(t testing.TB, records map[record.Key]Put, only string) string {
	t.Helper()
	var out strings.Builder
	for _, k := range slices.SortedFunc(maps.Keys(records), record.Key.Compare) {
		if only != "records" && only != string(k.Kind) {
			continue
		}
		put := records[k]
		body := map[string]any{}
		if v := decode(t, k.Kind, put.Payload); v != nil {
			body = readable(t, k.Kind, v).(map[string]any)
		}
		var refs []any
		for _, r := range put.Refs {
			refs = append(refs, name(r))
		}
		if refs != nil {
			body["refs"] = refs
		}
		b, err := yaml.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&out, "# %s\n%s", name(k), b)
	}
	return out.String()
}

func name(k record.Key) string { return string(k.Kind) + " " + k.Namespace + " " + k.Name }

func decode(t testing.TB, kind record.Kind, payload []byte) any {
	t.Helper()
	v, err := record.Decode(kind, payload)
	if err != nil || v == nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	var generic any
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	if err := d.Decode(&generic); err != nil {
		t.Fatal(err)
	}
	return generic
}

// messages maps each kind of record to the type of its encoded Envoy message.
var messages = map[record.Kind]func() proto.Message{
	record.KindRoute:     func() proto.Message { return &routev3.Route{} },
	record.KindBackend:   func() proto.Message { return &clusterv3.Cluster{} },
	record.KindEndpoints: func() proto.Message { return &endpointv3.ClusterLoadAssignment{} },
}

func readable(t testing.TB, kind record.Kind, v any) any {
	switch v := v.(type) {
	case []any:
		for i := range v {
			v[i] = readable(t, kind, v[i])
		}
	case map[string]any:
		if v["Cluster"] != nil && v["Kind"] != nil {
			return fmt.Sprint(v["Kind"], " ", v["Namespace"], " ", v["Name"])
		}
		for field, x := range v {
			switch {
			case empty(x) && field != "rule":
				delete(v, field)
			case field == "Bytes":
				v[field] = message(t, kind, x.(string))
			case field == "Variants":
				for at, b := range x.(map[string]any) {
					x.(map[string]any)[at] = message(t, kind, b.(string))
				}
			default:
				v[field] = readable(t, kind, x)
			}
		}
	}
	return v
}

func empty(x any) bool {
	switch x := x.(type) {
	case nil:
		return true
	case string:
		return x == "" || x == "0001-01-01T00:00:00Z"
	case bool:
		return !x
	case json.Number:
		return x == "0"
	case []any:
		return len(x) == 0
	case map[string]any:
		return len(x) == 0
	}
	return false
}

func message(t testing.TB, kind record.Kind, encoded string) any {
	b, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		t.Fatal(err)
	}
	m := messages[kind]()
	if err := proto.Unmarshal(b, m); err != nil {
		t.Fatal(err)
	}
	j, err := protojson.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	var out any
	if err := json.Unmarshal(j, &out); err != nil {
		t.Fatal(err)
	}
	return out
}

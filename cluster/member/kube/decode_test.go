package kube

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/deploy"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/translate/event"
)

// node is the part of a schema that the generator needs.
type node struct {
	Type                 string
	Properties           map[string]*node
	Items                *node
	AdditionalProperties *node
}

// extremes are values that some schema accepts for some field, as JSON.
var extremes = []string{`4294967295`, `-2147483649`, `9223372036854775807`, `1e30`, `0.5`, `"1e-999999999"`,
	`"1e999999999"`, `"1e1.5"`, `"` + strings.Repeat("9", 5000) + `"`, `"9999999999h"`, `"2026-13-40T00:00:00Z"`, `""`,
	`{"any":[1e30]}`}

// leaves returns, for each field of a schema that has no fields itself, a text of JSON with %s for its value.
func (n *node) leaves() (out []string) {
	wrap := func(of *node, before, after string) {
		for _, leaf := range of.leaves() {
			out = append(out, before+leaf+after)
		}
	}
	switch {
	case n.Items != nil:
		wrap(n.Items, "[", "]")
	case n.AdditionalProperties != nil:
		wrap(n.AdditionalProperties, `{"key":`, "}")
	case len(n.Properties) == 0:
		return []string{"%s"}
	}
	for _, name := range slices.Sorted(maps.Keys(n.Properties)) {
		wrap(n.Properties[name], `{"`+name+`":`, "}")
	}
	return out
}

// schemas returns the schemas of the kinds that a Source follows, in both channels.
func schemas(t *testing.T) (out []struct {
	*kind
	root *node
}) {
	files, err := fs.Glob(deploy.CRDs, "*/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatal("no CRDs", err)
	}
	for _, file := range files {
		var crd struct {
			Spec struct {
				Names    struct{ Kind string }
				Versions []struct {
					Schema struct{ OpenAPIV3Schema *node }
				}
			}
		}
		text, _ := deploy.CRDs.ReadFile(file)
		if err := yaml.Unmarshal(text, &crd); err != nil {
			t.Fatal(file, err)
		}
		if k := kindOf(crd.Spec.Names.Kind); k != nil {
			out = append(out, struct {
				*kind
				root *node
			}{k, crd.Spec.Versions[0].Schema.OpenAPIV3Schema})
		}
	}
	return out
}

func decoder(of runtime.NegotiatedSerializer) runtime.Decoder {
	info, _ := runtime.SerializerInfoForMediaType(of.SupportedMediaTypes(), runtime.ContentTypeJSON)
	return info.Serializer
}

func itemOf(k *kind, name, fields string) string {
	return fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":%q,"resourceVersion":"7"}%s}`,
		k.gvk(k.versions[0]).GroupVersion(), k.name, name, fields)
}

func listOf(k *kind, items ...string) []byte {
	return fmt.Appendf(nil, `{"apiVersion":%q,"kind":"%sList","metadata":{"resourceVersion":"9","continue":"next"},`+
		`"items":[%s]}`, k.gvk(k.versions[0]).GroupVersion(), k.name, strings.Join(items, ","))
}

// TestNoValueFailsItsList gives each field of each CRD each extreme value, at a random place of a list.
func TestNoValueFailsItsList(t *testing.T) {
	random, standIns, all := rand.New(rand.NewPCG(1, 2)), 0, 0
	for _, s := range schemas(t) {
		delete(s.root.Properties, "metadata") // API servers decode it themselves
		delete(s.root.Properties, "apiVersion")
		delete(s.root.Properties, "kind")
		for _, leaf := range s.root.leaves() {
			for _, value := range extremes {
				fields := fmt.Sprintf(leaf, value)
				odd, at := itemOf(s.kind, "odd", ","+fields[1:len(fields)-1]), random.IntN(3)
				items := slices.Insert([]string{itemOf(s.kind, "a", ""), itemOf(s.kind, "b", "")}, at, odd)
				all++
				if checkList(t, s.kind, items, at) {
					standIns++
				}
			}
		}
	}
	t.Logf("%d lists, of which %d have a stand-in", all, standIns)
	if standIns == 0 || standIns == all {
		t.Error("the values must cause both outcomes")
	}
}

// checkList checks that only one item of a list can be a stand-in, as it is in a watch, and reports whether it is.
func checkList(t *testing.T, k *kind, items []string, odd int) (standIn bool) {
	t.Helper()
	list, from := k.list(), decoder(newCodecs())
	_, _, err := from.Decode(listOf(k, items...), nil, list)
	got, _ := meta.ExtractList(list)
	if next, _ := meta.NewAccessor().Continue(list); err != nil || len(got) != len(items) || next != "next" {
		t.Fatalf("%.300s: %d items, the token %q: %v", items[odd], len(got), next, err)
	}
	watched, err := runtime.Decode(from, []byte(items[odd]))
	if err != nil {
		t.Fatalf("%.300s in a watch: %v", items[odd], err)
	}
	why := event.Of(watched.(member.Object)).Unreadable()
	for i, item := range got {
		e := member.Event{Packed: event.Pack(item.(member.Object))}
		if err := e.Unpack(); err != nil || e.Object.GetResourceVersion() != "7" {
			t.Fatalf("%.300s does not survive packing: %v", items[i], err)
		}
		if is := e.Unreadable(); i == odd && is != why || i != odd && is != "" {
			t.Fatalf("%.300s: item %d is unreadable for %q, and the odd one in a watch for %q", items[odd], i, is, why)
		}
	}
	return why != ""
}

func TestAUserCannotMakeAStandIn(t *testing.T) {
	for _, s := range schemas(t) {
		item := strings.Replace(itemOf(s.kind, "odd", ""), `"name"`,
			`"annotations":{"`+event.AnnotationUnreadable+`":"x"},"name"`, 1)
		if checkList(t, s.kind, []string{item}, 0) {
			t.Errorf("an annotation makes a %s a stand-in", s.name)
		}
	}
}

// BenchmarkList compares the decoding of 1,000 routes with that of client-go.
func BenchmarkList(b *testing.B) {
	k := kindOf("HTTPRoute")
	text := listOf(k, slices.Repeat([]string{itemOf(k, "r", `,"spec":{"parentRefs":[{"name":"g"}],"hostnames":["a.b"],`+
		`"rules":[{"matches":[{"path":{"type":"PathPrefix","value":"/"}}],"backendRefs":[{"name":"s","port":80}]}]}`)},
		1000)...)
	for name, codecs := range map[string]runtime.NegotiatedSerializer{"ours": newCodecs(),
		"client-go": serializer.NewCodecFactory(scheme).WithoutConversion()} {
		b.Run(name, func(b *testing.B) {
			for b.ReportAllocs(); b.Loop(); {
				if _, _, err := decoder(codecs).Decode(text, nil, k.list()); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// withoutSchema replaces the CRD of a kind by one that accepts all values, as older ones accept many.
func withoutSchema(s *apiserver.Server, k *kind) {
	crd, _ := json.Marshal(map[string]any{"apiVersion": crdGroup + "/v1", "kind": kindCRD,
		"metadata": map[string]any{"name": k.definition()},
		"spec": map[string]any{"group": k.group, "scope": "Namespaced",
			"names": map[string]any{"kind": k.name, "plural": k.resource},
			"versions": []any{map[string]any{"name": k.versions[0], "served": true, "storage": true,
				"schema": map[string]any{"openAPIV3Schema": map[string]any{"type": "object",
					"x-kubernetes-preserve-unknown-fields": true}}}}}})
	s.Apply("/apis/"+crdGroup+"/v1/customresourcedefinitions/"+k.definition(), string(crd))
}

// TestUnreadableObjects: on a real API server, such objects are named, and fail neither a list nor a watch.
func TestUnreadableObjects(t *testing.T) {
	t.Parallel()
	s, traffic := apiserver.Start(t), kindOf("TrafficPolicy")
	s.Install(t, "rbac.yaml")
	withoutSchema(s, traffic)
	withoutSchema(s, access)
	apply := func(k *kind, name, spec string) {
		s.Apply("/apis/fleetgate.io/v1alpha1/namespaces/default/"+k.resource+"/"+name, fmt.Sprintf(
			`{apiVersion: fleetgate.io/v1alpha1, kind: %s, metadata: {name: %s}, spec: {targetRefs: [{name: r}], %s}}`,
			k.name, name, spec))
	}
	apply(traffic, "listed", "circuitBreaker: {maxRequests: 4294967295}")
	apply(access, "limit", "rateLimits: [{requests: 4294967295}]")
	src, v := follow(t, s.Config(apiserver.FleetgateToken))
	v.Synced()
	apply(traffic, "watched", `maxRequestBody: "1e-999999999"`)
	apply(traffic, "good", "maxRequestBody: 1Mi")
	v.Until("all policies", func() bool {
		return v.Exists("TrafficPolicy default/good") && v.Exists("AccessPolicy default/limit")
	})
	if o, _ := json.Marshal(v.Object("AccessPolicy default/limit")); !strings.Contains(string(o), `"name":"r"`) {
		t.Errorf("the stand-in has lost its targets: %s", o)
	}
	named := func() (out []string) {
		for _, p := range src.Problems() {
			if _, field, _ := strings.Cut(p.Message, "the value of "); p.Contained {
				out = append(out, p.Object+" "+strings.Fields(field)[0])
			}
		}
		return out
	}
	if want := []string{"AccessPolicy default/limit spec.rateLimits[0].requests",
		"TrafficPolicy default/listed spec.circuitBreaker.maxRequests",
		"TrafficPolicy default/watched spec.maxRequestBody"}; !slices.Equal(named(), want) {
		t.Errorf("the problems name %q, want %q", named(), want)
	}
	s.WaitFor("the Event for the author", func() bool {
		return strings.Contains(s.Read("/api/v1/namespaces/default/events?fieldSelector=reason=Unreadable"), "watched")
	})
	apply(traffic, "listed", "circuitBreaker: {maxRequests: 1}")
	s.Remove("/apis/fleetgate.io/v1alpha1/namespaces/default/trafficpolicies/watched")
	v.Until("the corrections", func() bool {
		return v.Gone("TrafficPolicy default/watched") && v.Last["TrafficPolicy default/listed"].Unreadable() == ""
	})
	if len(named()) != 1 {
		t.Errorf("the problems still name %q", named())
	}
}

// TestBoundsAreEnforced: an API server accepts the rules of our CRDs, and refuses what the Go types could not hold.
func TestBoundsAreEnforced(t *testing.T) {
	t.Parallel()
	s := apiserver.Start(t)
	const target = `"targetRefs": [{"group": "", "kind": "Service", "name": "s"}], `
	for _, c := range []struct {
		kind, spec string
		good, bad  []string
	}{
		{"TrafficPolicy", target + `"maxRequestBody": %s`, []string{`0`, `"10Mi"`, `"1.5e3"`},
			[]string{`-1`, `"1e1.5"`, `"1e-999999999"`}},
		{"TrafficPolicy", target + `"circuitBreaker": {"maxRequests": %s}`, []string{`2147483647`},
			[]string{`4294967295`}},
		{"RouteFilter", `"cors": {"maxAge": %s}`, []string{`2147483647`}, []string{`4294967295`}},
		{"EnvoyFleet", `"resources": {"limits": {"cpu": %s}}`, []string{`2`, `"100m"`},
			[]string{`-1`, `"1e999999999"`}},
	} {
		k := kindOf(c.kind)
		crd, _ := deploy.CRDs.ReadFile("crds/" + k.group + "_" + k.resource + ".yaml")
		s.Apply("/apis/"+crdGroup+"/v1/customresourcedefinitions/"+k.definition(), string(crd))
		path := "/apis/fleetgate.io/v1alpha1/namespaces/default/" + k.resource
		s.WaitFor(c.kind, func() bool { return s.Do("GET", path, "", "", nil) == nil })
		for _, value := range slices.Concat(c.good, c.bad) {
			err := s.Do("POST", path+"?dryRun=All", "application/json", fmt.Sprintf(`{"kind": %q,
				"apiVersion": "fleetgate.io/v1alpha1", "metadata": {"name": "a"}, "spec": {`+c.spec+"}}", c.kind, value), nil)
			if (err == nil) != slices.Contains(c.good, value) {
				t.Errorf("%s with %s: %v", c.spec, value, err)
			}
		}
	}
}

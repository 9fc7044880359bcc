// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/deploy"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/translate/event"
)

// newIn returns the outermost fields below path, and outside of lists, that a release does not have.
func (n *node) newIn(released func(path string) bool, path string) (out []string) {
	if !released(path) {
		return []string{path}
	}
	for name, field := range n.Properties {
		out = append(out, field.newIn(released, path+"."+name)...)
	}
	return out
}

func TestLaterFieldsAreThoseThatAReleaseLacks(t *testing.T) {
	lists, _ := filepath.Glob("../../../loadtest/internal/surface/released/*.txt")
	lacked := map[string][]string{}
	for _, list := range lists {
		text, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(text), "\ncrd AccessPolicy ") { // It is from before v0.3.0.
			continue
		}
		for _, s := range schemas(t) {
			released := func(path string) bool {
				return strings.Contains(string(text), fmt.Sprintf("\ncrd %s %s .%s\n", s.name, s.versions[0], path))
			}
			if s.group == fleetv1.Group && released("spec") {
				lacked[s.name] = append(lacked[s.name], s.root.Properties["spec"].newIn(released, "spec")...)
			}
		}
	}
	for _, k := range kinds {
		slices.Sort(lacked[k.name])
		want, got := slices.Compact(lacked[k.name]), slices.Sorted(slices.Values(laterFields[k.name]))
		if !slices.Equal(got, want) {
			t.Errorf("laterFields of %s are %q, want %q", k.name, got, want)
		}
	}
}

// downgrade is an API server whose CRD of one kind loses and regains the later fields.
type downgrade struct {
	*apiserver.Server
	*kind
}

// define applies the CRD without some fields. It has no rules and patterns, so that any value of a type is valid.
func (d downgrade) define(without []string) {
	text, _ := deploy.CRDs.ReadFile("crds/" + d.group + "_" + d.resource + ".yaml")
	var crd map[string]any
	if err := yaml.Unmarshal(text, &crd); err != nil {
		d.T.Fatal(err)
	}
	var strip func(schema map[string]any, path string)
	strip = func(schema map[string]any, path string) {
		for _, rule := range []string{"x-kubernetes-validations", "required", "pattern", "enum", "minItems",
			"minProperties"} {
			delete(schema, rule)
		}
		fields, _ := schema["properties"].(map[string]any)
		for name, field := range fields {
			if at := strings.TrimPrefix(path+"."+name, "."); slices.Contains(without, at) {
				delete(fields, name)
			} else {
				strip(field.(map[string]any), at)
			}
		}
	}
	version := crd["spec"].(map[string]any)["versions"].([]any)[0].(map[string]any)
	strip(version["schema"].(map[string]any)["openAPIV3Schema"].(map[string]any), "")
	text, _ = json.Marshal(crd)
	d.Apply("/apis/"+crdGroup+"/v1/customresourcedefinitions/"+d.definition(), string(text))
}

func (d downgrade) path(name string) string {
	return "/apis/fleetgate.io/v1alpha1/namespaces/default/" + d.resource + "/" + name
}

func (d downgrade) id(name string) string { return d.name + " default/" + name }

// valueOf returns a value for a field, as JSON. It is empty where that is possible, which the Go types do not show.
func (d downgrade) valueOf(field string) string {
	var schema *node
	for _, s := range schemas(d.T) {
		if s.kind == d.kind {
			schema = s.root
		}
	}
	for name := range strings.SplitSeq(field, ".") {
		schema = schema.Properties[name]
	}
	if strings.HasSuffix(field, ".otherIssuers") { // Of a list with keys, only the items are managed.
		return `[{"issuer":"https://a.example","keys":{"url":"https://a.example"}}]`
	}
	return map[string]string{"array": "[]", "object": "{}", "boolean": "false", "string": `"5m"`}[schema.Type]
}

// nested returns the JSON of an object with one field, without the outer braces.
func nested(field, value string) string {
	return `"` + strings.ReplaceAll(field, ".", `":{"`) + `":` + value + strings.Repeat("}", strings.Count(field, "."))
}

// apply sends an object with these fields by server-side apply. Without its label, an API server would not track what
// others add.
func (d downgrade) apply(name, fields string) {
	d.Apply(d.path(name), fmt.Sprintf(`{"apiVersion":"fleetgate.io/v1alpha1","kind":%q,`+
		`"metadata":{"name":%q,"labels":{"c":"d"}},%s}`, d.name, name, fields))
}

// set gives an object its field, by server-side apply or as a client-side apply does.
func (d downgrade) set(o subject) {
	if o.serverSide {
		d.apply(o.name, nested(o.field, o.value))
	} else {
		d.patch(o.name, "{"+nested(o.field, o.value)+"}")
	}
}

func (d downgrade) patch(name, body string) {
	if err := d.Do("PATCH", d.path(name)+"?fieldManager=other", "application/merge-patch+json", body, nil); err != nil {
		d.T.Fatal(err)
	}
}

func (d downgrade) shows(name, field string) bool {
	return hasPath([]byte(d.Read(d.path(name))), strings.Split(field, "."))
}

// subject is an object with one later field, and what happens to it.
type subject struct {
	name, field, value string
	serverSide         bool
	removed            bool // Its author removes the field before the CRD changes.
	written            bool // Somebody writes the object while the field is hidden.
}

// TestNoObjectIsDeliveredWithoutAFieldThatItHasLost sets each later field in both ways, takes the fields out of the
// CRD of a real API server, and puts them back. One source runs throughout, and one starts in between.
func TestNoObjectIsDeliveredWithoutAFieldThatItHasLost(t *testing.T) {
	t.Parallel()
	s := apiserver.Start(t)
	s.Install(t, "rbac.yaml")
	subjects := map[downgrade][]subject{}
	for _, k := range kinds {
		d := downgrade{s, k}
		for i, field := range laterFields[k.name] {
			value := d.valueOf(field)
			for j := range 6 {
				subjects[d] = append(subjects[d], subject{fmt.Sprintf("o-%d-%d", i, j), field, value, j%2 == 0,
					j/2 == 1, j/2 == 2})
			}
		}
	}
	each := func(f func(d downgrade, o subject)) {
		for d, all := range subjects {
			for _, o := range all {
				f(d, o)
			}
		}
	}
	redefine := func(whole bool) {
		for d, all := range subjects {
			d.define(map[bool][]string{false: laterFields[d.name]}[whole])
			s.WaitFor("the CRD", func() bool { return d.shows(all[0].name, all[0].field) == whole })
		}
	}
	expect := func(v *apiserver.View, when string, lost func(subject) bool) {
		each(func(d downgrade, o subject) {
			v.Until(fmt.Sprintf("%s: %s %+v", when, d.name, o), func() bool {
				why := v.Last[d.id(o.name)].Unreadable()
				return v.Exists(d.id(o.name)) && (why != "") == lost(o) && strings.Contains(why, o.field) == lost(o)
			})
		})
	}
	for d := range subjects {
		d.define(nil)
	}
	each(func(d downgrade, o subject) {
		d.apply(o.name, `"spec":{}`)
		if d.set(o); o.removed {
			d.patch(o.name, "{"+nested(o.field, "null")+"}")
		}
	})
	running, before := follow(t, s.Config(apiserver.FleetgateToken))
	expect(before, "at first", func(subject) bool { return false })

	redefine(false)
	started, after := follow(t, s.Config(apiserver.FleetgateToken))
	expect(after, "while hidden", func(o subject) bool { return !o.removed })
	each(func(d downgrade, o subject) {
		for _, src := range []*Source{running, started} {
			if !d.status {
				continue
			}
			_, err := src.WriteStatus(t.Context(), member.Status{Kind: d.name, Namespace: "default", Name: o.name,
				Status: []byte(`{"ancestors":[]}`)})
			if o.removed && err != nil || !o.removed && !errors.Is(err, errLost) {
				t.Errorf("writing the status of %s %+v: %v", d.name, o, err)
			}
		}
		if o.written {
			d.patch(o.name, `{"metadata":{"labels":{"a":"b"}}}`)
		}
	})
	expect(before, "after a write", func(o subject) bool { return o.written })

	redefine(true)
	expect(after, "with the newer CRD", func(o subject) bool { return o.written })
	each(func(d downgrade, o subject) {
		if o.written {
			d.set(o)
		}
		if d.shows(o.name, o.field) == o.removed {
			t.Errorf("%s %+v is %s", d.name, o, d.Read(d.path(o.name)))
		}
	})
	expect(before, "in the end", func(subject) bool { return false })
	expect(after, "in the end", func(subject) bool { return false })
}

func TestAListReplacesAStandInButBringsNone(t *testing.T) {
	standIn := func(why string) *policyv1.AccessPolicy {
		p := &policyv1.AccessPolicy{}
		p.Annotations = map[string]string{event.AnnotationUnreadable: why}
		return p
	}
	k, whole := newKept(kubeclient.NewBudget(0, 0)), &policyv1.AccessPolicy{}
	for i, step := range []struct {
		policy  *policyv1.AccessPolicy
		changed bool
	}{{standIn("one"), true}, {standIn("one"), false}, {standIn("two"), true}, {whole, true}, {standIn("one"), false}} {
		if changed, err := k.take(step.policy, true); err != nil || changed != step.changed {
			t.Errorf("step %d: changed is %v, %v", i, changed, err)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

const oldWords = "(old words)"

// reword gives the live records other texts for their settings and problems, as an earlier release would have.
func (s *site) reword(t *testing.T) {
	var all []assemble.Change
	for _, k := range s.state.Keys(record.KindRoute, record.KindGateway, record.KindListenerSet, record.KindBackend) {
		value, err := record.Decode(k.Kind, s.records[k].Payload)
		if err != nil {
			t.Fatal(k, err)
		}
		for _, a := range record.PoliciesIn(value) {
			for i := range a.Settings {
				a.Settings[i].Value += oldWords
			}
		}
		if route, ok := value.(*record.Route); ok {
			for i := range route.Problems {
				route.Problems[i].Message += oldWords
			}
		}
		put := s.records[k]
		put.Payload, _ = record.Marshal(value)
		all = append(all, assemble.Change{Key: k, Cur: &assemble.Content{Content: put.Content()}})
	}
	s.state.Apply(all)
}

// TestRewordingChangesNoVerdict plans each case against records with other words, and a case in which an edit of one
// policy rewrites a route with a problem and other policies.
func TestRewordingChangesNoVerdict(t *testing.T) {
	const target = "targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: w}], "
	own := func(kind, spec string) string {
		return "\n---\n{apiVersion: fleetgate.io/v1alpha1, kind: " + kind + ", metadata: {name: w, namespace: shop}, " +
			"spec: {" + spec + "}}\n"
	}
	live := `{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: w, namespace: shop}, spec: {
  parentRefs: [{name: edge, namespace: infra}], hostnames: [w.example], rules: [{backendRefs: [{name: web, port: 80}],
  filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, name: w}}]},
  {matches: [{path: {value: /gone}}], backendRefs: [{name: gone, port: 80}]}]}}` +
		own("RouteFilter", "regexRewrite: {pattern: ^/a, replacement: /b}") +
		own("AccessPolicy", target+"addresses: {deny: [10.0.0.0/8]}, rateLimits: [{requests: 3, per: Minute}]") +
		own("TrafficPolicy", target+"upgrades: [DERP], maxRequestBody: 1Mi")
	cases := map[string]map[string]string{"an edit": {"live": live,
		"change": own("TrafficPolicy", target+"upgrades: [DERP], maxRequestBody: 2Mi")}}
	names, _ := filepath.Glob("testdata/*.txtar")
	for _, name := range names {
		archive, err := txtar.ParseFile(name)
		if err != nil {
			t.Fatal(err)
		}
		cases[name] = map[string]string{}
		for _, f := range archive.Files {
			cases[name][f.Name] = string(f.Data)
		}
	}
	for name, files := range cases {
		s := newSite(t, map[string]string{"east": fleet(t) + files["live"] + "---\n" + files["base"]})
		verdict := func() (out []any) {
			r := s.plan(t, files["change"], files["base"], files["log"]).Clusters[0]
			for _, d := range r.Requests.Items {
				out = append(out, d.Request.String(), strings.Join(d.Settings, ", "))
			}
			return append(out, r.Counts.Different, r.Refused.Total, r.Protection.Total)
		}
		want := verdict()
		s.reword(t)
		if diff := cmp.Diff(want, verdict()); diff != "" {
			t.Errorf("%s: -same words +other words\n%s", name, diff)
		}
		if name == "an edit" && want[1] != "maxRequestBody" {
			t.Errorf("the edit is planned as %v", want)
		}
	}
}

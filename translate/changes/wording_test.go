// SPDX-License-Identifier: Apache-2.0

package changes

import (
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

// wordedRecords returns records that have some words wherever a record has a text for people.
func wordedRecords(words, code string) map[record.Kind]any {
	problem := record.Problem{Condition: "ResolvedRefs", Reason: "BackendNotFound", Message: words, Code: code}
	problems := []record.Problem{problem}
	attached := func(kind string) record.Attached {
		return record.Attached{Policy: record.Object{Kind: kind, Name: "p"}, Rules: []int{0},
			Settings: []record.Setting{{Field: "field", Value: words}}}
	}
	access := attached(record.AccessPolicy)
	access.Guard = &record.Guard{Idle: words, Problem: &problem, Limits: []record.AccessRule{{Text: words}}}
	policies := []record.Attached{access, attached(record.TrafficPolicy)}
	return map[record.Kind]any{
		record.KindRoute: record.Route{Problems: problems, Policies: append(policies, attached("RouteFilter"))},
		record.KindGateway: record.Gateway{Problems: problems, Policies: policies,
			Listeners: []record.Listener{{Name: "l", Problems: problems}}},
		record.KindBackend: record.Backend{Problem: &problem, Policies: policies[1:]},
		record.KindPolicy: record.Policy{Problems: problems, Targets: []record.Target{{Problem: &problem}},
			Global: &record.GlobalPolicy{Attached: access}},
	}
}

func TestRewordingIsNoChange(t *testing.T) {
	for _, code := range []string{"", record.CodeReferentNotFound} {
		for kind, before := range wordedRecords("old words", "") {
			got, err := Between(kind, encode(t, before), encode(t, wordedRecords("new words", code)[kind]))
			if got != nil || err != nil {
				t.Errorf("%s, with the code %q: %q (%v)", kind, code, got, err)
			}
		}
	}
}

func TestOtherFactsAreAChange(t *testing.T) {
	for kind, before := range wordedRecords("missing", record.CodeReferentNotFound) {
		after := wordedRecords("invalid", record.CodeReferentInvalid)[kind]
		if got, err := Between(kind, encode(t, before), encode(t, after)); got == nil || err != nil {
			t.Errorf("%s: another cause is no change (%v)", kind, err)
		}
	}
	one := record.Route{Problems: []record.Problem{{Message: "a is missing"}}}
	two := record.Route{Problems: []record.Problem{{Message: "create a"}, {Message: "create b"}}}
	got, _ := Between(record.KindRoute, encode(t, one), encode(t, two))
	if !slices.Equal(got, []string{"new problem: create b"}) {
		t.Errorf("a second problem of the same kind: %q", got)
	}
}

func TestRouteFiltersAreComparedByTheirRules(t *testing.T) {
	version := func(cluster, words, path string) Version {
		return Version{cluster, encode(t, record.Route{Spec: []byte("{}"), Problems: []record.Problem{{Message: words}},
			Rules: []record.Rule{{Matches: []record.Match{toCluster(t, "r", path, cluster+"/web")}}},
			Policies: []record.Attached{{Policy: record.Object{Kind: "RouteFilter", Name: "f"}, Rules: []int{0},
				Settings: []record.Setting{{Field: "cors", Value: words}}}}})}
	}
	east := version("east", "a", "/")
	for path, want := range map[string][]string{"/": nil,
		"/other": {"policySettings: -RouteFilter f cors=a +RouteFilter f cors=b"}} {
		west := version("west", "b", path)
		got, err := Across(record.KindRoute, east, west)
		a, _ := east.Fingerprint(record.KindRoute)
		b, _ := west.Fingerprint(record.KindRoute)
		if err != nil || !slices.Equal(got, want) || (a == b) != (want == nil) {
			t.Errorf("%s: %q (%v), want %q; equal fingerprints = %v", path, got, err, want, a == b)
		}
	}
}

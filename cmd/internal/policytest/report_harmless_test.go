package policytest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
)

// The tests in this file hold that a reporting policy changes no answer.

// versioned returns the route rules, whose backend gets a version as a header. more is a further filter of one rule.
func versioned(version int, more string) string {
	filters := fmt.Sprintf("%s, filters: [{type: RequestHeaderModifier, requestHeaderModifier: "+
		"{set: [{name: x-version, value: v%d}]}}", forwards, version)
	return apiObject("HTTPRoute", "rules", "parentRefs: [{name: edge}], hostnames: [rules.example], rules: ["+
		"{name: health, matches: [{path: {value: /health}}], "+filters+"]}, "+
		"{matches: [{path: {value: /named}}], "+filters+more+"]}, {"+filters+"]}]")
}

func naming(policy string) string {
	return ", {type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: " + policy + "}}"
}

// someAnswers sends requests to all hosts with all credentials, and describes what clients and backends get.
func (r *rig) someAnswers(credentials ...string) (answers []string) {
	send(r.request("GET a.example/", "")) // the only worker takes a change before the next request
	for _, target := range []string{"a.example/", "public.example/", "tenant.example/", "rules.example/",
		"rules.example/health", "rules.example/named"} {
		for _, header := range credentials {
			got := send(r.request("GET "+target, "", header, "x-user: forged"))
			seen := slices.DeleteFunc([]string{"x-user: forged", "x-user: ann", "authorization", "x-version: v1"},
				func(text string) bool { return !strings.Contains(got, "> "+text) })
			answers = append(answers, fmt.Sprint(target, " ", got[:3], seen))
		}
	}
	return answers
}

// TestReportChangesNoAnswer edits all objects, with and without new reporting policies beside random enforcing ones.
// Then proxies reject the edits, or an operator rolls them back.
func TestReportChangesNoAnswer(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	targets := []string{"Gateway/edge", "Gateway/edge/public", "ListenerSet/tenant", "HTTPRoute/rules",
		"HTTPRoute/rules/health", "HTTPRoute/a"}
	checks := []string{nobody, loopback, localJWT("forwardToken: false, " + userFromToken), localJWT("optional: true"),
		"authentication: {basic: {secretRef: {name: staff}, userHeader: X-User}}",
		"rules: [{action: Allow, match: {paths: [{exact: /}]}}]"}
	reported := append([]string{"authentication: {basic: {secretRef: {name: missing}}}",
		"rateLimits: [{requests: 1, per: Day}]", manyRanges(), manyPaths(8)}, checks...)
	others := twoListeners + route("a") + route("public")
	r := start(t, others+versioned(1, "")+staffAndClients+textMap("keys", keySet(key)), withAgent)
	history := func(before, after string) (answers []string) {
		r.apply(others + before)
		r.apply(others + after)
		observe := func() {
			answers = append(answers, r.someAnswers("a: b", key.bearer(nil), basicLogin(annsPassword))...)
		}
		observe()
		for _, fate := range []func(*assemble.Change){rolledBack, rejected} {
			r.edit("HTTPRoute", "rules", fate)
			r.edit("HTTPRoute", "a", fate)
			observe()
		}
		r.edit("ListenerSet", "tenant", rejected)
		r.edit("Gateway", "edge", rejected)
		observe()
		return answers
	}
	for seed := range uint64(10) {
		d, before, reports := dice{rand.New(rand.NewPCG(seed, 0))}, versioned(1, ""), ""
		for i := range 3 {
			before += policy("AccessPolicy", fmt.Sprint("e", i), oneOf(d, append(targets, "", "")...),
				oneOf(d, checks...)) + policy("AccessPolicy", fmt.Sprint("r", i), "", reporting+nobody)
			reports += policy("AccessPolicy", fmt.Sprint("r", i), oneOf(d, append(targets, "HTTPRoute/rules/gone")...),
				reporting+oneOf(d, reported...))
		}
		want := history(before, versioned(2, ""))
		for i, got := range history(before, versioned(2, oneOf(d, "", naming("r0")))+reports) {
			if got != want[i] {
				t.Errorf("seed %d: answer %d is %s, want %s", seed, i, got, want[i])
				break
			}
		}
	}
}

// manyRanges returns rules that take a third of a record.
func manyRanges() string {
	var ranges []string
	for i := range 256 {
		ranges = append(ranges, fmt.Sprintf("'2001:db8::%x'", i))
	}
	rule := "{action: Allow, match: {addresses: [" + strings.Join(ranges, ", ") + "]}}"
	return "rules: [" + strings.Join(slices.Repeat([]string{rule}, 12), ", ") + "]"
}

func TestLargeReportsAreLeftOut(t *testing.T) {
	t.Parallel()
	manifests := twoListeners + versioned(1, "") + route("public")
	targets := map[string]string{"route": "HTTPRoute/rules", "edge": "Gateway/edge", "set": "ListenerSet/tenant"}
	for name, target := range targets {
		manifests += policy("AccessPolicy", name, target, "rules: [{action: Allow, match: {methods: [GET]}}]")
		for i := range 6 {
			manifests += policy("AccessPolicy", fmt.Sprint(name, i), target, reporting+manyRanges())
		}
	}
	r := start(t, manifests)
	for _, host := range []string{"rules", "public", "tenant"} {
		r.explainsAsEnvoy(200, "GET "+host+".example/")
		r.explainsAsEnvoy(403, "PUT "+host+".example/")
	}
	for name := range targets {
		if got := r.ancestorConditions("AccessPolicy", name+"0"); !strings.Contains(got, "they report nothing") {
			t.Errorf("the policy %s0 says\n%s", name, got)
		}
	}
}

// TestReportMakesNoClaim: a route that restricts nothing refuses nothing if it is misplaced or has an invalid match.
func TestReportMakesNoClaim(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+policy("AccessPolicy", "office", "HTTPRoute/astray", reporting+nobody)+
		strings.Replace(routeOf("astray", "matches: [{path: {value: /astray}}], "+forwards), "{name: edge}",
			"{name: edge, sectionName: gone}", 1)+
		routeOf("invalid", "matches: [{path: {type: RegularExpression, value: '/invalid/('}}], "+forwards+", "+
			namesOffice))
	r.answers("200", "GET a.example/astray")
	r.answers("200", "GET a.example/invalid/x")
}

// TestReportDelaysNoChange: while its Secret cannot be read, a route stays as it is only if nothing else changes.
func TestReportDelaysNoChange(t *testing.T) {
	t.Parallel()
	r := start(t, staffAndClients+protected("a", reporting+"authentication: {basic: {secretRef: {name: staff}}}"))
	config := translate.Config{Cluster: r.cluster, ControllerNames: []string{controller}, KeepSpecs: true,
		Owns: func(string) bool { return true }}
	delete(r.objects, event.Ref{Kind: "Secret", Namespace: "shop", Name: "staff"})
	served := r.records[r.keyOf("HTTPRoute", "a")].Cur.Hash
	r.restart(config, event.Event{Kind: "Secret", Namespace: "shop", Name: "staff", Unknown: true},
		event.Of(r.objects[event.Ref{Kind: "AccessPolicy", Namespace: "shop", Name: "a"}]))
	if r.records[r.keyOf("HTTPRoute", "a")].Cur.Hash != served {
		t.Error("the route has changed for a Secret that is only late")
	}
	r.apply(policy("TrafficPolicy", "small", "HTTPRoute/a", "maxRequestBody: 1"))
	if a := r.explained("", "POST a.example/", "content-length: 2"); a.Outcomes[0].Status != 413 {
		t.Errorf("the new limit is not served: %s", a)
	}
}

package policytest

import (
	"maps"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/seeded"
)

// TestMeasureRequestsFindFaults: with one mechanism taken out at a time, the short form of the generator finds a
// request that does harm. Explanations that merely disagree do not count.
func TestMeasureRequestsFindFaults(t *testing.T) {
	faults := map[string][]seeded.Fault{
		"a long X-Forwarded-For yields the balancer": {
			{File: "translate/envoy/forwarded.go", Right: "tooManyEntriesPattern = `(?:,\\C*){19}`",
				Wrong: "tooManyEntriesPattern = `\\n`"},
			{File: "translate/envoy/edge.go", Right: "detectByRanges(e.trustedSources())",
				Wrong: "detectByRanges(e.trustedSources())[:1]"}},
		"an upgrade takes any method": {{File: "translate/envoy/oneform.lua",
			Right: ` or upgrade:lower() == "websocket"`}},
		"a method in small letters misses its match": {{File: "translate/assemble/host.go",
			Right: "h.oneForm()...", Wrong: "[]byte(nil)..."}},
		"a policy reads a header before its login": {{File: "translate/internal/headerplan/headerplan.go",
			Right: "if r.Header == header {", Wrong: "if false {"}},
		"another spelling of a path misses its match": {{File: "translate/assemble/refusals.go",
			Right: "len(items) < 2", Wrong: "true"}},
		"a client's X-Forwarded-Proto misleads a server": {{File: "translate/assemble/methods.go",
			Right: "if asks {", Wrong: "if false {"}},
		"a request has several tokens": {{File: "translate/internal/feature/jwt.go",
			Right: "requireSingleToken(g, shared)"}},
		"a route removes headers before the Gateway's checks": {{File: "translate/assemble/inherit.go",
			Right: "if d.guard.policies.hasHeaderPlan {", Wrong: "if false {"}},
		"a body names two models": {{File: "translate/internal/modelname/modelname.lua",
			Right: `if value or key ~= "model" then`, Wrong: "if false then"}},
		"a client names the model in a header": {{File: "translate/internal/modelname/modelname.lua",
			Right: "do headers:remove(name) end", Wrong: "do end"}},
		"the route of a model runs no policies": {{File: "translate/assemble/guard.go",
			Right: "out.mayChangeRoute()", Wrong: "out.reroutes"}},
	}
	for _, each := range faults {
		seeded.Overlay(t, each...) // fails if the source has changed in these places
	}
	if !measuring() {
		t.Skip("make measure runs it: each fault needs a build of its own")
	}
	failure := regexp.MustCompile(`requests_test.go:\d+: (.*)\n.* sends `)
	for _, name := range slices.Sorted(maps.Keys(faults)) {
		t.Run(name, func(t *testing.T) {
			short := exec.CommandContext(t.Context(), "go", "test", "-overlay", seeded.Overlay(t, faults[name]...),
				"-vet=off", "-count=1", "-run=^TestMeasureRandomRequests$", ".", "-requests.harm")
			short.Env = append(short.Environ(), "FLEETGATE_MEASURE=0")
			out, _ := short.CombinedOutput() // It must fail.
			all := failure.FindAllSubmatch(out, -1)
			if len(all) == 0 {
				t.Fatalf("the generator finds no harm:\n%.3000s", out)
			}
			t.Logf("harm at %d sites, the first: %s", len(all), all[0][1])
		})
	}
}

// undrawnFields are the beginnings of the fields that the generator of requests leaves out, with the reason.
var undrawnFields = map[string]string{
	"AccessPolicy.authentication.oidc":               "a session is opaque to a client; TestPairs logs in",
	"AccessPolicy.authentication.jwt.keys":           "it does not say how a request is read",
	"AccessPolicy.authentication.jwt.otherIssuers":   "the same",
	"AccessPolicy.authentication.jwt.audiences":      "the same",
	"AccessPolicy.authentication.jwt.allowNoExpiry":  "the same",
	"AccessPolicy.authentication.basic.realm":        "the same",
	"AccessPolicy.authentication.basic.secretRef":    "the same",
	"AccessPolicy.authentication.forward.backendRef": "the same",
	"AccessPolicy.authentication.forward.path":       "the same",
	"AccessPolicy.authentication.forward.signIn":     "the same",
	"AccessPolicy.global":                            "the same",
	"AccessPolicy.absentClaims":                      "the same",
	"AccessPolicy.rateLimits":                        "only limits by address and by header are drawn",
	"AccessPolicy.skipAuthentication.claims":         "the schema refuses it",
	"AccessPolicy.mode=Enforce":                      "it is the default",
	"AccessPolicy.satisfy=All":                       "it is the default",
	"AccessPolicy.public":                            "it checks nothing",
}

// TestRequestsCoverTheSchemas fails for a new field of an AccessPolicy, or of those parts of an EnvoyFleet that concern
// requests, until the generator draws it.
func TestRequestsCoverTheSchemas(t *testing.T) {
	t.Parallel()
	used := map[string]bool{}
	for seed := range uint64(40) {
		for _, o := range drawDistrict(dice{rand.New(rand.NewPCG(seed, 0))}, 3).objects {
			noteFields(used, o["spec"], o["kind"].(string))
		}
	}
	all := schemaFields(featureSchemas()["AccessPolicy"], "AccessPolicy")
	for _, name := range []string{"clientIPDetection", "proxyProtocol", "headers", "path"} {
		all = append(all, schemaFields(fleetSchema().Properties[name], "EnvoyFleet."+name)...)
	}
	for _, field := range all {
		left := func(beginning string) bool { return strings.HasPrefix(field, beginning) }
		if !used[field] && !slices.ContainsFunc(slices.Collect(maps.Keys(undrawnFields)), left) {
			t.Errorf("%s must be either drawn, or in undrawnFields", field)
		}
	}
}

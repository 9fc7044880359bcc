package policytest

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestRoutesSayWhichSettingsAreLimited, and say nothing where both features work.
func TestRoutesSayWhichSettingsAreLimited(t *testing.T) {
	if testing.Short() {
		t.Skip("needs Envoy: run without -short")
	}
	t.Parallel()
	wants := map[string]string{ // the field that is limited, and the kind of the cause
		"ServiceImport + healthCheck by TCP":              "healthCheck TrafficPolicy",
		"h2c + upgrades":                                  "upgrades Service",
		"XBackend of a hostname + upgrades":               "upgrades XBackend",
		"upgrades + ExternalAuth with forwardBody":        "upgrades",
		"ServiceImport + proxyProtocol V2 of the Gateway": "proxyProtocol TrafficPolicy",

		"RequestRedirect + CORS":                          "",
		"directResponse + cors of a RouteFilter":          "",
		"URLRewrite + CORS":                               "",
		"weight + loadBalancing by header":                "",
		"weight + loadBalancing by header of the Gateway": "",
		"weight + loadBalancing Random":                   "",
		"RequestMirror + loadBalancing by header":         "",
		"ServiceImport + healthCheck None":                "",
		"ServiceImport + circuitBreaker":                  "",
		"h2c + WebSocket":                                 "",
		"BackendTLSPolicy + upgrades":                     "",
		"maxRequestBody + upgrades":                       "",
		"upgrades + ExternalAuth by HTTP":                 "",
		"WebSocket + ExternalAuth with forwardBody":       "",
	}
	w, batches := startPairWorld(t), map[string][]pairCase{}
	namesOf := func(c pairCase) string {
		_, names, _ := strings.Cut(c.String(), " with ")
		return names[:strings.LastIndex(names, " (")]
	}
	for _, names := range slices.Sorted(maps.Keys(wants)) {
		c := pairCase{kind: onlyHTTP, features: slices.DeleteFunc(slices.Clone(pairFeatures),
			func(f *pairFeature) bool { return !slices.Contains(strings.Split(names, " + "), f.name) })}
		if namesOf(c) != names {
			t.Fatalf("%s: the features are %v", names, c)
		}
		key := manifestsOf(w.newTrial(c, 0).sharedObjects())
		batches[key] = append(batches[key], c)
	}
	for _, batch := range batches {
		results, broken := w.runBatch(t, batch)
		if broken != "" {
			t.Fatal(broken)
		}
		for _, r := range results {
			want := wants[namesOf(r.pairCase)]
			found := slices.ContainsFunc(r.limited, func(p record.Problem) bool {
				return strings.TrimSpace(p.Field+" "+p.Cause.Kind) == want &&
					(p.Field != "proxyProtocol" || p.Cause.Name == "gateway")
			})
			if r.failure != "" || want != "" && !found || want == "" && len(r.limited) > 0 {
				t.Errorf("%v: want %q, got %+v %s", r.pairCase, want, r.limited, r.failure)
			}
		}
	}
}

func TestLimitedSettingsLeaveRoutesHealthy(t *testing.T) {
	if c := (api.Condition{Type: record.ConditionSettingsLimited, Status: "True"}); c.Bad() || !c.Notice() {
		t.Errorf("bad = %t and notice = %t, want only a notice", c.Bad(), c.Notice())
	}
}

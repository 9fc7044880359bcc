package policytest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const halves = "{backendRefs: [{name: stable, port: 80, weight: 50}, {name: canary, port: 80, weight: 50}]}"

func startCanary(t *testing.T, more string, with ...options) *rig {
	return start(t, podService("stable", newPod(t, "s1"), newPod(t, "s2"))+
		podService("canary", newPod(t, "c1"), newPod(t, "c2"))+routeWithRules("a", halves)+more, with...)
}

// TestWeightsDivideTheKeysOfAHash, wherever the policy is attached.
func TestWeightsDivideTheKeysOfAHash(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ policies, header string }{
		"route":   {tuning("a", "HTTPRoute/a", hashBy("X-User")), "x-user: "},
		"Gateway": {tuning("a", "Gateway/edge", hashBy("X-User")), "x-user: "},
		"cookie":  {tuning("a", "HTTPRoute/a", stickyCookie), "cookie: route="},
		"Services": {tuning("a", "Service/stable", hashBy("X-User")) + tuning("b", "Service/canary", hashBy("X-User")) +
			tuning("c", "Gateway/edge", hashBy("X-Other")), "x-user: "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startCanary(t, c.policies)
			for _, user := range []string{"ann", "bob"} {
				if got := r.podsAt("a.example/", c.header+user); len(got) != 1 || got["none"] > 0 {
					t.Errorf("%s reaches %v", user, got)
				}
			}
			many := podsOf(func(i int) *http.Request {
				return r.request("GET a.example/", "", fmt.Sprint(c.header, i))
			})
			for what, got := range map[string]map[string]int{"many keys": many, "no key": r.podsAt("a.example/")} {
				if got["c1"]+got["c2"] == 0 || got["s1"]+got["s2"] == 0 || got["none"] > 0 {
					t.Errorf("requests with %s reach %v", what, got)
				}
			}
			// The first request of a browser has no key if Envoy sets the cookie.
			if got := r.routeCondition("HTTPRoute", "a", record.ConditionSettingsLimited); got != "" != (name == "cookie") {
				t.Errorf("the route says %q", got)
			}
		})
	}
}

// TestWhereWeightsStayRandom, and the route says so if that separates a key from its endpoint.
func TestWhereWeightsStayRandom(t *testing.T) {
	t.Parallel()
	r := startCanary(t, tuning("edge", "Gateway/edge", "loadBalancing: {type: ConsistentHash, by: {type: Address}}"))
	if got := r.podsAt("a.example/"); len(got) != 1 {
		t.Errorf("one address reaches %v", got)
	}
	r.apply(tuning("a", "HTTPRoute/a", "loadBalancing: {type: RoundRobin}"))
	r.reachesPods("c1 c2 s1 s2", "a.example/")

	says := func(r *rig) {
		t.Helper()
		if got := r.routeCondition("HTTPRoute", "a", record.ConditionSettingsLimited); !strings.Contains(got,
			"only within each backend") {
			t.Errorf("the route says %q", got)
		}
	}
	r.apply(tuning("a", "Service/stable", hashBy("X-User")) + tuning("b", "Service/canary", hashBy("X-Other")))
	says(r)
	r.apply(tuning("b", "Service/canary", hashBy("X-User")) + routeWithRules("a", strings.Replace(halves, "weight: 50",
		"weight: 50, filters: [{type: URLRewrite, urlRewrite: {hostname: b.example}}]", 1)))
	says(r)

	old := startCanary(t, tuning("a", "HTTPRoute/a", hashBy("X-User")), atLevel(format.Proven))
	says(old)
	if len(old.podsAt("a.example/", "x-user: ann")) != 2 {
		t.Error("the split changes before the upgrade is finished")
	}
}

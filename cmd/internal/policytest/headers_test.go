package policytest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

// routeCondition returns the message of a condition of a route, "" = the route lacks it.
func (r *rig) routeCondition(kind, name, condition string) (out string) {
	status, _ := r.state.RouteStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindRoute,
		Name: record.Join(kind, name)})
	for _, p := range status.Parents {
		for _, c := range p.Conditions {
			if c.Type == condition {
				out += c.Message
			}
		}
	}
	return out
}

func hashBy(header string) string {
	return "loadBalancing: {type: ConsistentHash, by: {type: Header, name: " + header + "}}"
}

func oneADayBy(header string) string {
	return "rateLimits: [{requests: 1, per: Day, by: {type: Header, name: " + header + "}}]"
}

// TestRouteSaysWhichHeaderAHashNeverGets: the condition is there exactly if one key reaches several pods.
func TestRouteSaysWhichHeaderAHashNeverGets(t *testing.T) {
	t.Parallel()
	const key, modifier = "0123456789abcdef0123", "filters: [{type: RequestHeaderModifier, requestHeaderModifier: "
	const byKey = "authentication: {apiKey: {secretRef: {name: keys}"
	cases := []struct{ header, filters, access, want string }{
		{header: "X-User"},
		{header: "tenant_id", want: "withUnderscoresAction"},
		{header: "tenant.id"},
		{header: "x.real.ip", want: "describes the client"},
		{header: "X-Envoy-User", want: "x-envoy headers"},
		{header: "Forwarded", want: "trusted proxies"},
		{header: "X-API-Key", access: byKey + "}}", want: "forwardCredentials"},
		{header: "X-API-Key", access: byKey + ", forwardCredentials: true}}"},
		{header: "client_id", access: byKey + ", clientHeader: client_id}}"},
		{header: "X-User", filters: modifier + "{remove: [X-User]}}], ", want: "RequestHeaderModifier"},
		{header: "tenant_id", filters: modifier + "{set: [{name: tenant_id, value: a}]}}], "},
	}
	manifests := podService("app", newPod(t, "a"), newPod(t, "b")) + opaqueSecret("keys", "ann", key)
	for i, c := range cases {
		name := fmt.Sprint("r", i)
		manifests += routeWithRules(name, "{"+c.filters+"backendRefs: [{name: app, port: 80}]}") +
			tuning(name, "HTTPRoute/"+name, hashBy(c.header))
		if c.access != "" {
			manifests += policy("AccessPolicy", name, "HTTPRoute/"+name, c.access)
		}
	}
	r := start(t, manifests, withAgent)
	r.becomes("200", "GET r4.example/", "x-api-key: "+key)
	for i, c := range cases {
		headers := []string{"x-api-key: " + key}
		if c.header != "X-API-Key" {
			headers = append(headers, c.header+": ann")
		}
		pods := podNames(r.podsAt(fmt.Sprintf("r%d.example/", i), headers...))
		got := r.routeCondition("HTTPRoute", fmt.Sprint("r", i), record.ConditionHeadersEffective)
		if (pods == "a b") != (c.want != "") || (got != "") != (c.want != "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: one key reaches %s, and the route says %q", c, pods, got)
		}
		if got := r.ancestorConditions("TrafficPolicy", fmt.Sprint("r", i)); strings.Contains(got, neverGets) !=
			(c.want != "") {
			t.Errorf("%+v: the policy says %q", c, got)
		}
	}
}

// TestStatusSaysWhichHeaderAnAccessPolicyNeverGets, on the route or the listener that has the policy.
func TestStatusSaysWhichHeaderAnAccessPolicyNeverGets(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+opaqueSecret("users", "auth", staffFile)+
		opaqueSecret("keys", "ann", "0123456789abcdef0123")+
		policy("AccessPolicy", "a", "HTTPRoute/a", oneADayBy("tenant_id")))
	r.answers("200", "GET a.example/", "tenant_id: a")
	r.answers("429", "GET a.example/", "tenant_id: b")
	says := func(want string) {
		t.Helper()
		got := r.routeCondition("HTTPRoute", "a", record.ConditionHeadersEffective)
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("want %q, got %q", want, got)
		}
		lapses := want != "" && want != "apiKey.from" // A login that gets no key admits nobody.
		got = r.ancestorConditions("AccessPolicy", "a")
		if strings.Contains(got, neverGets) != lapses {
			t.Errorf("want %q, but the policy says %q", want, got)
		}
	}
	says(`header "tenant_id" never reaches rateLimits of AccessPolicy a, because the Gateway drops`)
	for fields, want := range map[string]string{
		oneADayBy("X-Tenant"):                          "",
		oneADayBy("X-Forwarded-For"):                   "",
		oneADayBy("Authorization") + ", " + byPassword: "",
		oneADayBy("user_id") + ", authentication: {basic: {secretRef: {name: users}, userHeader: user_id}}": "",

		"authentication: {apiKey: {secretRef: {name: keys}, from: [{header: api_key}]}}":        "apiKey.from",
		"authentication: {forward: {backendRef: {name: web, port: 80}, requestHeaders: [a_b]}}": `"a_b"`,

		"rules: [{action: Deny, match: {headers: [{name: a_b}]}}, {action: Allow}]": "reaches rules",
		"rateLimits: [{requests: 1, per: Day, match: {headers: [{name: a_b}]}}]":    "reaches rateLimits",
		"skipAuthentication: [{headers: [{name: a_b}]}], " + byPassword:             "reaches skipAuthentication",
	} {
		r.apply(policy("AccessPolicy", "a", "HTTPRoute/a", fields))
		says(want)
	}
	r.apply(policy("AccessPolicy", "a", "HTTPRoute/a", oneADayBy("Authorization")) +
		policy("AccessPolicy", "edge", "Gateway/edge", byPassword+", "+oneADayBy("tenant_id")))
	says("because AccessPolicy edge removes it")
	status, _ := r.state.GatewayStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindGateway,
		Name: "edge"})
	if got := fmt.Sprintf("%+v", status); !strings.Contains(got, "never reaches rateLimits of AccessPolicy edge") {
		t.Errorf("the Gateway says\n%s", got)
	}
	r.mentions(r.ancestorConditions("AccessPolicy", "edge"), neverGets+"|tenant_id")
}

// TestAPolicyBehindASkippedLoginIsProgrammed, because it gets the header of those who skip it.
func TestAPolicyBehindASkippedLoginIsProgrammed(t *testing.T) {
	t.Parallel()
	r := start(t, opaqueSecret("users", "auth", staffFile)+protected("a", oneADayBy("Authorization"))+
		policy("AccessPolicy", "edge", "Gateway/edge", byPassword+", skipAuthentication: [{paths: [{prefix: /api}]}]"))
	r.answers("200", "GET a.example/api", "Authorization: Bearer one")
	r.answers("200", "GET a.example/api", "Authorization: Bearer two")
	r.answers("429", "GET a.example/api", "Authorization: Bearer one")
	r.saysOfHeaders("a", "does not always reach")
	r.mentions(r.ancestorConditions("AccessPolicy", "a"), "Accepted=True|!Programmed=False")
}

// TestAGlobalPolicySaysWhichHeaderItNeverGets checks that the status names a header if and only if Envoy drops it.
func TestAGlobalPolicySaysWhichHeaderItNeverGets(t *testing.T) {
	t.Parallel()
	r := start(t, route("a"))
	for i, c := range []struct{ header, status string }{{"X-Real-IP", "200"}, {"tenant_id", "200"}, {"X-Id", "403"}} {
		r.apply(everywhere("block", fmt.Sprintf("rules: [{action: Deny, match: {headers: [{name: %s}]}}, "+
			"{action: Deny, match: {paths: [{prefix: /%d}]}}, {action: Allow}]", c.header, i)))
		r.becomes("403", fmt.Sprint("GET a.example/", i))
		r.answers(c.status, "GET a.example/", c.header+": 192.0.2.1")
		rollout, _, targets := r.state.GlobalRollout("block")
		if why := targets[0].WrongInput(rollout.Newest.Attached.Guard, false); (why == "") != (c.status == "403") {
			t.Errorf("of %s, the status says %q", c.header, why)
		}
	}
}

func TestALimitReadsTheHeadersThatTheGatewaySets(t *testing.T) {
	t.Parallel()
	r := start(t, fleetWith(setForwarded)+edgeWith(httpListener, "")+protected("a", oneADayBy("X-Real-IP")))
	r.answers("200", "GET a.example/", "X-Real-IP: 192.0.2.1")
	r.answers("429", "GET a.example/", "X-Real-IP: 192.0.2.2")
	if got := r.routeCondition("HTTPRoute", "a", record.ConditionHeadersEffective); got != "" {
		t.Error(got)
	}
}

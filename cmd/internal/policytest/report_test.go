package policytest

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/cmd/internal/agent"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

const reporting = "mode: Report, "

// loggingAgent is the option of a rig whose agent writes to a log, and whose clock stands still.
func loggingAgent(log *agentLog) options {
	return options{bootstrap: func(r *rig, c *xds.BootstrapConfig) {
		a, err := agent.Start(agent.Config{Dir: r.t.TempDir(), Log: slog.New(slog.NewTextHandler(log, nil)),
			Loopback: true, Now: func() time.Time { return time.Unix(1<<30, 0) }})
		r.must(err)
		r.t.Cleanup(func() { _ = a.Close(); log.check(r.t) })
		c.Agent, c.AgentCluster, r.env = a.Socket, agent.Cluster, a.Environment()
		go a.Follow(r.t.Context(), *c)
	}}
}

func (l *agentLog) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text, text)
}

// judged returns how many requests a policy would have allowed or denied.
func (r *rig) judged(name, verdict string) int {
	sum, _ := sumOf(r.scrape(""),
		"policy_reported_requests_total policy_namespace=shop policy="+name+" verdict="+verdict)
	return int(sum)
}

func TestReportCountsAndLogs(t *testing.T) {
	t.Parallel()
	key, log := newTokenKey(t, "k", jose.ES256), &agentLog{}
	remote, ca := keyServer(t, func() string { return keySet(key) })
	r := start(t, ca+staffAndClients+textMap("keys", keySet(key))+
		protected("address", reporting+nobody)+
		protected("rules.v2", reporting+"rules: [{action: Allow, match: {methods: [GET]}}, "+
			"{action: Deny, match: {methods: [PUT]}}]")+
		protected("jwt", reporting+localJWT("audiences: [orders], forwardToken: false, "+userFromToken)+onlyAnn)+
		protected("any", reporting+"satisfy: Any, skipAuthentication: [{paths: [{prefix: /open}]}], authentication: {"+
			"jwt: {issuer: "+tokenIssuer+", "+remote+"}, basic: {secretRef: {name: staff}, userHeader: X-User}, "+
			"apiKey: {secretRef: {name: clients}}}")+
		protected("limit", reporting+"rateLimits: [{requests: 1, per: Day, "+byUser+"}]")+
		policy("AccessPolicy", "wide", "HTTPRoute/limit", reporting+"rateLimits: [{requests: 9, per: Day}]"),
		loggingAgent(log))
	for _, c := range []struct{ name, request, header, check string }{
		{"address", "GET /x?token=s3cret", "a: b", "addresses"},
		{"rules.v2", "GET /", "a: b", ""},
		{"rules.v2", "PUT /", "a: b", "rules[1]"},
		{"rules.v2", "POST /", "a: b", "rules"},
		{"jwt", "GET /", key.bearer(nil), ""},
		{"jwt", "GET /", "a: b", "authentication.jwt"},
		{"jwt", "GET /", newTokenKey(t, "k", jose.ES256).bearer(nil), "authentication.jwt"},
		{"jwt", "GET /", key.bearer(tokenClaims{"aud": "orders/"}), "audiences"},
		{"jwt", "GET /", key.bearer(tokenClaims{"sub": "eve"}), "claims"},
		{"any", "GET /", key.bearer(nil), ""},
		{"any", "GET /", basicLogin(annsPassword), ""},
		{"any", "GET /", "x-api-key: " + annsKey, ""},
		{"any", "GET /open", "a: b", ""},
		{"any", "GET /", basicLogin("ann:s3cret"), "authentication.basic"},
		{"any", "POST /", "x-api-key: s3cret", "authentication.apiKey"},
		{"limit", "GET /", "a: b", ""},
		{"limit", "GET /", "a: b", "rateLimits"},
	} {
		method, target, _ := strings.Cut(c.request, " ")
		path, _, _ := strings.Cut(target, "?")
		verdict := map[bool]string{true: "allowed", false: "denied"}[c.check == ""]
		entry := fmt.Sprintf("policy=shop/%s check=%s client=127.0.0.1 method=%s host=%[1]s.example path=%[4]s ",
			c.name, c.check, method, path)
		counted, logged := r.judged(c.name, verdict), log.count(entry)
		name, value, _ := strings.Cut(c.header, ": ")
		r.answers("200|> x-user: own\n|> "+strings.ToLower(name)+": "+value+"\n", method+" "+c.name+".example"+target,
			c.header, "x-user: own")
		if r.judged(c.name, verdict) != counted+1 {
			t.Errorf("%+v is not counted as %s", c, verdict)
		}
		if c.check != "" {
			r.until("the log has "+entry, func() bool { return log.count(entry) == logged+1 })
		}
	}
	if n := r.judged("wide", "denied"); n != 0 || log.count("would refuse") != 10 {
		t.Errorf("the wide limit denies %d requests, and %d are logged", n, log.count("would refuse"))
	}

	for range 30 {
		r.answers("200", "GET address.example/")
	}
	if counted, logged := r.judged("address", "denied"), log.count("shop/address"); counted != 31 || logged > 20 {
		t.Errorf("of a flood, %d requests are counted and %d logged", counted, logged)
	}
	r.explainsAsEnvoy(200, "GET address.example/")
	r.explainsAsEnvoy(200, "PUT rules.v2.example/")
	r.explainsAsEnvoy(200, "GET jwt.example/")
}

func TestReportWithoutTheAgent(t *testing.T) {
	t.Parallel()
	r := start(t, staffAndClients+protected("a", reporting+"authentication: {basic: {secretRef: {name: staff}}}"))
	r.answers("200", "GET a.example/", basicLogin(annsPassword))
	if r.judged("a", "denied") != 1 {
		t.Error("the request is not counted as one that would fail")
	}
}

// TestReportSaysWhyItIsIdle: a reporting policy that cannot run closes nothing.
func TestReportSaysWhyItIsIdle(t *testing.T) {
	t.Parallel()
	const twoSteps = loopback + ", rules: [{action: Allow}], rateLimits: [{requests: 999, per: Second}]"
	manifests := protected("broken", reporting+localJWT("")) + route("full") +
		policy("AccessPolicy", "full", "HTTPRoute/full", reporting+nobody) +
		policy("AccessPolicy", "edge", "Gateway/edge", reporting+nobody)
	for i, target := range slices.Concat(slices.Repeat([]string{"HTTPRoute/full"}, 2),
		slices.Repeat([]string{"Gateway/edge"}, 5)) {
		manifests += policy("AccessPolicy", fmt.Sprint("p", i), target, twoSteps)
	}
	r := start(t, manifests)
	r.answers("200", "GET broken.example/")
	r.answers("200", "GET full.example/")
	for name, want := range map[string]string{"broken": "Programmed=False Invalid:", "full": "Programmed=False NotServed:",
		"edge": "Programmed=False NotServed:"} {
		got := r.conditions("AccessPolicy", name) + r.ancestorConditions("AccessPolicy", name)
		if !strings.Contains(got, want) || strings.Contains(got, record.ReasonNotEnforced) {
			t.Errorf("the policy %s says\n%s", name, got)
		}
		status, _ := r.state.PolicyStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindPolicy,
			Name: record.Join("AccessPolicy", name)})
		problems := status.Problems
		for _, a := range status.Ancestors {
			problems = slices.Concat(problems, a.Problems)
		}
		idle := slices.ContainsFunc(problems, func(p record.Problem) bool { return p.Code == "NotReporting" })
		if name != "broken" && !idle {
			t.Errorf("the policy %s has the problems %+v", name, problems)
		}
	}
}

package policytest

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/cluster/member/manifest"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// protected returns the route NAME with a policy NAME that has some fields.
func protected(name, fields string) string {
	return route(name) + policy("AccessPolicy", name, "HTTPRoute/"+name, fields)
}

func TestRules(t *testing.T) {
	t.Parallel()
	r := start(t, protected("a", `rules: [
  {action: Allow, match: {paths: [{exact: /admin/status}], methods: [GET]}},
  {action: Allow, match: {paths: [{prefix: /admin}], addresses: [127.0.0.2]}},
  {action: Deny, match: {paths: [{prefix: /admin/}, {exact: "/users/me:delete"}]}},
  {action: Deny, match: {methods: [GET], headers: [{name: X-Role, anyOf: [guest, a.b]}, {name: X-Flag}]}},
  {action: Allow, match: {methods: [GET, HEAD, POST]}}]`)+protected("closed", "rules: [{action: Deny}]"))
	for line, want := range map[string]int{
		"GET a.example/": 200, "GET a.example/administrator": 200, "GET a.example/admin.css": 200,
		"GET a.example/x/admin": 200, "GET a.example/admin/status": 200, "GET a.example/users/me:delete/x": 200,
		"PUT a.example/": 403, "GET a.example/admin": 403, "GET a.example/ADMIN/x": 403, "GET closed.example/": 403,
		"POST a.example/admin/status": 403, "GET a.example/admin/Status": 403, "GET a.example/admin/status/": 403,
		"GET a.example/users/me:delete/": 403, "GET a.example/admin;x=1/y": 403, "GET a.example/x/..;/admin": 403,
	} {
		r.explainsAsEnvoy(want, line)
	}
	r.answers("403", "GET a.example/users/me%3Adelete?x=1")
	r.answers("200", "GET a.example/?next=/../admin")
	if got := r.statusFrom("127.0.0.2", "PUT a.example/admin/x"); fmt.Sprint(got) != "200" {
		t.Errorf("from the allowed address: %v", got)
	}

	r.explainsAsEnvoy(200, "GET a.example/", "x-role: guest")
	r.explainsAsEnvoy(200, "GET a.example/", "x-role: guests, axb", "x-flag: 1")
	r.explainsAsEnvoy(200, "POST a.example/", "x-role: guest", "x-flag: 1")
	r.explainsAsEnvoy(403, "HEAD a.example/", "x-role: guest", "x-flag: 1")
	for _, roles := range [][]string{{"x-role: GUEST"}, {"x-role: a , guest"}, {"x-role: a", "x-role: guest"},
		{"x-role: guest,\xff"}} {
		r.explainsAsEnvoy(403, "GET a.example/", append(roles, "x-flag: 1")...)
	}

	for line, want := range map[string]string{"PUT a.example/": "no rule of AccessPolicy shop/a allows the request",
		"GET a.example/users/me:delete": "rule 2 of AccessPolicy shop/a denies the request",
		"GET a.example/admin":           "only if the client's address is allowed"} {
		if got := r.explained("", line).String(); !strings.Contains(got, want) {
			t.Errorf("%s: want %s, got %s", line, want, got)
		}
	}
}

func TestHeadersThatContainAText(t *testing.T) {
	t.Parallel()
	const bots = "{headers: [{name: X-Agent, contains: [GPTBot, a.b]}]}"
	r := start(t, protected("deny", "rules: [{action: Deny, match: "+bots+"}, {action: Allow}]")+
		protected("allow", "rules: [{action: Allow, match: "+bots+"}]")+
		protected("skip", localJWT("")+", skipAuthentication: ["+bots+"]")+
		textMap("keys", keySet(newTokenKey(t, "k", jose.ES256)))+
		limited("limit", "{requests: 1, per: Day, match: "+bots+"}"))
	for value, want := range map[string][2]int{"GPTBot": {403, 200}, "Mozilla (GPTBot/1.2)": {403, 200},
		"\xffa.b": {403, 200}, "my gptbot": {403, 403}, "GPT Bot": {200, 403}, "axb": {200, 403}} {
		r.explainsAsEnvoy(want[0], "GET deny.example/", "x-agent: "+value)
		r.explainsAsEnvoy(want[1], "GET allow.example/", "x-agent: "+value)
	}
	r.explainsAsEnvoy(200, "GET deny.example/")
	r.explainsAsEnvoy(403, "GET allow.example/")
	r.explainsAsEnvoy(403, "GET deny.example/", "x-agent: a", "x-agent: GPTBot/1")
	r.answers("200", "GET skip.example/", "x-agent: GPTBot/1")
	r.answers("401", "GET skip.example/", "x-agent: gptbot/1")
	r.admits(3, 3, "GET limit.example/", "x-agent: browser")
	r.admits(1, 3, "GET limit.example/", "x-agent: gptbot/1")
}

func TestRulesWithoutAllowGetANotice(t *testing.T) {
	t.Parallel()
	const deny = "rules: [{action: Deny, match: {paths: [{prefix: /admin}]}}"
	r := start(t, protected("none", deny+"]")+protected("rest", deny+", {action: Allow}]"))
	r.answers("403", "GET none.example/")
	for name, want := range map[string]bool{"none": true, "rest": false} {
		got := r.problems("AccessPolicy", name)
		if slices.ContainsFunc(got, func(p record.Problem) bool {
			return p.Condition == record.ConditionSettingsLimited && p.Field == "rules"
		}) != want {
			t.Errorf("%s: want a notice = %t, got %+v", name, want, got)
		}
	}
}

func TestExplainAsksForNoAddressIfARuleDeniesAll(t *testing.T) {
	t.Parallel()
	r := start(t, protected("a", "addresses: {allow: [127.0.0.1]}, rules: [{action: Allow, match: {methods: [GET]}}]"))
	for line, want := range map[string]bool{"GET a.example/": true, "PUT a.example/": false} {
		if a := r.explained("", line); slices.Contains(a.Requires, explain.AllowedAddress) != want {
			t.Errorf("%s: %s", line, a)
		}
	}
}

func TestRulesOnClaims(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	r := start(t, textMap("keys", keySet(key))+protected("a", localJWT("optional: true")+`, rules: [
  {action: Deny, match: {claims: [{name: sub, anyOf: [eve]}]}},
  {action: Allow, match: {methods: [GET]}},
  {action: Allow, match: {claims: [{name: scope, anyOf: [write]}]}}]`))
	r.explainsAsEnvoy(200, "GET a.example/")
	r.explainsAsEnvoy(403, "PUT a.example/")
	r.answers("403", "PUT a.example/", key.bearer(tokenClaims{"scope": "read"}))
	r.answers("200", "PUT a.example/", key.bearer(tokenClaims{"scope": "read write"}))
	r.answers("403", "GET a.example/", key.bearer(tokenClaims{"sub": "eve"}))
	if a := r.explained("127.0.0.1", "PUT a.example/", key.bearer(nil)); !slices.Equal(a.Requires,
		[]explain.Requirement{explain.Credentials, explain.Claims}) {
		t.Errorf("with a token: %s", a)
	}
}

// forwardedTarget sends a target as it is, which Go's client would not. It returns the one that the backend gets, "" =
// none.
func (r *rig) forwardedTarget(host, target string) (forwarded string) {
	r.t.Helper()
	conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", r.port))
	r.must(err)
	defer conn.Close()
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", target, host)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	r.must(err)
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		_, err = fmt.Fscanf(resp.Body, "GET %s", &forwarded)
		r.must(err)
	}
	return forwarded
}

// lenientPath returns what a backend makes of a target if it decodes it, and ignores case, parameters and padding.
func lenientPath(target string) string {
	target, _ = url.PathUnescape(target)
	target = regexp.MustCompile(`;[^/]*`).ReplaceAllString(strings.ReplaceAll(target, `\`, "/"), "")
	segments := strings.Split(strings.ToLower(target), "/")
	for i, s := range segments {
		segments[i] = strings.TrimRight(s, " \t")
		if segments[i] != ".." {
			segments[i] = strings.TrimRight(segments[i], ". \t")
		}
	}
	return path.Clean(strings.Join(segments, "/")) + "/"
}

// TestNoSpellingOfAPathAvoidsARule, on a Gateway that passes slashes on as they are.
func TestNoSpellingOfAPathAvoidsARule(t *testing.T) {
	t.Parallel()
	r := start(t, "---\napiVersion: fleetgate.io/v1alpha1\nkind: EnvoyFleet\nmetadata: {name: fleet}\n"+
		"spec: {path: {disableMergeSlashes: true, escapedSlashesAction: KeepUnchanged}}\n"+edgeWith(httpListener, "")+
		protected("deny", "rules: [{action: Deny, match: {paths: [{prefix: /admin}]}}, {action: Allow}]")+
		protected("allow", "rules: [{action: Allow, match: {paths: [{prefix: /open}]}}]"))
	d, passed := dice{rand.New(rand.NewPCG(1, 2))}, map[string]int{}
	for range 1500 {
		target := "/" + oneOf(d, "", "open/")
		for i := d.below(4); i >= 0; i-- {
			target += oneOf(d, "admin", "admin", "Admin", "%61dmin", "open", "..", "%2e%2E", ".", "", "\xff") +
				oneOf(d, "", "", "", ";x", "%3Bx", ".", "%20", "%09") + oneOf(d, "/", "/", "//", "%2F", "%5c", `\`)
		}
		for _, host := range []string{"deny.example", "allow.example"} {
			forwarded := r.forwardedTarget(host, target)
			if forwarded == "" {
				continue
			}
			meant := lenientPath(forwarded)
			passed[host]++
			if strings.HasPrefix(meant, "/admin/") ||
				host == "allow.example" && !strings.HasPrefix(meant, "/open/") {
				t.Errorf("%s passes %q on as %q, which means %s", host, target, forwarded, meant)
			}
		}
	}
	if passed["deny.example"] < 100 || passed["allow.example"] < 100 {
		t.Errorf("too few requests pass: %v", passed)
	}
}

func TestRateLimitsForSomeRequests(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	const logins = "{requests: 1, per: Day, match: {methods: [POST], paths: [{exact: /login}]}"
	r := start(t, textMap("keys", keySet(key))+limited("one", logins+"}")+
		limited("mixed", logins+", "+byUser+"}, {requests: 5, per: Day, "+byUser+"}")+
		protected("plans", localJWT("")+", rateLimits: [{requests: 2, per: Day, by: {type: Claim, name: sub}, "+
			"match: {claims: [{name: plan, anyOf: [free]}]}}]"))
	r.admits(10, 10, "GET one.example/login")
	if asked := r.statSum("ext_authz.limits.ok"); asked != 0 {
		t.Errorf("the limiter was asked about %d requests that no limit counts", asked)
	}
	r.admits(1, 3, "POST one.example/login")
	r.admits(0, 1, "POST one.example/LOGIN/")
	r.admits(10, 10, "POST one.example/other")

	r.admits(1, 1, "POST mixed.example/login", "X-User: a")
	r.admits(4, 10, "GET mixed.example/", "X-User: a")
	r.admits(2, 2, "GET mixed.example/", "X-User: b")
	r.admits(1, 2, "POST mixed.example/login", "X-User: b")

	r.admits(2, 5, "GET plans.example/", key.bearer(tokenClaims{"plan": "free", "sub": "a"}))
	r.admits(5, 5, "GET plans.example/", key.bearer(tokenClaims{"plan": "paid", "sub": "a"}))
}

func TestGlobalRateLimitsForSomeRequests(t *testing.T) {
	t.Parallel()
	service := startLimitService(t)
	address := fmt.Sprint("grpc://127.0.0.1:", service.port)
	both := []*rig{start(t, "", andAgent(usingLimits(t, "east", "", address))),
		start(t, "", usingLimits(t, "west", "", address))}
	const logins = "{requests: 1, per: Day, match: {paths: [{exact: /login}]}}"
	requests := func(line string) string {
		return statuses(both, line) + statuses(both, line+"login") + statuses(both, line)
	}
	counted(both, globally(logins), "200 200 200 429 200 200 ", requests)
	if asked := both[0].statSum("ratelimit.ok"); asked > int(both[0].index)-1 {
		t.Errorf("the service was asked %d times, also about requests that no limit counts", asked)
	}
	counted(both, globally(logins+", {requests: 4, per: Day}"), "200 200 200 429 200 429 ", requests)
	counted(both, globally(logins+", {requests: 9, per: Day, match: {methods: [GET]}}"), "200 200 200 429 200 200 ",
		requests)
}

func TestRulesCloseStreams(t *testing.T) {
	r := compiledOnly(t, "c1", streamGateway(5432, 443)+streamRoute("TCPRoute", "db", "", "web")+
		policy("AccessPolicy", "edge", "Gateway/edge", "rules: [{action: Allow}]")).assembled()
	a, err := explain.Gateway(r.state, record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindGateway,
		Name: "edge"}, explain.Probe{URL: &url.URL{Scheme: "tcp", Host: "db.example:5432"}})
	if err != nil || !strings.Contains(a.String(), "rules need HTTP") {
		t.Errorf("%s (%v)", a, err)
	}
}

func TestBadRulesCloseTheRoute(t *testing.T) {
	t.Parallel()
	deny := func(match string) string { return "rules: [{action: Deny, match: {" + match + "}}, {action: Allow}]" }
	r := start(t, route("a"))
	for _, c := range [][2]string{
		{deny("paths: [{prefix: /a/../b}]"), "rules: entry 0: paths[0]: no request has the path"},
		{deny("paths: [{exact: /a//b}]"), "no request has the path"},
		{deny("headers: [{name: Host}]"), `headers[0]: "Host" cannot be matched`},
		{deny(`addresses: [":::"]`), "is no address or range"},
		{"rateLimits: [{requests: 1, per: Day, match: {headers: [{name: host}]}}]", "rateLimits: entry 0: match:"},
		{localJWT("from: [{cookie: id}], optional: true, claimHeaders: [{claim: a, header: Authorization}]"), "forge"},
	} {
		fields, want := c[0], c[1]
		r.apply(policy("AccessPolicy", "a", "HTTPRoute/a", fields))
		r.becomes("500", "GET a.example/")
		if got := r.conditions("AccessPolicy", "a"); !strings.Contains(got, want) {
			t.Errorf("%s: want %s, got\n%s", fields, want, got)
		}
	}
}

func TestSchemaOfRulesAndWays(t *testing.T) {
	t.Parallel()
	const (
		basic, claims = "basic: {secretRef: {name: s}}", "{claims: [{name: a, anyOf: [b]}]}"
		jwt           = "jwt: {issuer: i, keys: {url: 'https://a'}"
	)
	for _, c := range [][2]string{
		{"rules: []", "rules"},
		{"rules: [{action: Deny, match: {paths: [/admin]}}]", "its fields are: exact, prefix"},
		{"rules: [{action: Allow}, {action: Deny, match: {methods: [PUT]}}]", "never reached: put it last"},
		{"rules: [{action: Deny}, {action: Allow}]", "never reached: put it last"},
		{"rules: [{action: Allow, match: {headers: [{name: a, anyOf: [b], contains: [c]}]}}]", "either anyOf or"},
		{"rules: [{action: Deny, match: {}}]", "match"},
		{"rules: [{action: Deny, match: {paths: [{prefix: /a/*}]}}]", "write prefix: /admin"},
		{"rules: [{action: Deny, match: {paths: [{exact: a}]}}]", "begins with a slash"},
		{"rules: [{action: Deny, match: {headers: [{name: a, value: b}]}}]", "like anyOf: [a, b]"},
		{localJWT("") + ", claims: [{name: a, values: [b]}]", "like anyOf: [a, b]"},
		{"rules: [{action: Deny, match: {paths: [{exact: /%61}]}}]", "exact"},
		{"rules: [{action: Deny, match: {methods: [get]}}]", "in upper case"},
		{"rules: [{action: Deny, match: " + claims + "}]", "claims needs authentication"},
		{"public: true, rules: [{action: Allow}]", "only public: true"},
		{"public: true, mode: Report", "no mode Report"},
		{asksRefuser + ", mode: Report", "no mode Report"},
		{nobody + ", satisfy: Any", "need authentication"},
		{nobody + ", skipAuthentication: [{methods: [GET]}]", "need authentication"},
		{localJWT("") + ", skipAuthentication: [" + claims + "]", "has no claims"},
		{"authentication: {" + basic + ", " + jwt + "}}", "need satisfy: Any"},
		{"satisfy: Any, authentication: {" + basic + ", " + jwt + ", optional: true}}", "cannot be combined"},
		{"authentication: {" + jwt + ", otherIssuers: [{issuer: i, keys: {url: 'https://b'}}]}}", "repeats issuer"},
	} {
		file := manifest.Options{Namespace: "shop"}.Parse("test.yaml", []byte(policy("AccessPolicy", "a", "", c[0])))
		if got := fmt.Sprintf("%+v", file.Problems); !strings.Contains(got, c[1]) {
			t.Errorf("%s: want %s, got %s", c[0], c[1], got)
		}
	}
}

// TestRulesAndWaysAreClosedUntilTheUpgradeIsFinished, with records that the earlier level can read.
func TestRulesAndWaysAreClosedUntilTheUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	all := map[string]string{
		"rules":    "rules: [{action: Allow}]",
		"satisfy":  "satisfy: Any, " + localJWT(""),
		"skip":     "skipAuthentication: [{methods: [GET]}], " + localJWT(""),
		"optional": localJWT("optional: true"),
		"issuers":  localJWT("otherIssuers: [{issuer: b, keys: {configMapRef: {name: keys}}}]"),
		"mode":     "mode: Report, " + nobody,
		"limits":   "rateLimits: [{requests: 9, per: Day, match: {methods: [PUT]}}]",
	}
	manifests := textMap("keys", keySet(key))
	for name, fields := range all {
		manifests += protected(name, fields)
	}
	r := start(t, manifests, beforeAccessRules)
	for name := range all {
		r.answers("500", "GET "+name+".example/", key.bearer(nil))
		if got := r.conditions("AccessPolicy", name); !strings.Contains(got, "needs format level 8") {
			t.Errorf("the policy %s says\n%s", name, got)
		}
	}
	for k, c := range r.records {
		if level := record.Needs(k.Kind, c.Cur.Payload); level >= format.AccessRules {
			t.Errorf("%v needs level %d", k, level)
		}
	}
	r.commit(r.compiler.SetLevel(format.AccessRules))
	for name := range all {
		r.becomes("200", "GET "+name+".example/", key.bearer(nil))
	}
}

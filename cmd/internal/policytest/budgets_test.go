package policytest

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// listOf returns n texts with commas between them.
func listOf(n int, text func(i int) string) string {
	each := make([]string, n)
	for i := range each {
		each[i] = text(i)
	}
	return strings.Join(each, ", ")
}

// crawlerRules returns 31 rules that deny 16 crawlers each, in some conditions.
func crawlerRules(conditions int) string {
	return "rules: [" + listOf(31, func(rule int) string {
		return "{action: Deny, match: {headers: [" + listOf(conditions, func(c int) string {
			texts := listOf(16, func(i int) string { return fmt.Sprintf("Crawler%d-%d-%dBot", rule, c, i) })
			if c < conditions-1 { // a stranger meets all conditions but the last
				texts = strings.Replace(texts, fmt.Sprintf("Crawler%d-%d-15Bot", rule, c), "stranger", 1)
			}
			return "{name: User-Agent, contains: [" + texts + "]}"
		}) + "]}}"
	}) + ", {action: Allow}]"
}

// hostMatching returns a route for a host whose rule has some matches.
func hostMatching(name, host string, n int, match func(i int) string) string {
	return strings.Replace(routeWithRules(name, "{matches: ["+listOf(n, match)+"], "+toWeb+"}"), name+".example",
		host+".example", 1)
}

func regexPath(format string) func(int) string {
	return func(i int) string { return fmt.Sprintf("{path: {type: RegularExpression, value: '"+format+"'}}", i) }
}

// ofTenant moves objects into the namespace tenant, whose routes the listener of openEdge accepts.
func ofTenant(manifests string) string {
	return strings.NewReplacer("metadata: {", "metadata: {namespace: tenant, ",
		"parentRefs: [{name: edge}]", "parentRefs: [{name: edge, namespace: shop}]").Replace(manifests)
}

var openEdge = edgeWith("{name: http, port: $PORT, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}", "") +
	fleetWith("")

// copying returns a tenant's route with 64 matches for some hosts, and its policy.
func copying(name string, hosts int) string {
	hostnames := listOf(hosts, func(i int) string { return fmt.Sprintf("%s%d.example", name, i) })
	route := hostMatching(name, name, 64, func(i int) string { return fmt.Sprintf("{path: {value: /%d}}", i) })
	return ofTenant(strings.Replace(route, name+".example", hostnames, 1) + policy("AccessPolicy", name,
		"HTTPRoute/"+name, "authentication: {basic: {secretRef: {name: staff}}}, "+
			"rateLimits: [{requests: 9, per: Second}]"))
}

func routeKey(namespace, name string) record.Key {
	return record.Key{Cluster: "c1", Namespace: namespace, Kind: record.KindRoute, Name: "HTTPRoute/" + name}
}

// whyClosed returns what the status of a route says about its not being served.
func (r *rig) whyClosed(namespace, name string) string {
	status, _ := r.state.RouteStatus(routeKey(namespace, name))
	return status.Parents[0].Closed
}

func TestExpressionsOfAHostAreBounded(t *testing.T) {
	t.Parallel()
	manifests := openEdge + ofTenant(idleService) + hostMatching("slow", "slow", 1, regexPath("/.*a.{600}x%d")) +
		hostMatching("guarded", "guarded", 1, regexPath("/admin/.*a.{600}x%d")) + hostMatching("rest", "guarded", 1,
		func(int) string { return "{path: {value: /}}" }) +
		policy("AccessPolicy", "guarded", "HTTPRoute/guarded", denying("/x")) +
		protected("crawlers", crawlerRules(1)) + protected("many", crawlerRules(8)) +
		ofTenant(hostMatching("other", "wide", 1, regexPath("/.*/other%d")))
	manifests += routeWithRules("large", "{matches: ["+listOf(64, regexPath("/%d"))+"], "+toWeb+"}",
		"{matches: ["+regexPath("/.*a.{600}x%d")(0)+"], "+toWeb+"}") // Nothing is left of its host's tree.
	for i := range 5 { // Each has 64 expressions. Only those of wide share a prefix.
		manifests += hostMatching(fmt.Sprint("wide", i), "wide", 64, regexPath(fmt.Sprint("/.*/", i, "-%d"))) +
			hostMatching(fmt.Sprint("api", i), "api", 64, regexPath(fmt.Sprint("(?i)/api/", i, "-%d/[^/]+/orders")))
	}
	r := start(t, manifests, atLevel(format.RequestBudgets-1))
	r.answers("200", "GET wide.example/a/4-0")
	r.answers("200", "GET many.example/")
	for name, want := range map[string]bool{"slow": true, "wide3": false, "wide4": true, "api4": false} {
		if r.state.ExceedsBudgets(routeKey("shop", name)) != want || r.whyClosed("shop", name) != "" {
			t.Errorf("before the upgrade is finished, %s is foreseen as %v: %q", name, !want, r.whyClosed("shop", name))
		}
	}

	r.commit(r.compiler.SetLevel(format.RequestBudgets))
	r.becomes("404", "GET wide.example/a/4-0")
	r.becomes("500", "GET many.example/")
	r.answers("404", "GET large.example/1")
	r.answers("404", "GET slow.example/a"+strings.Repeat("b", 600)+"x0")
	r.answers("403", "GET crawlers.example/", "user-agent: \xff a crawler30-0-15bot/1")
	for line, status := range map[string]int{"wide.example/a/3-63": 200, "api.example/API/4-63/7/orders": 200,
		"wide.example/a/4-0": 404, "guarded.example/admin/x": 500, "guarded.example/": 200, "crawlers.example/": 200} {
		r.explainsAsEnvoy(status, "GET "+line)
	}
	why := r.whyClosed("shop", "wide4")
	if !strings.Contains(why, "256 scans") || r.whyClosed("tenant", "other") != "" {
		t.Errorf("the newest route says %q, and that of another namespace %q", why, r.whyClosed("tenant", "other"))
	}
	r.mentions(r.explained("127.0.0.1", "GET guarded.example/admin/x").Outcomes[0].Reason, "256 scans")
	r.mentions(r.whyClosed("shop", "slow"), `"/.*a.{600}x0" takes`)
	r.apply(ofTenant(hostMatching("same", "wide", 1, regexPath("/.*/4-%d"))))
	r.becomes("503", "GET wide.example/a/4-0") // The tenant's Service has no backend.
	if status, _ := r.state.RouteStatus(routeKey("tenant", "same")); status.Parents[0].Overruled != "" {
		t.Errorf("a route that gets its requests says %q", status.Parents[0].Overruled)
	}
	if got := r.conditions("AccessPolicy", "many"); !strings.Contains(got, "248 scans") {
		t.Errorf("the policy says\n%s", got)
	}
	r.remove("HTTPRoute", "wide0")
	r.becomes("200", "GET wide.example/a/4-0")
}

// idleService is the Service web without a backend.
var idleService = serviceAt("web", 1)

func TestCopiesOfANamespaceAreBounded(t *testing.T) {
	t.Parallel()
	r := start(t, openEdge+ofTenant(staffAndClients+idleService)+copying("a", 7)+copying("b", 4)+copying("c", 1),
		andAgent(atLevel(format.RequestBudgets-1)))
	r.answers("401", "GET b0.example/1")
	if r.state.ExceedsBudgets(routeKey("tenant", "a")) || !r.state.ExceedsBudgets(routeKey("tenant", "b")) {
		t.Error("only the route b should be foreseen to exceed the budget")
	}
	r.commit(r.compiler.SetLevel(format.RequestBudgets))
	r.becomes("500", "GET b0.example/1")
	r.answers("401", "GET a6.example/1")
	r.answers("401", "GET c0.example/1")
	if why := r.whyClosed("tenant", "b"); !strings.Contains(why, "too many copies") {
		t.Errorf("the route says %q", why)
	}
	r.apply(copying("a", 2))
	r.becomes("401", "GET b3.example/1")
}

// leastCPU returns Envoy's CPU time for a request, in the cheapest of three rounds. A round lasts until the time can be
// told. It also returns the status.
func (r *rig) leastCPU(line string, headers ...string) (least time.Duration, status string) {
	for round := range 3 {
		before, used, n := r.envoyUsage().CPU, time.Duration(0), 0
		for ; used < time.Duration(size(10, 3))*time.Millisecond; used, n = r.envoyUsage().CPU-before, n+1 {
			status, _, _ = strings.Cut(send(r.request(line, "", headers...)), "\n")
		}
		if each := used / time.Duration(n); round == 0 || each < least {
			least = each
		}
	}
	return least, status
}

// drain answers without repeating the request.
var drain = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})

// costlyTenant draws the settings of the host x.example, and the long requests that suit them.
type costlyTenant struct{ *rand.Rand }

func (c costlyTenant) pick(each ...string) string { return each[c.IntN(len(each))] }

func (c costlyTenant) text(n int) string {
	alphabet, out := c.pick("a", "ab", "ab", "ab/", "ab-.", "ab,"), make([]byte, n)
	for i := range out {
		out[i] = alphabet[c.IntN(len(alphabet))]
	}
	return "a" + strings.NewReplacer("//", "/a", "..", ".a").Replace(string(out)) + "a"
}

func (c costlyTenant) expression() string {
	n := 1 << c.IntN(10)
	return c.pick(".*", ".*", "[^/]+", fmt.Sprintf(".*a.{%d}", n), fmt.Sprintf("(?i).*[ab].{0,%d}", n),
		fmt.Sprintf(`.*\b.{%d}`, n), strings.Repeat("(.*)a", min(n, 64)), fmt.Sprintf("(a|ab|b.{%d})*", min(n, 256)))
}

func (c costlyTenant) match(expr string) func(int) string {
	shape := c.pick("{path: {type: RegularExpression, value: '/%sx%d'}}",
		"{path: {type: RegularExpression, value: '/%sx%d'}}",
		"{headers: [{name: x-long, type: RegularExpression, value: '%sx%d'}]}",
		"{queryParams: [{name: q, type: RegularExpression, value: '%sx%d'}]}")
	return func(i int) string { return fmt.Sprintf(shape, expr, i) }
}

func (c costlyTenant) rules() string {
	conditions, field, length := 1+c.IntN(4), c.pick("contains", "contains", "anyOf"), 1<<c.IntN(8)
	return "rules: [" + listOf(1+c.IntN(31), func(int) string {
		return "{action: Deny, match: {" + c.pick("", "paths: [{prefix: /ab/ba}], ") + "headers: [" +
			listOf(conditions, func(int) string {
				texts := listOf(16, func(int) string { return "'" + c.text(length) + "x'" })
				return "{name: x-long, " + field + ": [" + texts + "]}"
			}) + "]}}"
	}) + ", {action: Allow}]"
}

// costlyRoutes is the number of routes that a tenant draws beside its last one.
const costlyRoutes = 6

func (c costlyTenant) manifests() (out string) {
	for i := range costlyRoutes {
		out += hostMatching(fmt.Sprint("x", i), "x", 1<<c.IntN(7), c.match(c.expression()))
	}
	return out + routeWithRules("x", "{"+withFilters("x")+", "+toWeb+"}") +
		policy("RouteFilter", "x", "", "regexRewrite: {pattern: '/("+c.expression()+")', replacement: /$1}") +
		policy("AccessPolicy", "x", "HTTPRoute/x", c.rules())
}

// maxCostRatio bounds Envoy's CPU time for a request, as a multiple of that for the same request to a plain route.
const maxCostRatio = 200

// TestMeasureCostlyTenants draws expensive settings and long requests. The worst ratio is about 25, and above 1,000
// without the budgets.
func TestMeasureCostlyTenants(t *testing.T) {
	t.Parallel()
	r := start(t, route("plain"))
	r.apply(r.service("web", drain))
	worst := 0.0
	for seed := range uint64(size(60, 3)) {
		c, marker := costlyTenant{rand.New(rand.NewPCG(seed, 0))}, fmt.Sprint("GET marker.example/", seed)
		r.apply(c.manifests() + hostMatching("marker", "marker", 1, func(int) string {
			return fmt.Sprintf("{path: {type: Exact, value: /%d}}", seed)
		}))
		r.becomes("200", marker)
		long := c.text(90_000)
		for _, q := range [][]string{{"/" + long}, {"/?q=" + long}, {"/", "x-long: " + long}} {
			plain, _ := r.leastCPU("GET plain.example"+q[0], q[1:]...)
			costly, status := r.leastCPU("GET x.example"+q[0], q[1:]...)
			ratio := float64(costly) / float64(plain)
			worst = max(worst, ratio)
			if ratio > maxCostRatio || status == "error" {
				t.Errorf("seed %d: %.20q gets %s, and takes %v in place of %v", seed, q, status, costly, plain)
			}
			if ratio == worst {
				t.Logf("seed %d: %.20q takes %v, which is %.0f times %v", seed, q, costly, ratio, plain)
			}
		}
	}
}

// TestMeasureCostlySettings logs Envoy's CPU time for settings that once took it seconds.
func TestMeasureCostlySettings(t *testing.T) {
	t.Parallel()
	r := start(t, openEdge+route("plain")+protected("one", crawlerRules(1))+protected("eight", crawlerRules(8))+
		hostMatching("paths", "paths", 32, regexPath("/.*a.{600}x%d")), withAgent)
	r.apply(r.service("web", drain))
	c := costlyTenant{rand.New(rand.NewPCG(1, 0))}
	path, agent := "/", "user-agent: "+strings.Repeat("c", 60_000)+" stranger"
	for range 2000 {
		path += c.pick("a", "b")
	}
	for _, q := range [][]string{{"plain.example/", agent}, {"one.example/", agent}, {"eight.example/", agent},
		{"plain.example" + path}, {"paths.example" + path}} {
		used, status := r.leastCPU("GET "+q[0], q[1:]...)
		t.Logf("%.20q: %s in %v", q, status, used)
	}
	for _, hosts := range []int{0, size(9, 1), 16} {
		if hosts > 0 {
			r.apply(ofTenant(staffAndClients+idleService) + copying("a", hosts))
		}
		t.Logf("a change of another route, beside a policy for %d hostnames: %v", hosts, r.medianCPU(func(round int) {
			path := fmt.Sprintf("/%d-%d", hosts, round)
			r.apply(hostMatching("other", "other", 1, func(int) string { return "{path: {value: " + path + "}}" }))
			r.becomes("200", "GET other.example"+path)
		}))
	}
}

package policytest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// withRollouts adds what the leader writes in the end for the global policies among some records.
func (r *rig) withRollouts(out translate.Output) translate.Output {
	keyOf := func(k record.Key) record.Key {
		return record.Key{Kind: record.KindGlobal, Name: strings.TrimPrefix(k.Name, "AccessPolicy/")}
	}
	for _, put := range out.Puts {
		var p record.Policy
		if put.Key.Kind == record.KindPolicy && record.Unmarshal(put.Payload, &p) == nil && p.Global != nil &&
			p.Global.ID != "" {
			payload, err := record.Marshal(record.GlobalRollout{Source: put.Key, Newest: *p.Global})
			r.must(err)
			out.Puts = append(out.Puts, translate.Put{Key: keyOf(put.Key), Payload: payload})
		}
	}
	for _, k := range out.Deletes {
		if k.Kind == record.KindPolicy {
			out.Deletes = append(out.Deletes, keyOf(k))
		}
	}
	return out
}

func everywhere(name, fields string) string {
	return policy("AccessPolicy", name, "", "global: {}, "+fields)
}

func denying(prefix string) string {
	return "rules: [{action: Deny, match: {paths: [{prefix: " + prefix + "}]}}, {action: Allow}]"
}

// globalFeature meets the other features. The trials of an Envoy share it, so it refuses only what no other sends.
var globalFeature = &pairFeature{name: "global", add: func(tr *trial, d dice) func() {
	const selector = "{matchExpressions: [{key: a, operator: NotIn, values: [b]}], matchLabels: {%s}}"
	spec := d.fields("AccessPolicy", "global: {until: '2200-01-01T00:00:00Z', emergency: $, soakSeconds: $, "+
		"maxRefusedPercent: $, clusterSelector: "+fmt.Sprintf(selector, "fleetgate.io/cluster: c1")+
		", gatewaySelector: "+fmt.Sprintf(selector, "")+"}, addresses: {deny: [127.0.0.66]}, rules: [{action: Deny, "+
		"match: {headers: [{name: x-exploit, anyOf: ["+tr.name+"]}]}}, {action: Allow}]")
	tr.others = append(tr.others, objectOfKind("AccessPolicy", tr.name+"-global", spec))
	return func() {
		tr.refuses(http.StatusForbidden, tr.base.at("127.0.0.66"))
		tr.refuses(http.StatusForbidden, tr.base.with("x-exploit: "+tr.name))
	}
}}

// TestGlobalPolicyComesFirst: no policy of a member lifts it, and a filter that pauses skips no later one.
func TestGlobalPolicyComesFirst(t *testing.T) {
	t.Parallel()
	log := &agentLog{}
	r := start(t, protected("a", "public: true")+policy("AccessPolicy", "open", "Gateway/edge/http", "public: true")+
		everywhere("block", denying("/admin")), loggingAgent(log))
	r.answers("403", "GET a.example/admin")
	for _, line := range []string{"GET a.example/ADMIN/x", "GET a.example/x/../admin", "GET unknown.example/admin"} {
		r.explainsAsEnvoy(403, line)
	}
	r.explainsAsEnvoy(200, "GET a.example/")
	r.answers("403", "GET a.example/admin", "Connection: upgrade", "Upgrade: websocket")

	r.apply(everywhere("trial", reporting+denying("/tried")) + everywhere("a-limit", denying("/late")+
		", rateLimits: [{requests: 2, per: Day, match: {methods: [PUT]}}, {requests: 10000000, per: Second}]"))
	r.becomes("403", "GET a.example/late")
	r.answers("200", "GET a.example/tried")
	r.until("the agent logs the request", func() bool { return log.count("policy=shop/trial check=rules[0]") == 1 })
	if n := r.judged("trial", "denied"); n != 1 {
		t.Errorf("%d requests are counted as denied, want 1", n)
	}
	if got := statuses([]*rig{r, r, r}, "PUT a.example/admin") + statuses([]*rig{r, r, r}, "PUT a.example/"); got !=
		"403 403 403 200 200 429 " {
		t.Errorf("blocked requests must not use up the limit, but the answers are %s", got)
	}
	r.remove("AccessPolicy", "block")
	r.becomes("200", "GET a.example/admin")
	r.answers("429", "PUT a.example/")
}

// TestEachGlobalPolicyCountsWhatItRefuses, whichever of its checks come first and last.
func TestEachGlobalPolicyCountsWhatItRefuses(t *testing.T) {
	t.Parallel()
	const ranges = "addresses: {deny: [192.0.2.1]}, "
	const limit = "rateLimits: [{requests: 1, per: Day, match: {methods: [%s]}}]"
	r := start(t, route("a")+everywhere("a", denying("/a"))+everywhere("a.first", ranges+denying("/b"))+
		everywhere("c", reporting+denying("/c"))+everywhere("d", fmt.Sprintf(limit, "PUT"))+
		everywhere("e", ranges+denying("/e")+", "+fmt.Sprintf(limit, "POST")), loggingAgent(&agentLog{}))
	r.becomes("200", "GET a.example/")
	counter := traffic.NewRecentCounter(http.DefaultTransport, fmt.Sprint("http://127.0.0.1:", r.admin))
	counts := func() map[string]traffic.Passage {
		out := map[string]traffic.Passage{}
		for _, name := range []string{"a", "a.first", "c", "d", "e"} {
			r.until("Envoy lists its counters", func() bool {
				c := counter.Answer(traffic.Query{Policy: "shop/" + name}).Policy
				if c != nil {
					out[name] = c.Enforced.Plus(c.Reported)
				}
				return c != nil
			})
		}
		return out
	}
	before := counts()
	for _, line := range []string{"GET /a", "GET /b", "GET /c", "GET /e", "PUT /", "PUT /", "POST /", "POST /"} {
		statuses([]*rig{r}, strings.Replace(line, "/", "a.example/", 1))
	}
	after := counts()
	for name, want := range map[string]traffic.Passage{"a": {Reached: 8, Passed: 7}, "a.first": {Reached: 7, Passed: 6},
		"c": {Reached: 6, Passed: 5}, "d": {Reached: 6, Passed: 5}, "e": {Reached: 5, Passed: 3}} {
		if after[name] != before[name].Plus(want) {
			t.Errorf("policy %s goes from %+v to %+v, want an increase of %+v", name, before[name], after[name], want)
		}
	}
}

func TestGlobalPolicyCountsAcrossClusters(t *testing.T) {
	t.Parallel()
	address := fmt.Sprint("grpc://127.0.0.1:", startLimitService(t).port)
	east := start(t, "", andAgent(usingLimits(t, "east", "", address))) // It must name counters as the limiter does.
	west := start(t, "", usingLimits(t, "west", "", address))
	name := ""
	counted([]*rig{east, west}, func(attempt string) string {
		name = attempt
		return route(name) + everywhere("limit", denying("/"+name)+", rateLimits: [{requests: 3, per: Day, "+
			"scope: Global, match: {headers: [{name: x-attempt, anyOf: ["+name+"]}]}}]")
	}, "200 200 200 429 200 ", func(line string) string {
		east.becomes("403", line+name)
		west.becomes("403", line+name)
		return statuses([]*rig{east, west, east, west}, line, "x-attempt: "+name) + statuses([]*rig{west}, line)
	})
	asked := func() int { return west.statSum("ratelimit.ok") + west.statSum("ratelimit.error") }
	before := asked()
	west.answers("200", "GET "+name+".example/")
	if asked() != before {
		t.Error("the service is asked about a request that no limit selects")
	}
}

// TestGlobalPolicyOfStreams: they refuse its addresses, ignore its rules, and keep their connections.
func TestGlobalPolicyOfStreams(t *testing.T) {
	t.Parallel()
	tcp := freeport.Take(t)
	r := start(t, streamGateway(tcp, freeport.Take(t))+serviceAt("greeter", greeter(t))+
		streamRoute("TCPRoute", "db", "", "greeter"))
	kept, err := dialFrom("127.0.0.3", tcp)
	r.must(err)
	defer kept.Close()
	answers := bufio.NewReader(kept)
	_, err = answers.ReadString('\n')
	r.must(err)
	r.apply(everywhere("block", "addresses: {deny: [127.0.0.2]}, "+denying("/")))
	r.until("only the other client enters", func() bool { return !greets("127.0.0.2", tcp) && greets("127.0.0.3", tcp) })
	r.remove("AccessPolicy", "block")
	r.until("the block has ended", func() bool { return greets("127.0.0.2", tcp) })
	fmt.Fprintln(kept, "still here")
	_, err = answers.ReadString('\n')
	r.must(err)
}

// TestGlobalPolicyAmongChangingTenants makes random changes of tenants and of policies together. The connection manager
// of a tenant is an Extension itself, and outlives its filter chain. Envoy survives that, no tenant ever serves
// a blocked request, and no connection closes.
func TestGlobalPolicyAmongChangingTenants(t *testing.T) {
	t.Parallel()
	certificate, secret := selfSigned(t, "a")
	r := start(t, secret+fleetWith("http3: {}")+edgeWith(httpsListener, "")+tenantWithHTTPS("stays", "a")+
		everywhere("block", denying("/never")), withAgent)
	var dialed atomic.Int32
	tcp := &http.Transport{TLSClientConfig: clientOf("stays"), MaxConnsPerHost: 1,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			dialed.Add(1)
			return new(net.Dialer).DialContext(ctx, network, address)
		}}
	random := rand.New(rand.NewPCG(1, 0))
	for step := range size(300, 25) {
		tenant, path := fmt.Sprint("t", random.IntN(5)), fmt.Sprint("/p", step)
		r.remove("ListenerSet", fmt.Sprint("t", random.IntN(5)))
		more := oneOf(dice{random}, "", ", rateLimits: [{requests: 10000000, per: Second, scope: Global}]")
		r.commit(r.compiler.Apply(r.parse(tenantWithHTTPS(tenant, "a") + everywhere("changing", denying(path)+more) +
			everywhere("trial", reporting+oneOf(dice{random}, nobody, loopback)))))
		fresh := &http.Transport{TLSClientConfig: clientOf(tenant), DisableKeepAlives: true}
		r.until(tenant+" is served", func() bool {
			if got := r.sendBy(fresh, "GET "+tenant+".example/never"); matches(got, "200") || matches(got, "500") {
				t.Fatalf("step %d: a blocked request gets\n%s", step, got)
			}
			return matches(r.sendBy(fresh, "GET "+tenant+".example/"), "200")
		})
		r.becomesBy(fresh, "403", "GET "+tenant+".example"+path)
		r.becomesBy(tcp, "403", "GET stays.example"+path)
		r.becomesBy(tcp, "200", "GET stays.example/")
	}
	r.apply(everywhere("last", reporting+nobody))
	r.until("the reports of a tenant are counted", func() bool {
		return matches(r.sendBy(tcp, "GET stays.example/"), "200") && r.judged("last", "denied") > 0
	})
	r.becomesBy(r.quicTo("stays", certificate), "403", "GET stays.example/never")
	if n := dialed.Load(); n != 1 {
		t.Errorf("a tenant that did not change needed %d connections", n)
	}
}

// TestRejectedGlobalPolicyBlamesNoTenant: Envoy keeps the version that it has, and rejects the new one each time.
func TestRejectedGlobalPolicyBlamesNoTenant(t *testing.T) {
	t.Parallel()
	_, secret := selfSigned(t, "a")
	r := start(t, secret+fleetWith("")+edgeWith(httpsListener, "")+route("a")+tenantWithHTTPS("tenant", "a")+
		everywhere("block", denying("/old")))
	out := r.compiler.Apply(r.parse(everywhere("block", denying("/qqq"))))
	out.Puts[0].Payload = bytes.ReplaceAll(out.Puts[0].Payload, []byte("qqq"), []byte("((("))
	r.commit(out)
	bad, _ := r.state.Resource(r.fleet(), resource.Extension, envoy.GlobalFilter)
	rejectsOnlyThat := func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.report.Rejected) == 1 && r.report.Rejected[0].Version == bad.Version
	}
	r.until("Envoy rejects the Extension", rejectsOnlyThat)
	r.server.Apply([]xds.Update{{Fleet: r.fleet(), Index: r.index,
		Resources: []resource.Resource{{Type: bad.Type, Name: bad.Name}}}})
	r.until("the server has forgotten that", func() bool { return !rejectsOnlyThat() })
	r.server.Apply([]xds.Update{{Fleet: r.fleet(), Index: r.index, Resources: []resource.Resource{bad}}})
	r.until("Envoy rejects it again", rejectsOnlyThat)
	blocks := func(path string) {
		for _, name := range []string{"a", "tenant"} {
			r.becomesBy(&http.Transport{TLSClientConfig: clientOf(name)}, "403", "GET "+name+".example"+path)
		}
	}
	blocks("/old")
	r.commit(r.compiler.Apply(r.parse(everywhere("block", denying("/new")))))
	blocks("/new")
	r.until("the rejection is over", func() bool { return !rejectsOnlyThat() })
	r.apply(strings.Replace(tenantWithHTTPS("tenant", "a"), "rules: [{", "rules: [{matches: [{path: {value: /a}}], ", 1))
	r.becomesBy(&http.Transport{TLSClientConfig: clientOf("tenant")}, "404", "GET tenant.example/new")
}

// TestMeasureGlobalPolicy measures what a global policy adds to a request over TLS, and to an Envoy with many tenants.
func TestMeasureGlobalPolicy(t *testing.T) {
	_, secret := selfSigned(t, "a")
	var tenants strings.Builder
	n := size(2000, 2)
	for i := range n {
		tenants.WriteString(tenantWithHTTPS(fmt.Sprint("t", i), "a"))
	}
	manifests := secret + fleetWith("") + edgeWith(httpsListener, "") + tenants.String()
	without := start(t, manifests, options{compiler: func(c *translate.Config) { c.Level = format.GlobalPolicies - 1 }})
	r, client := start(t, manifests), &http.Transport{TLSClientConfig: clientOf("t1")}
	requests := func(r *rig) float64 {
		before := r.envoyUsage().CPU
		for range size(200, 1) {
			r.becomesBy(client, "200", "GET t1.example/")
		}
		return float64(max(r.envoyUsage().CPU-before, 1))
	}
	var ranges []string
	for i := range 256 {
		ranges = append(ranges, fmt.Sprintf("10.%d.0.0/24", i))
	}
	for _, c := range [][2]string{{"no policy", ""}, {"one range", "addresses: {deny: [192.0.2.0/24]}"},
		{"one path", denying("/admin")}, {"256 ranges", "addresses: {deny: [" + strings.Join(ranges, ",") + "]}"}} {
		before := r.envoyUsage().CPU
		if c[1] != "" {
			r.apply(everywhere("block", c[1]))
		}
		change, with, plain := r.envoyUsage().CPU-before, 0.0, 0.0
		for range size(40, 1) {
			with, plain = with+requests(r), plain+requests(without)
		}
		t.Logf("%d tenants, %s: the change takes %v of Envoy's CPU; against an Envoy without the filter, a request "+
			"takes %.2f times the CPU, and the heap is %d MiB and not %d", n, c[0], change, with/plain, r.heapMiB(),
			without.heapMiB())
	}
}

func (r *rig) heapMiB() int {
	var memory struct {
		Allocated int `json:"allocated,string"`
	}
	r.must(json.Unmarshal([]byte(r.adminPage("/memory")), &memory))
	return memory.Allocated >> 20
}

// TestRoutesThatRewritePathsAreCounted, because a global policy sees only the path that the client has sent.
func TestRoutesThatRewritePathsAreCounted(t *testing.T) {
	t.Parallel()
	r := start(t, route("plain")+everywhere("block",
		"rules: [{action: Deny, match: {paths: [{prefix: /actuator}]}}, {action: Allow}]")+
		routeWithRules("shop", "{matches: [{path: {value: /shop}}], filters: [{type: URLRewrite, urlRewrite: "+
			"{path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}], "+toWeb+"}"))
	r.answers("403", "GET plain.example/actuator")
	r.answers("200|GET /actuator\n", "GET shop.example/shop/actuator")
	for _, want := range []int{1, 0} {
		if _, _, all := r.state.GlobalRollout("block"); all[0].Rewriting != want {
			t.Errorf("%d routes are counted, want %d", all[0].Rewriting, want)
		}
		r.apply(route("shop"))
	}
}

package policytest

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The generator of requests keeps the configuration fixed, and lets the client misbehave. Its oracle is what the
// backend gets. The files requests_*_test.go draw the configurations and the requests, carry them, and judge them.

var (
	requestsFirst     = flag.Uint64("requests.first", 1, "the seed of the first Gateway")
	requestsDistricts = flag.Int("requests.gateways", 0, "the number of Gateways, 0 = 12, or 130 for make measure")
	requestsHarm      = flag.Bool("requests.harm", false,
		"judge only what backends get, behind a balancer that names all")
)

const sitesPerDistrict = 8

// districtsAtOnce keeps the cores busy while Envoy takes a second to close a connection with an invalid HTTP/2 request.
const districtsAtOnce = 8

// TestMeasureRandomRequests sends random requests to random configurations. Whatever reaches a backend must be allowed
// to, in any way in which the backend may read it. Ordinary requests that are allowed must reach it, and explanations
// must agree with Envoy.
func TestMeasureRandomRequests(t *testing.T) {
	if testing.Short() {
		t.Skip("short: it starts a dozen Envoys")
	}
	p, each := startPeers(t), make([]map[string]int, cmp.Or(*requestsDistricts, size(130, 12)))
	var visits errgroup.Group
	visits.SetLimit(districtsAtOnce)
	for i := range each {
		seed := *requestsFirst + uint64(i)
		visits.Go(func() error {
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
				d := dice{rand.New(rand.NewPCG(seed, 0))}
				v := startVisit(t, p, drawDistrict(d, sitesPerDistrict))
				v.seed, each[i] = seed, v.counts
				for _, s := range v.sites {
					v.trySite(d, s, size(1000, 150))
				}
				v.readLog(d)
			})
			return nil
		})
	}
	_ = visits.Wait()
	counts := map[string]int{}
	for _, own := range each {
		for name, n := range own {
			counts[name] += n
		}
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%8d %s", counts[name], name)
	}
	for _, name := range []string{"changed requests that reach a backend", "ordinary requests that must reach it",
		"explanations that depend on nothing", "queries in the log", "lines that v0.5.0 logs too"} {
		if counts[name]*100 < counts["requests"] && *requestsDistricts == 0 {
			t.Errorf("too few %s", name)
		}
	}
	if counts["models that reach a backend"] == 0 && *requestsDistricts == 0 {
		t.Error("no model reaches a backend")
	}
}

// visit is a district on a real Envoy.
type visit struct {
	*district
	*peers
	seed   uint64
	rig    *rig
	tracer *explain.Tracer
	wires  map[line]*wire
	counts map[string]int
	passed map[string]int // by limit and client
	failed map[string]int // by site

	log    string
	secret map[string]bool // the IDs of the requests whose query may hold credentials
}

func startVisit(t *testing.T, p *peers, w *district) *visit {
	v := &visit{district: w, peers: p, counts: map[string]int{}, wires: map[line]*wire{}, passed: map[string]int{},
		failed: map[string]int{}, log: filepath.Join(t.TempDir(), "access.log"), secret: map[string]bool{}}
	v.rig = start(t, p.manifests+strings.ReplaceAll(manifestsOf(w.objects), `"$PORT"`, "$PORT"),
		andAgent(options{accessLog: v.log, compared: true, flags: []string{"--file-flush-interval-msec", "20"}}))
	v.tracer = explain.NewTracer(v.rig.state)
	t.Cleanup(func() {
		for _, c := range v.wires {
			c.Close()
		}
	})
	return v
}

// reports reports whether a site's route or listener has a condition about a header that does not reach a check.
func (v *visit) reports(s *site) bool {
	state, k := v.rig.state, v.rig.edgeKey()
	gateway, _ := state.GatewayStatus(k)
	k.Kind, k.Name = record.KindListenerSet, s.name
	set, _ := state.ListenerSetStatus(k)
	k.Kind, k.Name = record.KindRoute, record.Join("HTTPRoute", s.name)
	route, _ := state.RouteStatus(k)
	conditions := route.Parents[0].Conditions
	for _, l := range gateway.Listeners {
		if string(l.Name) == s.name || l.Name == "http" && len(s.replaced[0]) == 0 {
			conditions = append(conditions, l.Conditions...)
		}
	}
	for _, l := range set.Listeners {
		conditions = append(conditions, l.Conditions...)
	}
	return meta.IsStatusConditionFalse(conditions, record.ConditionHeadersEffective)
}

func (v *visit) trySite(d dice, s *site, requests int) {
	v.counts["configurations"]++
	excused := v.reports(s)
	gates := slices.Concat(v.global, s.owners[0], s.owners[1], s.ofRoute())
	own := slices.Concat(s.owners[0], s.owners[1])
	for _, r := range s.rules {
		own = append(own, r.gates...)
	}
	readsQuery := slices.ContainsFunc(own, func(g gate) bool {
		return slices.ContainsFunc(placesOf(g), func(p place) bool { return p.query != "" })
	})
	for range requests {
		v.counts["requests"]++
		id := fmt.Sprintf("%d%06d", v.seed, v.counts["requests"])
		m := mischief{d, &attempt{id: id, site: s}, v.users, gates}
		for range oneOf(d, 1, 8) { // Most clients are refused, so half of the requests look for one that is not.
			m.ordinary(v.district)
			if (&arrival{attempt: m.attempt, users: v.users}).entitled(v.district) {
				break
			}
		}
		m.addAttack()
		if m.body != "" && d.percent(50) { // Few requests have a body, so random mutations would seldom hit one.
			m.nameAnotherModel()
			m.changes = append(m.changes, "name another model")
		}
		for range oneOf(d, 0, 1, 1, 2, 2, 3, 4) {
			change := oneOf(d, misdeeds...)
			change.do(m)
			m.changes = append(m.changes, change.name)
		}
		v.secret[m.id] = readsQuery && m.host == s.name+".example"
		v.try(d, &arrival{attempt: m.attempt, users: v.users, excused: excused})
	}
}

var loggedProbe = regexp.MustCompile(`.*probe=(\d+).*`)

// readLog checks that the access log has no query that may hold credentials, and equals the log of v0.5.0.
func (v *visit) readLog(d dice) {
	last := &attempt{message: message{method: "GET", host: "a.example", target: "/the-end"}, client: balancerAddress}
	v.send(v.balance(d, last))
	var text []byte
	v.rig.until("the last request is logged", func() bool {
		text, _ = os.ReadFile(v.log)
		return bytes.Contains(text, []byte(last.target))
	})
	v.counts["lines that v0.5.0 logs too"] += v.rig.checkReleasedLogs(v.log, last.target)
	for _, line := range loggedProbe.FindAllSubmatch(text, -1) {
		v.counts["queries in the log"]++
		if v.secret[string(line[1])] {
			v.rig.t.Fatalf("the log has a query that may hold credentials: %.400s", line[0])
		}
	}
}

// send returns the status that Envoy answers.
func (v *visit) send(m message, l line) int {
	c := v.wires[l]
	delete(v.wires, l)
	if c == nil {
		var err error
		c, err = l.dial(v.rig.port)
		v.rig.must(err)
	}
	status, open, err := c.exchange(m)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		v.rig.t.Fatalf("no answer to %s", &m)
	}
	if open && err == nil {
		v.wires[l] = c
	} else {
		c.Close()
	}
	return status
}

func (v *visit) try(d dice, h *arrival) {
	sent, l := v.balance(d, h.attempt)
	status := v.send(sent, l)
	got, reached := v.arrived.LoadAndDelete(h.id)
	v.counts[fmt.Sprint("answers with status ", status)]++
	why, shown := "", "nothing\n"
	if reached {
		h.got, shown = got.(*message), got.(*message).String()
		why = h.verdict(v.district)
		if why == "" {
			why = v.count(h)
		}
		v.counts["changed requests that reach a backend"] += min(len(h.changes), 1)
		v.counts["models that reach a backend"] += min(len(h.got.model()), 1)
	}
	if h.changes == nil && why == "" && status != http.StatusInternalServerError && h.entitled(v.district) {
		v.counts["ordinary requests that must reach it"]++
		if !reached {
			why = "the client is entitled"
		}
	}
	if why == "" && !*requestsHarm {
		why = v.disagrees(sent, l, status, reached)
	}
	if why == "" {
		return
	}
	v.failed[h.site.name]++
	if v.failed[h.site.name] == 1 {
		v.rig.t.Errorf("%s\n%s sends %s%s, after %q. Envoy answers %d, and the backend gets %s%s", why, h.client,
			&sent, l, h.changes, status, shown, v.manifestsFor(h.site))
	}
}

// manifestsFor returns the objects that concern a site.
func (v *visit) manifestsFor(s *site) string {
	names := []string{"fleet", s.name}
	for _, g := range slices.Concat(v.global, v.ofAll, s.owners[0], s.owners[1], s.replaced[1], s.ofRoute()) {
		names = append(names, g.name)
	}
	return manifestsOf(slices.DeleteFunc(slices.Clone(v.objects),
		func(o tree) bool { return !slices.Contains(names, valueAt(o, "metadata.name")) }))
}

// count returns which rate limit a request exceeds. It counts by the true address, or by what a login has set.
func (v *visit) count(h *arrival) string {
	for owner, gates := range h.owners {
		for _, g := range gates {
			if len(g.RateLimits) == 0 {
				continue
			}
			client := h.client.String()
			if name := g.RateLimits[0].By.Name; name != "" {
				all := h.readings(name, owner)
				if len(all) > 1 || len(all[0]) != 1 {
					continue
				}
				client = all[0][0]
			} else if h.unnamed {
				continue
			}
			v.passed[g.name+client]++
			if v.passed[g.name+client] > 2*siteLimit { // The day may end meanwhile.
				return g.name + " must limit " + client
			}
		}
	}
	return ""
}

// disagrees returns how the explanation of a request differs from what Envoy has done. An explanation assumes that the
// codec of HTTP accepts the request, so it may miss a 400 or a reset.
func (v *visit) disagrees(m message, l line, status int, reached bool) string {
	target, err := url.ParseRequestURI(m.target)
	v.rig.must(err)
	target.Scheme, target.Host = "http", fmt.Sprint("a.example:", v.rig.port)
	probe := explain.Probe{Method: m.method, URL: target, From: cmp.Or(l.relayed, l.from).Unmap(),
		Header: []string{"host: " + m.host}}
	for _, f := range m.headers {
		if !isModelHeader(f) { // In a probe, that header stands for the body.
			probe.Header = append(probe.Header, f.name+": "+f.value)
		}
	}
	if model := m.model(); model != "" {
		probe.Header = append(probe.Header, modelHeader+": "+model)
	}
	a, err := v.tracer.Trace(v.rig.edgeKey(), probe)
	v.rig.must(err)
	forwards := slices.ContainsFunc(a.Outcomes, func(o explain.Outcome) bool { return o.Action == explain.Forward })
	answers := slices.ContainsFunc(a.Outcomes, func(o explain.Outcome) bool { return o.Status == status })
	certain := !slices.ContainsFunc(a.Requires, func(r explain.Requirement) bool { return r != explain.ProxyProtocol })
	if certain {
		v.counts["explanations that depend on nothing"]++
	}
	if reached && !forwards || !reached && certain && !answers && status != 0 && status != http.StatusBadRequest {
		return fmt.Sprint("the explanation is: ", a)
	}
	return ""
}

package policytest

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/cmd/internal/convert/nginx"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// TestNginxSuite converts the cases in testdata/nginx, whose README.md has the format, and asks a real Envoy. Each
// answer is that of ingress-nginx, or a finding announces the difference.
func TestNginxSuite(t *testing.T) {
	t.Parallel()
	files, _ := filepath.Glob("testdata/nginx/*.txt")
	var tally suiteTally
	t.Cleanup(func() { t.Logf("cases: %v", tally.counts) })
	restated := 0
	for _, file := range files {
		for _, k := range readSuite(t, file) {
			for _, c := range k.cases {
				if c.isRestated() {
					restated++
				}
			}
			t.Run(k.name, func(t *testing.T) { k.run(t, &tally) })
		}
	}
	if restated < 100 {
		t.Errorf("%d cases are from the end-to-end suite of ingress-nginx, want at least 100", restated)
	}
}

// suiteTally counts the cases by their origin and their outcome.
type suiteTally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (s *suiteTally) add(c *suiteCase, outcome string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counts == nil {
		s.counts = map[string]int{}
	}
	origin := "source"
	if c.isRestated() {
		origin = "suite"
	}
	s.counts[origin+"/"+outcome]++
}

func (k *suiteController) run(t *testing.T, tally *suiteTally) {
	t.Parallel()
	backends, fixtures := startSuiteBackends(t)
	cluster := ""
	for _, c := range k.cases {
		cluster += backends.servicesOf(c) + c.objects
		fixtures += c.certificate(t)
	}
	result := convertSuite(t, k.manifests()+cluster)
	tlsPort := freeport.Take(t)
	shared := start(t, fixtures+cluster+"---\n"+onTestPorts(t, string(result.Manifests), tlsPort), withAgent)
	for _, c := range k.cases {
		t.Run(c.name, func(t *testing.T) {
			r := &nginxRig{shared, backends.nginxBackends, tlsPort, c.name + ".example"}
			tally.add(c, c.run(t, r, c.findings(result)))
		})
	}
}

const commonGateway = "common-gateway"

// convertSuite converts what a cluster would show. That includes no Secret.
func convertSuite(t *testing.T, manifests string) *convert.Result {
	in, err := convert.FromFiles(gitops.Files{"in.yaml": {Data: []byte(manifests)}}, "shop", nginx.Origin.Kinds)
	if err != nil {
		t.Fatal(err)
	}
	result, err := convert.Run(in, convert.Options{GatewayClass: "envoy",
		Gateway: types.NamespacedName{Namespace: "shop", Name: commonGateway}}, nginx.Origin)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

var gatewayName = regexp.MustCompile(`(?m)^kind: Gateway\nmetadata:\n(?:  .*\n)*?  name: (.*)$`)

// onTestPorts renames the Gateway that serves the cases to "edge", and moves ports 80 and 443 to the ports of the rig.
// That is the common Gateway, unless the conversion has given the hosts a separate one.
func onTestPorts(t *testing.T, manifests string, tlsPort int) string {
	name := commonGateway
	for _, m := range gatewayName.FindAllStringSubmatch(manifests, -1) {
		if m[1] != commonGateway && name != commonGateway {
			t.Fatalf("the cases need the Gateways %s and %s. Give each a controller", name, m[1])
		} else if m[1] != commonGateway {
			name = m[1]
		}
	}
	return strings.NewReplacer(name, "edge", "HTTP\n    port: 80\n", "HTTP\n    port: $PORT\n",
		"HTTP, port: 80}", "HTTP, port: $PORT}", "port: 443\n", fmt.Sprintf("port: %d\n", tlsPort)).Replace(manifests)
}

// findings returns the warnings about the Ingresses of the case, and about the controller.
func (c *suiteCase) findings(result *convert.Result) []convert.Finding {
	own := regexp.MustCompile(`^Ingress [-\w]+/` + c.name + `-\d+$`)
	return slices.DeleteFunc(slices.Clone(result.Findings), func(f convert.Finding) bool {
		return f.Verdict == convert.Exact || f.Verdict == convert.NoEffect ||
			strings.HasPrefix(f.Object, "Ingress ") && !own.MatchString(f.Object)
	})
}

// run sends the requests of a case, and returns its outcome.
func (c *suiteCase) run(t *testing.T, r *nginxRig, findings []convert.Finding) string {
	outcome, got := "alike", ""
	for _, ask := range c.asks {
		got = r.askOften(ask.times, strings.ReplaceAll(ask.request, "$COOKIES", cookiesIn(got)))
		for _, want := range ask.wants {
			if problem := want.check(got, findings); problem != "" {
				t.Errorf("%s: %s: %s", want.place, ask.request, problem)
				t.Logf("the answer is\n%s", strings.ToValidUTF8(strings.ReplaceAll(got, "\x00", ""), "?"))
			} else if want.field != "" {
				outcome = "announced"
			}
		}
	}
	if !t.Failed() {
		return outcome
	}
	for _, f := range findings {
		t.Logf("%s: %s: %s", f.Verdict, f.Field, f.Message)
	}
	return "failed"
}

// check returns what is wrong with an answer, or "".
func (w *suiteWant) check(got string, findings []convert.Finding) string {
	unmet := slices.DeleteFunc(slices.Clone(w.lines), func(line string) bool {
		line, absent := strings.CutPrefix(line, "!")
		pattern := strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, ".*")
		return regexp.MustCompile("(?m)^"+pattern+"$").MatchString(got) != absent
	})
	switch {
	case w.field == "" && len(unmet) > 0:
		return fmt.Sprintf("want %q, and the case names no finding that announces the difference", unmet)
	case w.field != "" && len(unmet) == 0:
		return "the answer is that of ingress-nginx. Remove the line with but"
	case w.field != "" && !slices.ContainsFunc(findings, func(f convert.Finding) bool {
		return f.Field == w.field && strings.Contains(f.Message, w.words)
	}):
		return fmt.Sprintf("want %q, and no finding on %s says %q", unmet, w.field, w.words)
	}
	return ""
}

func cookiesIn(answer string) string {
	var cookies []string
	for _, m := range cookiePair.FindAllStringSubmatch(answer, -1) {
		cookies = append(cookies, m[1])
	}
	return strings.Join(cookies, "; ")
}

// askOften returns the answer to a request. For several, it returns which backends have answered, and how often.
func (r *nginxRig) askOften(times int, request string) string {
	if times == 1 {
		return r.normalize(r.ask(request))
	}
	counts := r.backends(times, request)
	for answer := range counts {
		if strings.Contains(answer, "\n") { // No backend has given it.
			return answer
		}
	}
	return fmt.Sprintf("backends: %s\nshares: %s\n", strings.Join(slices.Sorted(maps.Keys(counts)), " "),
		strings.Trim(fmt.Sprint(slices.Sorted(maps.Values(counts))), "[]"))
}

var (
	defaultPort = regexp.MustCompile(`(?m)^(location: http://[^/:\n]+):80\b|^(location: https://[^/:\n]+):443\b`)
	emptyPath   = regexp.MustCompile(`(?m)^location: https?://[^/\n]+$`)
)

// normalize writes the ports of the rig as 80 and 443, and gives equivalent URLs in Location one spelling.
func (r *nginxRig) normalize(answer string) string {
	for port, usual := range map[int]string{r.port: "80", r.tlsPort: "443"} {
		answer = regexp.MustCompile(`\b`+strconv.Itoa(port)+`\b`).ReplaceAllString(answer, usual)
	}
	return emptyPath.ReplaceAllString(defaultPort.ReplaceAllString(answer, "$1$2"), "$0/")
}

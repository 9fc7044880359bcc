package nginx

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/cmd/translation"
)

var (
	update = flag.Bool("update", false, "rewrite the expected files in testdata")
	seeds  = flag.Int("seeds", 60, "number of random inputs")
)

func converted(t testing.TB, text string, progress convert.Progress) *convert.Result {
	t.Helper()
	in, err := convert.FromFiles(gitops.Files{"in.yaml": {Data: []byte(text)}}, "", Origin.Kinds)
	if err != nil {
		t.Fatal(err)
	}
	result, err := convert.Run(in, convert.Options{GatewayClass: "fleetgate", Progress: progress,
		Gateway: types.NamespacedName{Namespace: "infra", Name: "edge"}}, Origin)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// translates checks manifests as `fleetgate translate` does.
func translates(t *testing.T, manifests []byte) {
	t.Helper()
	out, err := translation.New(map[string][]byte{"out.yaml": manifests}, translation.Config{Cluster: "c1",
		ControllerNames: []string{"fleetgate.io/gatewayclass-controller"}, ListenAddress: "0.0.0.0",
		Classes: []string{"fleetgate"}, Assume: []string{"Service/*/*", "Secret/*/*", "ConfigMap/*/*"}})
	if err != nil {
		t.Fatal(err)
	}
	if out.Bad() {
		t.Errorf("translate finds problems: %+v", out.Problems)
		out.Each(func(object, part string, conditions []api.Condition) {
			if c := api.FirstBad(conditions); c != nil {
				t.Logf("%s, %s: %s", object, part, c.Message)
			}
		})
	}
}

// TestCases converts in.yaml of each file in testdata, and compares the sections out.yaml and report that it has. The
// report is without the defaults. The order of the documents must not matter.
func TestCases(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txtar")
	if len(files) == 0 {
		t.Fatal("no cases")
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			archive, err := txtar.ParseFile(file)
			if err != nil {
				t.Fatal(err)
			}
			documents := strings.Split(string(archive.Files[0].Data), "---\n")
			result := converted(t, strings.Join(documents, "---\n"), nil)
			translates(t, result.Manifests)
			slices.Reverse(documents)
			if !bytes.Equal(converted(t, strings.Join(documents, "---\n"), nil).Manifests, result.Manifests) {
				t.Error("the manifests depend on the order of the input")
			}
			compareSections(t, file, archive, result)
		})
	}
}

func compareSections(t *testing.T, file string, archive *txtar.Archive, result *convert.Result) {
	result.Findings = slices.DeleteFunc(result.Findings, func(f convert.Finding) bool {
		return strings.HasPrefix(f.Field, "default: ") || f.Field == "spec.rules" || f.Field == "ConfigMap"
	})
	var report bytes.Buffer
	if err := result.WriteReport(&report); err != nil {
		t.Fatal(err)
	}
	for i, section := range archive.Files[1:] {
		got := map[string][]byte{"out.yaml": result.Manifests, "report": report.Bytes()}[section.Name]
		if diff := cmp.Diff(string(section.Data), string(got)); diff != "" && !*update {
			t.Errorf("%s (-want +got):\n%s", section.Name, diff)
		}
		archive.Files[i+1].Data = got
	}
	if *update {
		if err := os.WriteFile(file, txtar.Format(archive), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func ingressText(namespace, name, annotations, tls, rules string) string {
	return fmt.Sprintf("---\napiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {namespace: %s, name: %s, "+
		"annotations: {%s}}\nspec: {tls: [%s], rules: [%s]}\n", namespace, name, annotations, tls, rules)
}

func pathText(path, service string) string {
	return fmt.Sprintf("{path: %q, pathType: Prefix, backend: {service: {name: %s, port: {number: 80}}}},", path,
		service)
}

// TestLargeIngressKeepsToTheLimitsOfTheAPI: 64 listeners, 16 hostnames, 16 rules, 64 matches and 16 targets.
func TestLargeIngressKeepsToTheLimitsOfTheAPI(t *testing.T) {
	var hosts, rules, paths string
	for i := range 90 {
		hosts += fmt.Sprintf("h%d.example,", i)
		rules += fmt.Sprintf("{host: h%d.example, http: {paths: [%s]}},", i, pathText("/", fmt.Sprint("s", min(i, 17))))
		paths += pathText(fmt.Sprintf("/p%03d", i), fmt.Sprintf("s%d", min(i, 20)))
	}
	result := converted(t, ingressText("shop", strings.Repeat("long", 60), annotationPrefix+"proxy-body-size: 2m",
		"{secretName: tls, hosts: ["+hosts+"]}", rules+"{host: many.example, http: {paths: ["+paths+"]}}"), nil)
	if !result.Complete() {
		t.Errorf("%+v", result.Findings)
	}
	translates(t, result.Manifests)
	for text, want := range map[string]int{"protocol: HTTPS": 91, "value: /p": 180} {
		if got := bytes.Count(result.Manifests, []byte(text)); got != want {
			t.Errorf("%q occurs %d times, want %d", text, got, want)
		}
	}
}

// manyIngresses returns n Ingresses with a certificate, a rewrite and an address list. Every second one has a path of
// one shared host.
func manyIngresses(n int) string {
	var text strings.Builder
	for i := range n {
		host := fmt.Sprintf("h%d.example", i*(i%2))
		text.WriteString(ingressText(fmt.Sprintf("team-%d", i/10), fmt.Sprintf("web-%d", i),
			annotationPrefix+"rewrite-target: /$1, "+annotationPrefix+"whitelist-source-range: 10.0.0.0/8",
			"{secretName: tls, hosts: ["+host+"]}",
			"{host: "+host+", http: {paths: ["+pathText(fmt.Sprintf("/app%d/(.*)", i), "web")+"]}}"))
	}
	return text.String()
}

func TestGrowth(t *testing.T) {
	cost := func(n int) (allocated, written float64) {
		var before, after runtime.MemStats
		text, steps := manyIngresses(n), 0
		runtime.ReadMemStats(&before)
		result := converted(t, text, func(string, int, int) { steps++ })
		runtime.ReadMemStats(&after)
		if !result.Complete() || steps < n {
			t.Fatalf("%s Progress was reported %d times", result.Summary(), steps)
		}
		return float64(after.TotalAlloc - before.TotalAlloc), float64(len(result.Manifests))
	}
	cost(2) // loads the schemas
	allocated, written := cost(20)
	if more, moreWritten := cost(200); more > 12*allocated || moreWritten > 12*written {
		t.Errorf("ten times the Ingresses allocate %.1f times as much, and write %.1f times as much", more/allocated,
			moreWritten/written)
	}
}

// BenchmarkGrowth shows loops that allocate nothing: the time for each Ingress should be the same at both sizes.
func BenchmarkGrowth(b *testing.B) {
	for _, n := range []int{1_000, 10_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			text := manyIngresses(n)
			for b.Loop() {
				converted(b, text, nil)
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*n), "µs/Ingress")
		})
	}
}

func TestAddressPatternAgreesWithContains(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	address := func(n uint32) netip.Addr {
		return netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)})
	}
	for range 500 {
		base := random.Uint32()
		prefix := netip.PrefixFrom(address(base), random.IntN(33)).Masked()
		pattern := regexp.MustCompile("^(?:" + forwardedForPattern([]netip.Prefix{prefix}) + ")$")
		for range 100 {
			a := address(base ^ random.Uint32()>>random.IntN(33))
			if pattern.MatchString(a.String()) != prefix.Contains(a) || pattern.MatchString(a.String()+",1.1.1.1") {
				t.Fatalf("%s, for %s, is wrong about %s", pattern, prefix, a)
			}
		}
	}
}

// someValues are values for any annotation: valid ones of each type, and mistakes.
var someValues = []string{"true", "false", "on", "off", "0", "1", "7", "308", "99999999999", "-1", "8m", "cookie",
	"any", "basic", "users", "other/users", "GRPC", "HTTPS", "/", "/$1", "/a b", "$2", "10.0.0.0/8", "10.1.2.3, ::1",
	"X-User", "a,a", "http://auth.shop.svc/a?b", "https://$host/a", "https://b.example:8443/$request_uri", "(", "*",
	"http_502 error", "$http_x_user", "CN=(a|b)", "www.a.example", "persistent", "Strict", "optional", "ä\n\"", "%"}

var somePaths = []string{"/", "/a", "/a/", "/a/b", "/a(/|$)(.*)", "/(.*)", "/a|/b", "/*", "/(?!a)", "/a b", "/ä", "//a",
	"/a.B/C", ""}

func randomIngress(random *rand.Rand, name string) string {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	// Most annotations are read only beside another.
	with := map[string]string{pick("affinity", "a", "b"): "cookie", pick("enable-cors", "canary", "c", "d"): "true",
		pick("auth-url", "e", "f"): "http://auth.shop.svc/"}
	names := slices.Sorted(maps.Keys(annotationsByName))
	for range 8 {
		with[pick(names...)] = pick(someValues...)
	}
	annotations, rules := "", ""
	for _, key := range slices.Sorted(maps.Keys(with)) {
		if annotationsByName[key].isConverted() {
			annotations += fmt.Sprintf("%s%s: %q, ", annotationPrefix, key, with[key])
		}
	}
	for range 2 {
		rules += fmt.Sprintf("{host: %q, http: {paths: [%s]}},", pick("a.example", "b.example", "*.example", ""),
			strings.Replace(pathText(pick(somePaths...), "web"), "Prefix",
				pick("Prefix", "Exact", "ImplementationSpecific"), 1))
	}
	return ingressText(pick("shop", "staff"), name, annotations,
		pick("", "{secretName: tls, hosts: [a.example]}", `{secretName: tls, hosts: ["*.example"]}`), rules)
}

// TestNoRouteIsRefused: whatever the annotations say, an API server must accept the routes. The requests of a route
// that it refuses would go to another one, which may be open. And a conversion that is complete passes translate.
func TestNoRouteIsRefused(t *testing.T) {
	for seed := range uint64(*seeds) {
		random := rand.New(rand.NewPCG(seed, 0))
		text := randomIngress(random, "a") + randomIngress(random, "b")
		result := converted(t, text, nil)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			for _, f := range result.Findings {
				if strings.Contains(f.Message, "will refuse HTTPRoute") ||
					strings.Contains(f.Message, "will refuse GRPCRoute") {
					t.Error(f.Message)
				}
			}
			if result.Complete() {
				translates(t, result.Manifests)
			}
			if t.Failed() {
				t.Log(text)
			}
		})
	}
}

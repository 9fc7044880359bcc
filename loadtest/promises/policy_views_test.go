package promises

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func rangesPolicy(name, route, allowed string) string {
	return fmt.Sprintf(`apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: %s, namespace: default}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: %s}]
  addresses: {allow: [%s]}
`, name, route, allowed)
}

// TestCommandsShowPolicies: once wait has ended, a policy is enforced, and the commands say what it does and who
// changed it. One with a mistyped target is a problem.
func TestCommandsShowPolicies(t *testing.T) {
	long(t)
	r := start(t, map[string]string{"gateway.yaml": base + backend("default", "a"),
		"route.yaml": route("default", "shop", "/", "a"), "office.yaml": rangesPolicy("office", "shop", "127.0.0.0/8")},
		"--replicas", "1")
	ends := func(want int, text string, args ...string) {
		t.Helper()
		if out, code := r.command(args...); code != want || !strings.Contains(out, text) {
			t.Errorf("%q: want exit code %d and %q, got %d:\n%s", args, want, text, code, out)
		}
	}
	ends(0, "accesspolicy/office is live: 2 of 2 proxies", "wait", "accesspolicy/office")
	r.save("office.yaml", rangesPolicy("office", "shop", "192.0.2.0/24"))
	ends(0, "is live", "wait", "-f", filepath.Join(r.dir, "office.yaml"))
	r.until("the policy refuses a request", soon, func() bool { status, _ := r.get("/"); return status == 403 })
	r.until("the directory has the status", soon, func() bool {
		text, _ := os.ReadFile(filepath.Join(r.state, "status", "AccessPolicy", "default", "office.yaml"))
		return strings.Contains(string(text), "2 of 2 proxies") &&
			strings.Contains(string(text), "observedGeneration: 2")
	})

	url := fmt.Sprint("http://localhost:", r.port)
	ends(0, "answers 403: AccessPolicy default/office does not allow the address 10.0.0.1", "explain", url, "--from",
		"10.0.0.1")
	ends(0, "HTTPRoute default/shop   addresses.allow   192.0.2.0/24", "explain", url)
	ends(0, `"field": "addresses.allow"`, "explain", url, "-o", "json")
	ends(0, "office.yaml   addresses.allow: -127.0.0.0/8 +192.0.2.0/24", "history", "accesspolicy/office")
	ends(0, "AccessPolicy office: changed", "history", "httproute/shop")
	ends(0, "AccessPolicy default/office", "history", "--host", "localhost")
	ends(0, "PROGRAMMED", "policy", "list")
	ends(0, "- 192.0.2.0/24", "policy", "show", "accesspolicy/office")
	ends(64, `did you mean "office"`, "policy", "show", "ofice")
	ends(0, "AccessPolicy default/office, of HTTPRoute default/shop\n        addresses.allow: 192.0.2.0/24", "route",
		"show", "shop")
	ends(0, "backend: Service default/a:8080, 100%", "route", "show", "httproute/shop")
	ends(64, `did you mean "shop"`, "route", "show", "shpo")
	ends(64, `there is no route "grpcroute/shop"`, "route", "show", "grpcroute/shop")

	r.save("typo.yaml", rangesPolicy("typo", "shpo", "192.0.2.0/24"))
	r.says("at HTTPRoute default/shpo: TargetNotFound", "status")
	ends(2, "AccessPolicy default/typo", "status")
	ends(2, "is not in effect as written: TargetNotFound", "wait", "accesspolicy/typo", "--timeout", "0")
	r.save("typo.yaml", rangesPolicy("typo", "shop", "192.0.2.0/24"))
	ends(0, "is live", "wait", "-f", filepath.Join(r.dir, "typo.yaml")) // beside the other policy of that route
}

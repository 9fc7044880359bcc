// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
)

var update = flag.Bool("update", false, "rewrite the expected results")

const egClass = `apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
`

func converted(t *testing.T, manifests string) *convert.Result {
	t.Helper()
	in, err := convert.FromFiles(gitops.Files{"in.yaml": {Data: []byte(manifests)},
		"class.yaml": {Data: []byte(egClass)}},
		"", Origin.Kinds)
	if err != nil {
		t.Fatal(err)
	}
	result, err := convert.Run(in, convert.Options{GatewayClass: "fleetgate"}, Origin)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestCases(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txtar")
	if len(files) == 0 {
		t.Fatal("no cases")
	}
	for _, file := range files {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		want, result := txtar.Format(archive), converted(t, string(archive.Files[0].Data))
		result.Findings = slices.DeleteFunc(result.Findings, func(f convert.Finding) bool {
			return strings.HasSuffix(f.Object, "defaults")
		})
		var report bytes.Buffer
		for i, f := range result.Findings {
			if i == 0 || f.Object != result.Findings[i-1].Object {
				fmt.Fprintf(&report, "%s (%s)\n", f.Object, f.Source)
			}
			fmt.Fprintf(&report, "  %-13s  %s\n", f.Verdict, strings.Trim(f.Field+": "+f.Message, ": "))
		}
		archive.Files = append(archive.Files[:1], txtar.File{Name: "out.yaml", Data: result.Manifests},
			txtar.File{Name: "report", Data: report.Bytes()})
		if got := txtar.Format(archive); *update {
			os.WriteFile(file, got, 0o644)
		} else if diff := cmp.Diff(string(want), string(got)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", file, diff)
		}
	}
}

const served = `apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: eg
  listeners: [{name: https, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: web}]}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: web, port: 80}]}]}
`

func policy(kind, target, spec string) string {
	name := map[string]string{"Gateway": "edge", "HTTPRoute": "web"}[target]
	return fmt.Sprintf("%s---\napiVersion: %s/v1alpha1\nkind: %s\nmetadata: {name: p}\nspec: {targetRefs: [{kind: %s, "+
		"name: %s}], %s}\n", served, envoyGatewayGroup, kind, target, name, spec)
}

func TestWhatMayRestrictAccessDenies(t *testing.T) {
	const issuer = `name: a, issuer: "https://a.test"`
	for kind, specs := range map[string][]string{
		"SecurityPolicy": {"later: {a: 1}", "csrf: {}", "basicAuth: {users: {name: a}, later: 1}", "basicAuth: yes",
			"basicAuth: {users: {name: a, namespace: other}}", "basicAuth: {}",
			"authorization: {rules: {action: Deny}}",
			"authorization: {defaultAction: Allow, rules: [{action: Deny, principal: {clientCIDRs: [10.0.0.0/33]}}]}",
			"authorization: {rules: [{action: Allow, operation: {path: {value: /a, invert: true}}}]}",
			"authorization: {defaultAction: Allow, rules: [{action: Deny, operation: {later: [GET]}}]}",
			"authorization: {rules: [{action: Allow, principal: {headers: [{name: Host, values: [a]}]}}]}",
			"authorization: {rules: [{action: Allow, cel: 'true'}]}",
			"authorization: {rules: [{action: Allow, principal: {clientCIDRs: 10.0.0.0/8}}]}",
			"authorization: {rules: [{action: Allow, principal: {clientIPGeoLocations: [{country: DE}]}}]}",
			"jwt: {providers: [{" + issuer + `, remoteJWKS: {uri: "http://a.test"}}]}`,
			"jwt: {providers: [{" + issuer + `, localJWKS: {inline: '{"keys": [{"kty": "oct", "k": "hidden"}]}'}}]}`,
			"basicAuth: {users: {name: a}}, apiKeyAuth: {credentialRefs: [{name: a}]}",
			"extAuth: {http: {backendRefs: [{name: a, namespace: other, port: 80}]}}", "extAuth: {}"},
		"BackendTrafficPolicy": {"rateLimit: {local: {rules: [{limit: {requests: 1, unit: Month}}]}}",
			"rateLimit: {local: {rules: [{limit: {requests: 1, unit: Hour}, clientSelectors: [{sourceCIDR: " +
				"{value: 10.0.0.0/8, invert: true}}]}]}}",
			"rateLimit: {local: {rules: [{limit: {requests: 1, unit: Hour}, clientSelectors: [{methods: " +
				"[{value: GET, invert: true}]}]}]}}"},
		"EnvoyExtensionPolicy": {"lua: [{inline: x}]"},
		"EnvoyPatchPolicy":     {"type: JSONPatch"},
		"ClientTrafficPolicy": {"headers: {earlyRequestHeaders: {removeOnMatch: [{value: x}]}}",
			"tls: {ciphers: [NEW]}", "tls: {clientValidation: {mode: RequireAny}}",
			"tls: {clientValidation: {caCertificateRefs: [{name: ca}], spkiHashes: [a]}}",
			"clientIPDetection: {customHeader: {name: x-forwarded-for, failClosed: true}}"},
	} {
		for _, spec := range specs {
			for _, target := range []string{"Gateway", "HTTPRoute"} {
				if kind == "ClientTrafficPolicy" && target != "Gateway" {
					continue
				}
				out := string(converted(t, policy(kind, target, spec)).Manifests)
				if !strings.Contains(out, convert.ReviewAnnotation) || strings.Contains(out, "hidden") {
					t.Errorf("%s for the %s with %s:\n%s", kind, target, spec, out)
				}
			}
		}
	}
	if result := converted(t, policy("SecurityPolicy", "Gateway",
		"basicAuth: {users: {name: a}}")); !result.Complete() {
		t.Errorf("an ordinary policy is not converted: %v", result.Findings)
	}
}

func TestRouteOfAnUnknownGatewayDenies(t *testing.T) {
	_, route, _ := strings.Cut(served, "---\n")
	if out := string(converted(t, route+"---\napiVersion: "+envoyGatewayGroup+
		"/v1alpha1\nkind: Backend\nmetadata: {name: a}\n").
		Manifests); !strings.Contains(out, "the policies of Gateway default/edge are unknown") {
		t.Error(out)
	}
}

func TestChartsMakeAConversionIncomplete(t *testing.T) {
	const release = "---\napiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: shop}\n"
	if !converted(t, served).Complete() || converted(t, served+release).Complete() {
		t.Error("want a complete conversion without the HelmRelease, and none with it")
	}
}

// TestRulesOfAddresses compares the lists of an AccessPolicy with the first rule that matches.
func TestRulesOfAddresses(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	action := func() string { return []string{"Allow", "Deny"}[random.IntN(2)] }
	address := func() netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(random.IntN(32))}) }
	for range 500 {
		var rules []any
		var ranges []netip.Prefix
		for range random.IntN(5) {
			ranges = append(ranges, netip.PrefixFrom(address(), 27+random.IntN(6)))
			rules = append(rules, Map{"action": action(),
				"principal": Map{"clientCIDRs": []any{ranges[len(ranges)-1].String()}}})
		}
		spec := Map{"defaultAction": action(), "rules": rules}
		c := &converter{out: &convert.Result{}}
		f := c.readSpec(convert.Object{Unstructured: convert.New("", "SecurityPolicy", "", "", spec)})
		lists, _ := convertAuthorization(f, nil)["addresses"].(Map)
		allow, _ := lists["allow"].([]netip.Prefix)
		deny, _ := lists["deny"].([]netip.Prefix)
		for _, client := range []netip.Addr{address(), address(), address(), netip.IPv6Loopback()} {
			has := func(p netip.Prefix) bool { return p.Contains(client) }
			want := spec["defaultAction"]
			if i := slices.IndexFunc(ranges, has); i >= 0 {
				want = rules[i].(Map)["action"]
			}
			if got := (allow == nil || slices.ContainsFunc(allow, has)) && !slices.ContainsFunc(deny, has); got !=
				(want == "Allow") {
				t.Fatalf("%v became %v, which is wrong for %v", spec, lists, client)
			}
		}
	}
}

func TestSlashBeforeGroup(t *testing.T) {
	for pattern, want := range map[string]string{`^/a(/.*)$`: `^/a/(.*)$`, `^/\((?:a)[(](/.+)`: `^/\((?:a)[(]/(.+)`,
		`^/a(/.*)?`: "", `^/a(/b|c)`: "", `^/a(/*b)`: "", `^/a(/b|/c.)`: "", `^/a(.*)`: ""} {
		got, ok := moveSlashBeforeGroup(pattern, 1)
		if ok != (want != "") || ok && got != want {
			t.Errorf("%s: got %q, %v; want %q", pattern, got, ok, want)
		}
	}
}

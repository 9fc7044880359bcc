package translation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
)

func TestPoliciesThatAreNotInEffect(t *testing.T) {
	const (
		api1    = "---\napiVersion: gateway.networking.k8s.io/v1\n"
		gateway = api1 + "kind: Gateway\nmetadata: {name: gw}\n" +
			"spec: {gatewayClassName: envoy, listeners: [{name: http, port: 80, protocol: HTTP}]}\n"
		route = api1 + "kind: HTTPRoute\nmetadata: {name: r}\nspec: {parentRefs: [{name: gw}]}\n"
	)
	policy := func(name, target string) string {
		if target != "" {
			target = "targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: " + target + "}], "
		}
		return "---\napiVersion: fleetgate.io/v1alpha1\nkind: AccessPolicy\nmetadata: {name: " + name + "}\nspec: {" +
			target + "addresses: {allow: [10.0.0.0/8]}}\n"
	}
	for name, c := range map[string]struct{ class, manifests, want string }{
		"in effect":                {"envoy", gateway + policy("p", "r"), ""},
		"a mistyped target":        {"envoy", gateway + policy("p", "typo"), "TargetNotFound"},
		"no target":                {"envoy", gateway + policy("p", ""), "TargetNotFound"},
		"a second policy":          {"envoy", gateway + policy("p", "r") + policy("q", "r"), ""},
		"another controller":       {"envoy=example.com/other", gateway + policy("p", "r"), "NotServed"},
		"the Gateway is elsewhere": {"envoy", policy("p", "r"), ""},
	} {
		out, err := New(map[string][]byte{"in.yaml": []byte(route + c.manifests)}, Config{Cluster: "dev",
			ControllerNames: []string{"fleetgate.io/gatewayclass-controller"}, Classes: []string{c.class},
			Assume: []string{"Gateway/default/gw"}})
		if err != nil || len(out.Policies) == 0 {
			t.Fatalf("%s: %v, %+v", name, err, out)
		}
		got := ""
		if bad := api.FirstBad(out.Policies[len(out.Policies)-1].Conditions); bad != nil {
			got = bad.Reason
		}
		if got != c.want || out.Bad() != (c.want != "") {
			t.Errorf("%s: got %q and bad = %v, want %q", name, got, out.Bad(), c.want)
		}
	}
}

// TestStandInsForCredentials: repositories seldom contain the Secrets of their policies.
func TestStandInsForCredentials(t *testing.T) {
	for _, authentication := range []string{"basic: {secretRef: {name: x}}",
		"basic: {secretRef: {name: x, key: users}}",
		"apiKey: {secretRef: {name: x}}", "jwt: {issuer: 'https://login.example', keys: {configMapRef: {name: x}}}"} {
		manifest := "apiVersion: fleetgate.io/v1alpha1\nkind: AccessPolicy\nmetadata: {name: p}\n" +
			"spec: {authentication: {" + authentication + "}}\n"
		for want, assume := range map[string][]string{"False": nil, "True": {"Secret/*/x", "ConfigMap/*/x"}} {
			out, err := New(map[string][]byte{"in.yaml": []byte(manifest)}, Config{Cluster: "dev", Assume: assume})
			if err != nil || len(out.Policies) != 1 {
				t.Fatalf("%s: %v, %+v", authentication, err, out)
			}
			if got := api.FindCondition(out.Policies[0].Conditions, "Accepted"); got.Status != want {
				t.Errorf("%s, assuming %q: %+v", authentication, assume, out.Policies[0].Conditions)
			}
		}
	}
}

func TestOnlyADeclaredCAOfClientsExpires(t *testing.T) {
	const gateway = `{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: gw}, spec: {
  gatewayClassName: envoy,
  listeners: [{name: https, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: tls}]}}],
  tls: {frontend: {default: {validation: {caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}]}}}}}}
`
	expired, err := standInKeyPair()
	if err != nil {
		t.Fatal(err)
	}
	declared := fmt.Sprintf("---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: ca}, data: {ca.crt: %q}}",
		expired["ca.crt"])
	for want, manifests := range []string{gateway, gateway + declared} {
		out, err := New(map[string][]byte{"in.yaml": []byte(manifests)}, Config{Cluster: "dev",
			ControllerNames: []string{"fleetgate.io/gatewayclass-controller"}, Classes: []string{"envoy"},
			Assume: []string{"Secret/*/tls", "ConfigMap/*/ca"}})
		if got := fmt.Sprintf("%+v", out); err != nil || strings.Count(got, "ClientCAExpired") != want {
			t.Errorf("want %d findings: %v, %s", want, err, got)
		}
	}
}

// TestStandInsForPools: charts often create pools and their pickers.
func TestStandInsForPools(t *testing.T) {
	const (
		route = `{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: r},
  spec: {parentRefs: [{name: gw}], rules: [{backendRefs: [{name: llama, group: inference.networking.`
		local = route + "k8s.io, kind: InferencePool}]}]}}\n---\n"
		pool  = `{apiVersion: inference.networking.k8s.io/v1, kind: InferencePool, metadata: {name: llama}, spec: {
  selector: {matchLabels: {a: b}}, targetPorts: [{number: 80}], endpointPickerRef: {name: epp, port: {number: 9}}}}`
		gateway = `---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: gw},
  spec: {gatewayClassName: envoy, listeners: [{name: http, port: 80, protocol: HTTP}]}}
---
`
	)
	for missing, manifests := range map[string]string{"InferencePool/*/llama": local, "Service/*/epp": local + pool,
		"InferencePoolImport/*/llama": route + "x-k8s.io, kind: InferencePoolImport}]}]}}"} {
		for _, assume := range [][]string{nil, {missing}} {
			out, err := New(map[string][]byte{"in.yaml": []byte(gateway + manifests)}, Config{Cluster: "dev", Assume: assume,
				ControllerNames: []string{"fleetgate.io/gatewayclass-controller"}, Classes: []string{"envoy"}})
			if err != nil || out.Bad() != (assume == nil) {
				t.Errorf("without %s, assuming %q: %v, %+v", missing, assume, err, out)
			}
		}
	}
}

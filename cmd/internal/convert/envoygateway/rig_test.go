// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/cmd/translation"
)

// example is an input whose output Fleetgate must accept.
type example struct {
	in string
	// verdicts has all verdicts on some fields, by the end of their path. Unless one of them says otherwise, the
	// conversion must be complete.
	verdicts   map[string]convert.Verdict
	has, lacks []string // texts of the output
	envoy      []string // texts of the resources that Envoys get
	incomplete bool     // something is lost that has no field
	denies     bool     // an AccessPolicy admits nobody
	refused    bool     // a rule is meant to answer 500
}

type verdicts = map[string]convert.Verdict

const (
	exact     = convert.Exact
	different = convert.Different
	noEffect  = convert.NoEffect
	lost      = convert.NotConverted
)

func runExamples(t *testing.T, examples map[string]example) {
	for name, e := range examples {
		t.Run(name, func(t *testing.T) {
			result := converted(t, e.in)
			e.checkFindings(t, result)
			resources := e.checkTranslation(t, result)
			for _, want := range e.envoy {
				if !strings.Contains(resources, want) {
					t.Errorf("Envoys do not get %s", want)
				}
			}
			for _, text := range slices.Concat(e.has, e.lacks) {
				if want := slices.Contains(e.has, text); bytes.Contains(result.Manifests, []byte(text)) != want {
					t.Errorf("the output has %q: got %v, want %v", text, !want, want)
				}
			}
			if t.Failed() {
				t.Logf("%s\n%v", result.Manifests, result.Findings)
			}
		})
	}
}

func (e example) checkFindings(t *testing.T, result *convert.Result) {
	complete := !e.incomplete
	for field, want := range e.verdicts {
		var got []convert.Verdict
		for _, f := range result.Findings {
			if strings.HasSuffix(f.Field, field) {
				got = append(got, f.Verdict)
			}
		}
		if !slices.Equal(slices.Compact(got), []convert.Verdict{want}) {
			t.Errorf("%s: got %q, want %s", field, got, want)
		}
		complete = complete && want != lost
	}
	denies := slices.ContainsFunc(result.Findings, func(f convert.Finding) bool { return f.Verdict == convert.Denied })
	if denies != e.denies || !e.refused && result.Complete() != (complete && !denies) {
		t.Errorf("denies = %v, complete = %v", denies, result.Complete())
	}
}

// checkTranslation returns the resources of all fleets as compact JSON.
func (e example) checkTranslation(t *testing.T, result *convert.Result) string {
	out, err := translation.New(map[string][]byte{"out.yaml": result.Manifests}, translation.Config{Cluster: "test",
		ControllerNames: []string{"fleetgate.io/gatewayclass-controller"}, ListenAddress: "0.0.0.0",
		Assume: []string{"Service/*/*", "Secret/*/*", "ConfigMap/*/*"}})
	if err != nil {
		t.Fatal(err)
	}
	if out.Bad() != e.refused {
		t.Errorf("translate refuses it: got %v, want %v: %v %v", out.Bad(), e.refused, out.Problems, out.Unchecked)
		out.Each(func(object, part string, conditions []api.Condition) {
			if bad := api.FirstBad(conditions); bad != nil {
				t.Log(object, part, bad.Message)
			}
		})
	}
	return jsonKey(out.Fleets)
}

// object returns a manifest. name is NAME or NAMESPACE/NAME.
func object(kind, name, spec string) string {
	version, namespace := convert.GatewayAPI, "default"
	if slices.ContainsFunc(Origin.Kinds,
		func(k convert.Kind) bool { return k.Name == kind && k.Group == envoyGatewayGroup }) {
		version = envoyGatewayGroup + "/v1alpha1"
	}
	if before, after, ok := strings.Cut(name, "/"); ok {
		namespace, name = before, after
	}
	return fmt.Sprintf("---\napiVersion: %s\nkind: %s\nmetadata: {name: %s, namespace: %s}\nspec: {%s}\n",
		version, kind, name, namespace, spec)
}

const (
	plainListener = "{name: http, protocol: HTTP, port: 80, allowedRoutes: {namespaces: {from: All}}}"
	tlsListener   = "{name: https, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: web}]}}"
	toWeb         = "backendRefs: [{name: web, port: 80}]"
)

// edge returns the Gateway of that name.
func edge(listeners ...string) string {
	return object("Gateway", "edge", "gatewayClassName: eg, listeners: ["+strings.Join(listeners, ", ")+"]")
}

// web returns the HTTPRoute of that name.
func web(rules ...string) string {
	return object("HTTPRoute", "web", "parentRefs: [{name: edge}], rules: [{"+strings.Join(rules, "}, {")+"}]")
}

// onEdge returns a policy for the Gateway edge, or for one of its listeners.
func onEdge(kind, section, spec string) string {
	name, target := "all", "kind: Gateway, name: edge"
	if section != "" {
		name, target = section, target+", sectionName: "+section
	}
	return object(kind, name, "targetRefs: [{"+target+"}], "+spec)
}

// proxyClass returns the GatewayClass "own" with an EnvoyProxy.
func proxyClass(spec string) string {
	return object("EnvoyProxy", "system/proxy", spec) + "---\napiVersion: " + convert.GatewayAPI +
		"\nkind: GatewayClass\nmetadata: {name: own}\nspec: {controllerName: " + envoyGatewayGroup +
		"/gatewayclass-controller, " +
		"parametersRef: {group: " + envoyGatewayGroup + ", kind: EnvoyProxy, namespace: system, name: proxy}}\n"
}

// withProxy returns a Gateway with a route, whose class has an EnvoyProxy.
func withProxy(spec string) string {
	return proxyClass(spec) + object("Gateway", "edge", "gatewayClassName: own, listeners: ["+plainListener+"]") +
		web(toWeb)
}

// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	lua "github.com/yuin/gopher-lua"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// The verdicts of Argo CD and Flux.
const (
	saysHealthy     = "Healthy, Current"
	saysProgressing = "Progressing, InProgress"
	saysDegraded    = "Degraded, InProgress"
	saysFailed      = "Degraded, Failed"
)

// healthChecks runs the checks in deploy/examples/gitops on the statuses that a rig writes.
type healthChecks struct {
	*rig
	specs map[string]string // by kind/name
}

// TestHealthChecks: Argo CD and Flux call an object healthy only while Envoys serve its current generation.
func TestHealthChecks(t *testing.T) {
	long(t)
	service := strings.Replace(backend("default", "a"), "ports: [{port: 8080,",
		"ports: [{name: udp, port: 8080, protocol: UDP}, {name: tcp, port: 8080,", 1)
	h := healthChecks{start(t, map[string]string{"gateway.yaml": base, "a.yaml": service}, "--test-re2-program", "100"),
		map[string]string{}}
	h.judgesEveryKind()
	h.judgesProblems()
	h.judgesOtherControllers()
	h.judgesPolicies()
	h.judgesChanges()
}

func (h healthChecks) judgesEveryKind() {
	port := func() int { return freeport.Take(h.t) }
	h.apply("Gateway/gw", fmt.Sprintf(`{gatewayClassName: envoy, allowedListeners: {namespaces: {from: Same}}, listeners: [
  {name: http, protocol: HTTP, port: %d}, {name: tls, protocol: TLS, port: %d, tls: {mode: Passthrough}},
  {name: tcp, protocol: TCP, port: %d}, {name: udp, protocol: UDP, port: %d}]}`, h.port, port(), port(), port()))
	h.apply("ListenerSet/more", fmt.Sprintf(
		"{parentRef: {name: gw}, listeners: [{name: more, protocol: HTTP, port: %d}]}", port()))
	for route, fields := range map[string]string{
		"HTTPRoute/two": "parentRefs: [{name: gw, sectionName: http}, " +
			"{name: more, kind: ListenerSet}], hostnames: [two.example]",
		"GRPCRoute/r": fmt.Sprintf("parentRefs: [{name: gw, port: %d}], hostnames: [grpc.example]", h.port),
		"TLSRoute/r":  "parentRefs: [{name: gw, sectionName: tls}], hostnames: [tls.example]",
		"TCPRoute/r":  "parentRefs: [{name: gw, sectionName: tcp, namespace: default}]",
		"UDPRoute/r":  "parentRefs: [{name: gw, sectionName: udp}]",
	} {
		h.apply(route, "{"+fields+", rules: [{backendRefs: [{name: a, port: 8080}]}]}")
	}
	h.apply("AccessPolicy/office", "{addresses: {deny: [192.0.2.0/24]}, "+targetRoutes("two")+"}")
	h.apply("TrafficPolicy/small", "{maxRequestBody: 1Mi, "+targetRoutes("two")+"}")
	for name := range h.specs {
		o := h.await(name, saysHealthy)
		o.SetGeneration(o.GetGeneration() + 1)
		h.expect("a new generation", o, saysProgressing)
		delete(o.Object, "status")
		h.expect("no status", o, saysProgressing)
	}
}

func (h healthChecks) judgesProblems() {
	h.apply("HTTPRoute/lost", httpSpec("{name: gw}", "/lost", "missing"))
	h.await("HTTPRoute/lost", saysDegraded, "BackendNotFound", "2 of 2")
	h.apply("HTTPRoute/half", httpSpec("{name: gw}, {name: gw2, sectionName: none}", "/half", "a"))
	h.await("HTTPRoute/half", saysProgressing, "2 of 2") // its second parent does not exist
	h.apply("HTTPRoute/half", httpSpec("{name: gw, sectionName: http}, {name: gw, sectionName: none}", "/half", "a"))
	h.await("HTTPRoute/half", saysDegraded, "NoMatchingParent", "2 of 2")
	h.apply("ListenerSet/bare", fmt.Sprintf("{parentRef: {name: gw}, listeners: [{name: a, protocol: HTTP, port: %d}, "+
		"{name: b, protocol: HTTPS, port: %d, tls: {certificateRefs: [{name: missing}]}}]}", freeport.Take(h.t),
		freeport.Take(h.t)))
	h.await("ListenerSet/bare", saysDegraded, "InvalidCertificateRef", "2 of 2")
}

func (h healthChecks) judgesPolicies() {
	h.apply("AccessPolicy/typo", "{addresses: {deny: [192.0.2.0/24]}, "+targetRoutes("absent")+"}")
	h.await("AccessPolicy/typo", saysDegraded, "TargetNotFound")
	h.apply("TrafficPolicy/small", "{maxRequestBody: 1Mi, "+targetRoutes("two", "absent")+"}")
	h.await("TrafficPolicy/small", saysDegraded, "PartiallyInvalid", "2 of 2")
	h.apply("HTTPRoute/named", `{parentRefs: [{name: gw, sectionName: http}], hostnames: [named.example], rules: [{
  backendRefs: [{name: a, port: 8080}],
  filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: named}}]}]}`)
	h.await("HTTPRoute/named", saysDegraded, "InvalidPolicy", "2 of 2")
	h.apply("AccessPolicy/named", "{authentication: {basic: {secretRef: {name: missing}}}}")
	h.await("AccessPolicy/named", saysDegraded, "InvalidDataRef")
	h.apply("AccessPolicy/named", "{addresses: {deny: [192.0.2.0/24]}}")
	h.await("AccessPolicy/named", saysHealthy)
	h.await("HTTPRoute/named", saysHealthy)
}

func targetRoutes(names ...string) string {
	for i, name := range names {
		names[i] = "{group: gateway.networking.k8s.io, kind: HTTPRoute, name: " + name + "}"
	}
	return "targetRefs: [" + strings.Join(names, ", ") + "]"
}

// judgesOtherControllers adds the entry of another controller to a status that Fleetgate wrote.
func (h healthChecks) judgesOtherControllers() {
	for _, c := range []struct {
		why, parent, accepted string
		age                   int64
		named                 bool
		want                  string
	}{
		{"another controller accepts it", "mesh", "True", 0, true, saysHealthy},
		{"another controller refuses it", "mesh", "False", 0, true, saysDegraded},
		{"another controller is behind", "mesh", "True", 1, true, saysProgressing},
		{"another controller has left an entry behind", "gone", "False", 1, false, saysHealthy},
	} {
		o := h.await("UDPRoute/r", saysHealthy)
		ref := map[string]any{"name": c.parent}
		spec, status := o.Object["spec"].(map[string]any), o.Object["status"].(map[string]any)
		if c.named {
			spec["parentRefs"] = append(spec["parentRefs"].([]any), ref)
		}
		status["parents"] = append(status["parents"].([]any), map[string]any{"parentRef": ref,
			"controllerName": "example.com/other", "conditions": []any{map[string]any{"type": "Accepted",
				"status": c.accepted, "reason": "Other", "message": "", "observedGeneration": o.GetGeneration() - c.age}}})
		h.expect(c.why, o, c.want)
	}
}

func (h healthChecks) judgesChanges() {
	const shop = "HTTPRoute/shop"
	h.apply(shop, httpSpec("{name: gw}", "/first", "a"))
	h.await(shop, saysHealthy)

	envoy := h.pids()["default/gw-1"]
	if envoy == 0 || syscall.Kill(envoy, syscall.SIGSTOP) != nil {
		h.t.Fatalf("no Envoy was stopped: %v", h.pids())
	}
	resume := func() { _ = syscall.Kill(envoy, syscall.SIGCONT) }
	defer resume()
	h.apply(shop, httpSpec("{name: gw}", "/second", "a"))
	h.await(shop, saysProgressing, "1 of 2")
	h.apply("TrafficPolicy/shop", "{maxRequestBody: 1Mi, "+targetRoutes("shop")+"}")
	h.await("TrafficPolicy/shop", saysProgressing, "Pending")
	resume()
	h.await(shop, saysHealthy, `"observedGeneration":2`)

	h.says("until the route changes", "rollback", "httproute/shop")
	h.await(shop, saysFailed, "RolledBack")
	h.apply(shop, strings.Replace(httpSpec("{name: gw}", "'/[a-z]{1,200}'", "a"), "PathPrefix", "RegularExpression", 1))
	h.await(shop, saysFailed, "Rejected")
	h.apply("AccessPolicy/shop", "{addresses: {deny: [192.0.2.0/24]}, "+targetRoutes("shop")+"}")
	h.await("AccessPolicy/shop", saysFailed, "Rejected")
}

func httpSpec(parents, path, service string) string {
	return fmt.Sprintf("{parentRefs: [%s], rules: [{matches: [{path: {type: PathPrefix, value: %s}}], "+
		"backendRefs: [{name: %s, port: 8080}]}]}", parents, path, service)
}

// apply saves an object, given as kind/name.
func (h healthChecks) apply(object, spec string) {
	kind, name, _ := strings.Cut(object, "/")
	file, text := kind+"-"+name+".yaml", fmt.Sprintf("apiVersion: %s\nkind: %s\n"+
		"metadata: {name: %s, namespace: default}\nspec: %s\n", apiVersionOf(kind), kind, name, spec)
	if kind == "Gateway" { // it replaces the one with which the rig started
		class, _, _ := strings.Cut(base, "---\n")
		file, text = "gateway.yaml", class+"---\n"+text
	}
	h.specs[object] = spec
	h.save(file, text)
}

func apiVersionOf(kind string) string {
	if strings.HasSuffix(kind, "Policy") {
		return "fleetgate.io/v1alpha1"
	}
	return "gateway.networking.k8s.io/v1"
}

// await returns an object when its status contains all words, and the checks give a verdict.
func (h healthChecks) await(object, verdict string, words ...string) *unstructured.Unstructured {
	h.t.Helper()
	kind, name, _ := strings.Cut(object, "/")
	var text []byte
	o, got, done := &unstructured.Unstructured{}, "", false
	defer func() {
		if !done {
			h.t.Logf("the verdict is %q for %s", got, text)
		}
	}()
	h.until(object+" is "+verdict, soon, func() bool {
		file, err := os.ReadFile(filepath.Join(h.state, "status", kind, "default", name+".yaml"))
		if err != nil {
			return false
		}
		text, err = yaml.YAMLToJSON(fmt.Appendf(file, "spec: %s\n", h.specs[object]))
		h.check(err)
		h.check(json.Unmarshal(text, o))
		for _, word := range words {
			if !strings.Contains(string(text), word) {
				return false
			}
		}
		got = h.argoCD(o) + ", " + h.flux(o)
		return got == verdict
	})
	done = true
	return o
}

func (h healthChecks) expect(why string, o *unstructured.Unstructured, want string) {
	h.t.Helper()
	if got := h.argoCD(o) + ", " + h.flux(o); got != want {
		h.t.Errorf("%s: %s is %s, want %s", why, o.GetKind(), got, want)
	}
}

func (h healthChecks) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h healthChecks) load(file string, into any) {
	text, err := os.ReadFile("../../deploy/examples/gitops/" + file)
	h.check(err)
	h.check(yaml.Unmarshal(text, into))
}

// argoCD runs a script as Argo CD does: with the object in obj, and without the string library.
func (h healthChecks) argoCD(o *unstructured.Unstructured) string {
	var patch struct{ Data map[string]string }
	h.load("argocd-health.yaml", &patch)
	l := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer l.Close()
	lua.OpenBase(l)
	lua.OpenTable(l)
	l.SetGlobal("obj", toLua(l, o.Object))
	h.check(l.DoString(patch.Data["resource.customizations.health."+o.GroupVersionKind().Group+"_"+o.GetKind()]))
	return l.GetField(l.Get(-1), "status").String()
}

func toLua(l *lua.LState, value any) lua.LValue {
	table := l.NewTable()
	switch v := value.(type) {
	case map[string]any:
		for key, field := range v {
			table.RawSetString(key, toLua(l, field))
		}
	case []any:
		for _, item := range v {
			table.Append(toLua(l, item))
		}
	case int64:
		return lua.LNumber(v)
	default:
		return lua.LString(fmt.Sprint(v))
	}
	return table
}

// flux evaluates the expressions as Flux does: without declarations, with the fields of the object as variables, and
// failed before current. After an error, Flux goes on waiting; only an object without a status may cause one.
func (h healthChecks) flux(o *unstructured.Unstructured) string {
	var patch struct {
		Spec struct {
			HealthCheckExprs []struct{ APIVersion, Kind, Failed, Current string }
		}
	}
	h.load("flux-health.yaml", &patch)
	env, err := cel.NewEnv(cel.OptionalTypes(), cel.CrossTypeNumericComparisons(true))
	h.check(err)
	holds := func(expression string) bool {
		ast, issues := env.Parse(expression)
		h.check(issues.Err())
		program, err := env.Program(ast, cel.EvalOptions(cel.OptOptimize))
		h.check(err)
		result, _, err := program.Eval(o.Object)
		if o.Object["status"] != nil {
			h.check(err)
		}
		return result == types.True
	}
	for _, check := range patch.Spec.HealthCheckExprs {
		switch {
		case check.Kind != o.GetKind() || check.APIVersion != o.GetAPIVersion():
		case holds(check.Failed):
			return "Failed"
		case holds(check.Current):
			return "Current"
		}
	}
	return "InProgress"
}

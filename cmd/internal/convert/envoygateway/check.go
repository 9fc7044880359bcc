// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/cmd/translation"
)

// trial names the objects of the smallest installation, in which a converted setting is tried.
const trial = "converted"

// trialServer returns a reference that stands in for a server, which a trial does not have.
func trialServer() Map { return Map{"name": trial, "port": 80} }

// check loses the field if Fleetgate would refuse what it became, and reports whether it would not. spec is that of
// an object without its targets or, for the kind HTTPRoute, a part of a rule.
func (f field) check(kind string, spec Map) bool {
	reasons := f.trials.refusals(kind, spec)
	for _, reason := range reasons {
		f.fail(reason)
	}
	return len(reasons) == 0
}

// keepValid removes the fields of a spec that Fleetgate would refuse, so that one does not cost the others. It loses
// their sources.
func (r *reader) keepValid(kind string, spec Map, source func(name string) field) {
	if len(spec) == 0 || r.trials.refusals(kind, spec) == nil {
		return
	}
	valid := Map{}
	for _, name := range slices.Sorted(maps.Keys(spec)) {
		valid[name] = spec[name]
		if !source(name).check(kind, valid) {
			delete(valid, name)
			delete(spec, name)
		}
	}
}

// trials caches why Fleetgate refuses specs, since many objects of a cluster have the same.
type trials map[string][]string

func (t trials) refusals(kind string, spec Map) []string {
	k := kind + key(spec)
	if _, known := t[k]; !known {
		t[k] = try(kind, spec)
	}
	return t[k]
}

// try returns why an API server or the compiler would refuse a spec. The compiler has rules that no schema shows.
func try(kind string, spec Map) (reasons []string) {
	out, err := translation.Statuses(gitops.Files{"trial.yaml": {Data: trialManifests(kind, spec)}}, translation.Config{
		Cluster: trial, ControllerNames: []string{convert.ControllerName}, ListenAddress: "0.0.0.0",
		Assume: []string{"Service/*/*", "Secret/*/*", "ConfigMap/*/*"}})
	if err != nil {
		return []string{fmt.Sprintf("its %s cannot be compiled: %v", kind, err)}
	}
	for _, p := range out.Problems {
		reasons = append(reasons, fmt.Sprintf("%s of its %s would be invalid: %s", p.Field, kind, p.Message))
	}
	if reasons != nil {
		return reasons
	}
	out.EachRef(func(object api.Ref, _ string, conditions []api.Condition) {
		bad := api.FirstBad(conditions)
		// The installation decides whether there is a rate limit service. A policy says more than what it closes.
		if bad != nil && bad.Reason != "NoRateLimitService" && (reasons == nil || object.Kind == kind) {
			reasons = []string{fmt.Sprintf("Fleetgate would refuse its %s: %s", kind, bad.Message)}
		}
	})
	return reasons
}

// trialManifests returns a class, a Gateway and a route that use a spec.
func trialManifests(kind string, spec Map) []byte {
	class, rule := Map{"controllerName": convert.ControllerName}, Map{"backendRefs": []Map{trialServer()}}
	version := convert.Fleetgate
	switch kind {
	case "EnvoyFleet":
		class["parametersRef"] = Map{"group": convert.FleetgateGroup, "kind": kind, "namespace": "default",
			"name": trial}
	case "RouteFilter":
		addFilter(rule, convert.ExtensionRef(kind, trial))
	case "XBackend":
		version, rule["backendRefs"] = experimentalAPI, []Map{{"group": experimentalGroup, "kind": kind, "name": trial}}
	case "XTelemetryPolicy":
		version, spec = experimentalAPI, merged(spec, Map{"targetRefs": []Map{convert.Target("Gateway", trial, "")}})
	case "HTTPRoute":
		rule = merged(rule, spec)
	default:
		spec = merged(spec, Map{"targetRefs": []Map{convert.Target("HTTPRoute", trial, "")}})
	}
	var out []byte
	add := func(version, kind, namespace string, spec Map) {
		out = fmt.Appendf(out, "---\n%s\n", key(convert.New(version, kind, namespace, trial, spec)))
	}
	add(convert.GatewayAPI, "GatewayClass", "", class)
	add(convert.GatewayAPI, "Gateway", "default", Map{"gatewayClassName": trial,
		"listeners": []Map{{"name": "http", "protocol": "HTTP", "port": 80}}})
	add(convert.GatewayAPI, "HTTPRoute", "default", Map{"parentRefs": []Map{{"name": trial}}, "rules": []Map{rule}})
	if kind != "HTTPRoute" {
		add(version, kind, "default", spec)
	}
	return out
}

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

// trialObjectName is the name of all objects in a trial compilation, which validates a converted setting in a minimal
// configuration.
const trialObjectName = "converted"

// placeholderBackendRef returns a dummy backend reference, for validating a converted setting without its real backend.
func placeholderBackendRef() Map { return Map{"name": trialObjectName, "port": 80} }

// validateOrMarkLost reports whether Fleetgate accepts spec, which was converted from the field f. If Fleetgate rejects
// it, f is marked as not converted. spec belongs to an object of the given kind, and has no targetRefs. If kind is
// HTTPRoute, spec holds the fields of one rule instead.
func (f field) validateOrMarkLost(kind string, spec Map) bool {
	reasons := f.trialCache.errorsFor(kind, spec)
	for _, reason := range reasons {
		f.forceMarkLost(reason)
	}
	return len(reasons) == 0
}

// dropInvalidFields removes the fields of spec that Fleetgate would reject, so that one invalid field does not
// invalidate the whole spec. source maps the name of a removed field to the Envoy Gateway field that it came from,
// which is then marked as not converted.
func (r *fieldTracker) dropInvalidFields(kind string, spec Map, source func(name string) field) {
	if len(spec) == 0 || r.trialCache.errorsFor(kind, spec) == nil {
		return
	}
	valid := Map{}
	for _, name := range slices.Sorted(maps.Keys(spec)) {
		valid[name] = spec[name]
		if !source(name).validateOrMarkLost(kind, valid) {
			delete(valid, name)
			delete(spec, name)
		}
	}
}

// trialCompileCache caches the results of trialCompile by kind and spec, since many objects in a cluster have the same
// spec.
type trialCompileCache map[string][]string

func (t trialCompileCache) errorsFor(kind string, spec Map) []string {
	k := kind + jsonKey(spec)
	if _, known := t[k]; !known {
		t[k] = trialCompile(kind, spec)
	}
	return t[k]
}

// trialCompile returns the reasons why an API server or Fleetgate would reject spec. It compiles spec in a minimal
// configuration, because Fleetgate's compiler enforces rules that are not in any schema.
func trialCompile(kind string, spec Map) (reasons []string) {
	out, err := translation.Statuses(gitops.Files{"trial.yaml": {Data: trialManifests(kind, spec)}}, translation.Config{
		Cluster: trialObjectName, ControllerNames: []string{convert.ControllerName}, ListenAddress: "0.0.0.0",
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
		// Ignore NoRateLimitService, which depends on the installation. Prefer the policy's own condition, which says
		// more than the conditions of the routes that fail closed.
		if bad != nil && bad.Reason != "NoRateLimitService" && (reasons == nil || object.Kind == kind) {
			reasons = []string{fmt.Sprintf("Fleetgate would refuse its %s: %s", kind, bad.Message)}
		}
	})
	return reasons
}

// trialManifests returns a GatewayClass, a Gateway and a route that use spec.
func trialManifests(kind string, spec Map) []byte {
	class, rule := Map{"controllerName": convert.ControllerName}, Map{"backendRefs": []Map{placeholderBackendRef()}}
	version := convert.FleetgateAPI
	switch kind {
	case "EnvoyFleet":
		class["parametersRef"] = Map{"group": convert.FleetgateGroup, "kind": kind, "namespace": "default",
			"name": trialObjectName}
	case "RouteFilter":
		addFilter(rule, convert.ExtensionRef(kind, trialObjectName))
	case "XBackend":
		version, rule["backendRefs"] = experimentalAPI,
			[]Map{{"group": experimentalGroup, "kind": kind, "name": trialObjectName}}
	case "XTelemetryPolicy":
		version, spec = experimentalAPI,
			mergeMaps(spec, Map{"targetRefs": []Map{convert.Target("Gateway", trialObjectName, "")}})
	case "TrafficPolicy":
		spec = mergeMaps(spec, Map{"targetRefs": []Map{convert.Target("Gateway", trialObjectName, "")}})
	case "HTTPRoute":
		rule = mergeMaps(rule, spec)
	default:
		spec = mergeMaps(spec, Map{"targetRefs": []Map{convert.Target("HTTPRoute", trialObjectName, "")}})
	}
	var out []byte
	add := func(version, kind, namespace string, spec Map) {
		out = fmt.Appendf(out, "---\n%s\n", jsonKey(convert.New(version, kind, namespace, trialObjectName, spec)))
	}
	add(convert.GatewayAPI, "GatewayClass", "", class)
	add(convert.GatewayAPI, "Gateway", "default", Map{"gatewayClassName": trialObjectName,
		"listeners": []Map{{"name": "http", "protocol": "HTTP", "port": 80}}})
	add(convert.GatewayAPI, "HTTPRoute", "default", Map{"parentRefs": []Map{{"name": trialObjectName}},
		"rules": []Map{rule}})
	if kind != "HTTPRoute" {
		add(version, kind, "default", spec)
	}
	return out
}

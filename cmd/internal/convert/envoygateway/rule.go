// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// ruleWriter converts the rules of one output route, which starts as a copy of the input route.
type ruleWriter struct {
	*converter
	notes           *convert.Notes
	route           *route
	share           routeShare
	outputRouteName string            // name of the output route
	sharedNames     map[string]string // names of the objects that the rules share, keyed by content
}

// convertRule applies the policies in a rulePlan to a route rule, and returns the output rules, of which there are
// several if rate limits split the rule. If denial is not empty, it is the reason why the rule must deny all requests.
func (w ruleWriter) convertRule(index int, rule Map, p rulePlan, parts []rateLimitedRulePart, denial string) []Map {
	w.convertFilters(rule, rule)
	for _, backend := range mapsIn(rule["backendRefs"]) {
		w.convertFilters(backend, rule)
	}
	for _, backend := range mapsIn(rule["backendRefs"]) {
		w.recordPortUse(backend, p.sendsToClusterIP)
		w.retargetBackendRef(backend)
	}
	denial = cmp.Or(denial, p.denyReason, w.whyPoliciesCannotProtectRoute(p))
	if w.route.isL4() {
		w.writeL4AccessPolicy(rule, p, denial)
		return []Map{rule}
	}
	w.convertSessionPersistence(rule, index)
	w.applyRuleSettings(rule, p)
	namespace := w.route.GetNamespace()
	if denial != "" {
		addFilter(rule, convert.ExtensionRef("AccessPolicy", w.ensureSharedObject("AccessPolicy", "review", denial,
			func(name string) { w.notes.Deny(namespace, name, denial) })))
		return []Map{rule}
	}
	if p.requiresClientIP { // An unknown client has the address 0.0.0.0.
		addFilter(rule, w.extensionFilter("AccessPolicy", "known-client",
			Map{"addresses": Map{"deny": []string{"0.0.0.0/32"}}}))
	}
	for _, s := range p.externalAuth {
		addFilter(rule,
			s.externalAuthFilter(w.ensureBackendRef(s.notes, convert.GatewayGroup, "HTTPRoute", namespace, s.authServer)))
	}
	for _, s := range p.accessPolicies {
		addFilter(rule, convert.ExtensionRef("AccessPolicy", w.writeAccessPolicy(s, namespace, nil)))
	}
	return w.rateLimitedRules(rule, parts, p.limits)
}

// whyPoliciesCannotProtectRoute returns why the plan's policies cannot protect this route, or "" if they can.
func (w ruleWriter) whyPoliciesCannotProtectRoute(p rulePlan) string {
	for _, s := range p.accessPolicies {
		if s.worksOnlyInOwnNamespace && s.object.GetNamespace() != w.route.GetNamespace() {
			return s.String() + " needs its Secret or ConfigMap in the namespace of the route"
		}
	}
	for _, s := range p.externalAuth {
		if !s.authServer.isUsableIn(w.route.GetNamespace()) {
			return s.String() + " needs the authorities of its server in the namespace of the route"
		}
	}
	if len(p.externalAuth) > 0 && w.route.GetKind() == "GRPCRoute" {
		return "a GRPCRoute has no filter ExternalAuth for " + p.externalAuth[0].String()
	}
	return ""
}

// writeL4AccessPolicy adds the AccessPolicy for a TCP, TLS or UDP rule, which cannot have filters. Envoy Gateway checks
// only client addresses for TCP and TLS, and nothing for UDP.
func (w ruleWriter) writeL4AccessPolicy(rule Map, p rulePlan, denial string) {
	namespace, target := w.route.GetNamespace(), convert.Target(w.route.GetKind(), w.outputRouteName,
		scalarText(rule["name"]))
	checks := slices.DeleteFunc(slices.Clone(p.accessPolicies), func(s *securityPolicy) bool {
		return s.accessPolicySpec["addresses"] == nil || w.route.GetKind() == "UDPRoute"
	})
	if len(checks) > 1 {
		denial = cmp.Or(denial, "a stream has one AccessPolicy, and two SecurityPolicies apply")
	}
	if slices.ContainsFunc(p.accessPolicies,
		func(s *securityPolicy) bool { return s.accessPolicySpec["rules"] != nil }) &&
		w.route.GetKind() != "UDPRoute" {
		denial = cmp.Or(denial, "a stream has only addresses, and a SecurityPolicy has rules about requests")
	}
	w.convertL4Traffic(rule, p.trafficSpec)
	if denial != "" {
		w.notes.Deny(namespace, w.reserveName("AccessPolicy", namespace, w.outputRouteName, "review"), denial, target)
	} else if len(checks) > 0 {
		w.addOutputObject(checks[0].notes, convert.FleetgateAPI, "AccessPolicy", namespace,
			w.reserveName("AccessPolicy", namespace, w.outputRouteName),
			Map{"targetRefs": []Map{target}, "addresses": checks[0].accessPolicySpec["addresses"]})
	}
}

// applyRuleSettings adds the settings that do not restrict access to a rule: CORS, header changes, retries and
// timeouts. As in Envoy Gateway, the rule's own settings win.
func (w ruleWriter) applyRuleSettings(rule Map, p rulePlan) {
	isHTTP := w.route.GetKind() == "HTTPRoute"
	if p.cors != nil && filterSettingsOf(rule, "CORS") == nil {
		if isHTTP {
			addFilter(rule, Map{"type": "CORS", "cors": p.cors})
		} else {
			addFilter(rule, w.extensionFilter("RouteFilter", "cors", Map{"cors": p.cors}))
		}
	}
	addRequestHeaders(rule, p.requestHeaders)
	// A rule's change of a header replaces the listener's, whereas Envoy Gateway makes the listener's change last.
	if !p.listenerHasHeaders || slices.ContainsFunc(changedHeaders(p.responseHeaders),
		func(name string) bool { return containsJSONString(rule, name) }) {
		addResponseHeaders(rule, p.responseHeaders)
	}
	if isHTTP && rule["backendRefs"] != nil {
		for name, value := range p.retryAndTimeouts {
			own, _ := rule[name].(Map)
			rule[name] = mergeMaps(value.(Map), own)
		}
		capBackendRequestTimeout(rule)
	}
}

// capBackendRequestTimeout caps the backendRequest timeout at the request timeout, which ends the attempt anyway. The
// schema rejects a longer backendRequest timeout.
func capBackendRequestTimeout(rule Map) {
	timeouts, _ := rule["timeouts"].(Map)
	whole, _ := time.ParseDuration(scalarText(timeouts["request"])) // 0 means no timeout
	if attempt, _ := time.ParseDuration(scalarText(timeouts["backendRequest"])); whole > 0 && attempt > whole {
		timeouts["backendRequest"] = timeouts["request"]
	}
}

// ensureSharedObject returns the name of an object, such as an AccessPolicy, that all rules of the output route share
// if they need the same content. It calls create if the object is new.
func (w ruleWriter) ensureSharedObject(kind, purpose string, content any, create func(name string)) string {
	k := kind + jsonKey(content)
	if w.sharedNames[k] == "" {
		w.sharedNames[k] = w.reserveName(kind, w.route.GetNamespace(), w.outputRouteName, purpose)
		create(w.sharedNames[k])
	}
	return w.sharedNames[k]
}

// extensionFilter returns an ExtensionRef filter that refers to a shared object with the given spec.
func (w ruleWriter) extensionFilter(kind, purpose string, spec Map) Map {
	return convert.ExtensionRef(kind, w.ensureSharedObject(kind, purpose, spec, func(name string) {
		w.addOutputObject(w.notes, convert.FleetgateAPI, kind, w.route.GetNamespace(), name, spec)
	}))
}

// retargetBackendRef rewrites a reference to a Backend so that it points to the converted Service or XBackend.
func (w ruleWriter) retargetBackendRef(reference Map) {
	if reference["group"] != envoyGatewayGroup {
		return
	}
	kind, namespace := w.route.GetKind(), w.route.GetNamespace()
	target := parseRef(reference, "", namespace)
	b, problem := w.convertBackendObject(target), ""
	switch {
	case b == nil || !w.isReferenceGranted(convert.GatewayGroup, kind, namespace, target):
		problem = " is not in the input, not converted, or lacks a ReferenceGrant. Its requests get 500"
	case !b.isUsableIn(namespace):
		problem = " has authorities that only its namespace can read, so its requests get 500. Copy both to the route's"
	case b.xBackendSpec != nil && kind == "UDPRoute":
		problem = " is a hostname, which a UDPRoute cannot have. Give it addresses, and convert again"
	}
	if problem != "" {
		w.notes.NotConverted("spec.rules", target.String()+problem)
		return
	}
	if b.skipsTLSVerification {
		w.route.allowUnverifiedTLS()
	}
	if b.needsH2C && kind == "HTTPRoute" {
		w.notes.NotConverted("spec.rules", target.String()+" asks for HTTP/2. Set appProtocol: kubernetes.io/h2c on "+
			"the port of "+b.String())
	}
	for _, name := range []string{"group", "kind", "namespace", "port"} {
		delete(reference, name)
	}
	maps.Copy(reference, w.ensureBackendRef(w.notes, convert.GatewayGroup, kind, namespace, b))
}

func addFilter(holder, filter Map) {
	filters, _ := holder["filters"].([]any)
	holder["filters"] = append(filters, filter)
}

// filterSettingsOf returns the settings of the filter of the given type in a rule or backendRef, or nil if there
// is no such filter.
func filterSettingsOf(holder Map, kind string) Map {
	for _, filter := range mapsIn(holder["filters"]) {
		for name, value := range filter {
			if settings, ok := value.(Map); ok && filter["type"] == kind && strings.EqualFold(name, kind) {
				return settings
			}
		}
	}
	return nil
}

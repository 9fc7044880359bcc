package assemble

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Only this file creates conditions. LastTransitionTime stays zero, because only the status writer knows the time.

func condition(kind string, ok bool, reason, message string, generation int64) metav1.Condition {
	c := metav1.Condition{Type: kind, Status: metav1.ConditionFalse, Reason: reason, Message: message,
		ObservedGeneration: generation}
	if ok {
		c.Status = metav1.ConditionTrue
	}
	return c
}

// classStatus returns the status of a GatewayClass.
func classStatus(c *record.Class) ClassStatus {
	kind := string(gatewayv1.GatewayClassConditionStatusAccepted)
	out := ClassStatus{Object: c.Object, Controller: c.ControllerName, Experimental: c.Experimental,
		TrustBundles: c.TrustBundles, Missing: c.Missing}
	reason, message, bad := summary(c.Problems, kind)
	if !bad {
		reason, message = string(gatewayv1.GatewayClassReasonAccepted), "Fleetgate serves Gateways of this class"
	}
	out.Conditions = []metav1.Condition{condition(kind, !bad, reason, message, c.Object.Generation)}
	kind = string(gatewayv1.GatewayClassConditionStatusSupportedVersion)
	reason, message, bad = summary(c.Problems, kind)
	if !bad {
		reason, message = string(gatewayv1.GatewayClassReasonSupportedVersion),
			"the installed CRDs of the Gateway API are "+c.Bundle
	}
	if bad || c.Bundle != "" {
		out.Conditions = append(out.Conditions, condition(kind, !bad, reason, message, c.Object.Generation))
	}
	return out
}

// gatewayStatus returns the status of a Gateway and its listeners.
func gatewayStatus(g *gateway) GatewayStatus {
	out := GatewayStatus{
		Object:    g.record.Object,
		Class:     g.record.Class,
		Index:     g.index,
		Pending:   g.live.pending,
		Requested: g.requested(),
		Listeners: []gatewayv1.ListenerStatus{},

		Routability: g.class.Experimental,
		Problems:    ownerProblems(g.problems, g.listeners),
	}
	any := false
	for _, p := range g.ports {
		if p.served() {
			out.Ports = append(out.Ports, p.number)
		}
		any = any || p.forwarding > 0
	}
	for _, l := range g.listeners {
		out.Listeners = append(out.Listeners, listenerStatus(g, l, g.record.Object.Generation))
		out.Facts = append(out.Facts, l.facts())
	}
	slices.Sort(out.Ports)
	out.Ports = slices.Compact(out.Ports)
	accepted := gatewayAccepted(g)
	problems := slices.Concat(g.processorNotices(), g.unusedValidations(), g.problems)
	out.Conditions = append([]metav1.Condition{accepted}, others(problems, g.record.Object.Generation,
		accepted.Type)...)
	out.Conditions = append(out.Conditions, clientCertificateResolved(g)...)
	out.Conditions = withBarred(out.Conditions, g.listeners, g.record.Object.Generation)
	out.Conditions = append(out.Conditions, defaultGateway(g.record)...)
	if insecure(g.record.Frontend) {
		out.Conditions = append(out.Conditions,
			condition(string(gatewayv1.GatewayConditionInsecureFrontendValidationMode), true,
				string(gatewayv1.GatewayReasonConfigurationChanged),
				"some ports accept clients without a valid certificate", g.record.Object.Generation))
	}
	out.AttachedListenerSets = g.acceptedSets
	out.Valid = any && accepted.Status == metav1.ConditionTrue
	return out
}

// clientCertificateResolved returns the condition ResolvedRefs of a Gateway whose client certificate for backends is
// valid. An invalid one is a problem of the Gateway, which others reports. The condition also covers the references of
// the listeners.
func clientCertificateResolved(g *gateway) []metav1.Condition {
	kind := string(gatewayv1.GatewayConditionResolvedRefs)
	if _, _, bad := summary(g.problems, kind); bad || g.record.ClientKey == nil {
		return nil
	}
	for _, l := range g.of(nil) {
		if _, _, bad := summary(append(slices.Clone(l.problems), l.notes...), kind); bad {
			return []metav1.Condition{condition(kind, false, string(gatewayv1.GatewayReasonListenersNotResolved),
				fmt.Sprintf("references of listener %q are not resolved; see its conditions", l.Name),
				g.record.Object.Generation)}
		}
	}
	return []metav1.Condition{condition(kind, true, string(gatewayv1.GatewayReasonResolvedRefs),
		"all references are resolved", g.record.Object.Generation)}
}

// gatewayAccepted returns the condition Accepted of a Gateway, which reports a problem of the Gateway as a whole, or
// else listeners that are not accepted. A problem of the Gateway as a whole does not remove its listeners: a wrong
// parameter must not cut off a fleet that is in use.
func gatewayAccepted(g *gateway) metav1.Condition {
	kind, generation := string(gatewayv1.GatewayConditionAccepted), g.record.Object.Generation
	if reason, message, bad := summary(g.problems, kind); bad {
		return condition(kind, false, reason, message, generation)
	}
	var good, wrong []string
	for _, l := range g.of(nil) {
		if l.accepted() {
			good = append(good, l.Name)
		} else {
			wrong = append(wrong, l.Name)
		}
	}
	switch {
	case len(wrong) == 0 && len(good) > 0:
		return condition(kind, true, string(gatewayv1.GatewayReasonAccepted), "all listeners are valid", generation)
	case len(good) == 0:
		return condition(kind, false, string(gatewayv1.GatewayReasonListenersNotValid),
			"no listener is valid; see the listeners' conditions", generation)
	}
	return condition(kind, true, string(gatewayv1.GatewayReasonListenersNotValid),
		fmt.Sprintf("accepted without the listeners %s; the listeners %s are served; see the listeners' conditions",
			strings.Join(wrong, ", "), strings.Join(good, ", ")), generation)
}

func insecure(f *record.Frontend) bool {
	if f == nil {
		return false
	}
	return f.Default != nil && f.Default.AllowInsecure ||
		slices.ContainsFunc(f.PerPort, func(p record.PortValidation) bool {
			return p.Clients != nil &&
				p.Clients.AllowInsecure
		})
}

// setAccepted returns the condition Accepted of a ListenerSet, which depends on its Gateway and on its listeners.
func setAccepted(g *gateway, set *listenerSet) metav1.Condition {
	kind, generation := string(gatewayv1.ListenerSetConditionAccepted), set.record.Object.Generation
	if set.refused != nil {
		return condition(kind, false, set.refused.Reason, set.refused.Message, generation)
	}
	if reason, message, bad := summary(set.record.Problems, kind); bad {
		return condition(kind, false, reason, message, generation)
	}
	if parent := gatewayAccepted(g); parent.Status != metav1.ConditionTrue &&
		parent.Reason != string(gatewayv1.GatewayReasonListenersNotValid) {
		return condition(kind, false, string(gatewayv1.ListenerSetReasonParentNotAccepted),
			fmt.Sprintf("Gateway %s/%s is not accepted; see its conditions", g.key.Namespace, g.key.Name), generation)
	}
	var good, wrong []string
	for _, l := range g.of(set) {
		if l.forwards() {
			good = append(good, l.Name)
		} else {
			wrong = append(wrong, l.Name)
		}
	}
	// external-dns publishes only an accepted ListenerSet, and its certificate may have to wait for that record.
	waits := slices.ContainsFunc(set.listeners, (*listener).awaitsSecret)
	switch {
	case len(good) == 0 && len(wrong) == 1 && !set.listeners[0].served():
		return condition(kind, waits, string(gatewayv1.ListenerSetReasonListenersNotValid),
			Limit(fmt.Sprintf("listener %s is not served: %s", wrong[0], set.listeners[0].blocked)), generation)
	case len(good) == 0:
		return condition(kind, waits, string(gatewayv1.ListenerSetReasonListenersNotValid),
			"no listener is valid; see the listeners' conditions", generation)
	case len(wrong) > 0:
		return condition(kind, true, string(gatewayv1.ListenerSetReasonListenersNotValid),
			fmt.Sprintf("accepted without the listeners %s; the listeners %s are served; see the listeners' conditions",
				strings.Join(wrong, ", "), strings.Join(good, ", ")), generation)
	}
	return condition(kind, true, string(gatewayv1.ListenerSetReasonAccepted), "all listeners are valid", generation)
}

// awaitsSecret reports whether a listener lacks nothing but a Secret that does not exist yet.
func (l *listener) awaitsSecret() bool {
	isOther := func(p record.Problem) bool { return p.Code != record.CodeReferentNotFound || p.Cause.Kind != "Secret" }
	return l.conflict == nil && len(l.problems) > 0 && !slices.ContainsFunc(l.problems, isOther)
}

// listenerSetStatus returns the status of a ListenerSet and its listeners.
func listenerSetStatus(g *gateway, set *listenerSet) ListenerSetStatus {
	accepted := setAccepted(g, set)
	out := ListenerSetStatus{
		Object: set.record.Object, Fleet: g.fleet, Gateway: g.key, Index: set.index, Pending: set.live.pending,
		Valid: accepted.Status == metav1.ConditionTrue && slices.ContainsFunc(set.listeners, (*listener).forwards),
		Conditions: append([]metav1.Condition{accepted}, others(set.record.Problems, set.record.Object.Generation,
			accepted.Type)...),
		Problems: ownerProblems(setProblems(g, set, accepted.Reason), set.listeners),
	}
	out.Conditions = withBarred(out.Conditions, set.listeners, set.record.Object.Generation)
	if !out.Valid {
		out.Conditions = append(out.Conditions, condition(string(gatewayv1.ListenerSetConditionProgrammed), false,
			accepted.Reason, accepted.Message, set.record.Object.Generation))
	}
	for _, l := range g.of(set) {
		out.Listeners = append(out.Listeners,
			gatewayv1.ListenerEntryStatus(listenerStatus(g, l, set.record.Object.Generation)))
		out.Facts = append(out.Facts, l.facts())
	}
	return out
}

// withRejection makes the status of a ListenerSet say that its newest version is rejected, unless that is nil.
func withRejection(s ListenerSetStatus, newest *record.ListenerSet) ListenerSetStatus {
	if newest == nil {
		return s
	}
	if s.Object = newest.Object; s.Valid {
		s.Conditions = append(s.Conditions,
			condition(string(gatewayv1.ListenerSetConditionProgrammed), false, "Rejected", s.Pending, 0))
	}
	observe(s.Object, s.Conditions)
	for _, l := range s.Listeners {
		observe(s.Object, l.Conditions)
	}
	return s
}

// observe makes conditions about the served version of an object part of the status of a newer one.
func observe(newest record.Object, conditions []metav1.Condition) {
	for i := range conditions {
		conditions[i].ObservedGeneration = newest.Generation
	}
}

func (l *listener) facts() ListenerFacts {
	out := ListenerFacts{Port: l.Port, Protocol: l.Protocol, Hostname: l.hostname}
	if l.requiresCertificate() {
		out.ClientCA = l.port.clients.lastToExpire()
	}
	return out
}

func listenerStatus(g *gateway, l *listener, generation int64) gatewayv1.ListenerStatus {
	out := gatewayv1.ListenerStatus{Name: gatewayv1.SectionName(l.Name), SupportedKinds: []gatewayv1.RouteGroupKind{},
		AttachedRoutes: l.routes}
	group := gatewayv1.Group(gatewayv1.GroupName)
	for _, k := range l.Kinds {
		out.SupportedKinds = append(out.SupportedKinds, gatewayv1.RouteGroupKind{Group: &group,
			Kind: gatewayv1.Kind(k)})
	}
	out.Conditions = slices.Concat(listenerConditions(l, generation), waitsForClients(g, l, generation),
		others(g.unvalidatedClients(l), generation))
	return out
}

// waitsForClients returns the notice of a TCP listener on which the PROXY header is optional. Envoy must wait for the
// client's first bytes there. With a timeout, a late header would reach the backend as data, and address ranges would
// judge the load balancer in place of the client.
func waitsForClients(g *gateway, l *listener, generation int64) []metav1.Condition {
	if l.Protocol != protocolTCP || !l.served() || g.edge().ProxyProtocol != envoy.ProxyProtocolOptional {
		return nil
	}
	return others([]record.Problem{record.Limited(-1, "proxyProtocol.optional makes Envoy wait for a client's first "+
		"bytes, so a client without the header never hears a server that speaks first, such as MySQL or SMTP: give "+
		"such clients a Gateway without proxyProtocol")}, generation)
}

func listenerConditions(l *listener, generation int64) []metav1.Condition {
	accepted := condition(string(gatewayv1.ListenerConditionAccepted), true, string(gatewayv1.ListenerReasonAccepted),
		"the listener is valid", generation)
	conflicted := condition(string(gatewayv1.ListenerConditionConflicted), false,
		string(gatewayv1.ListenerReasonNoConflicts), "no other listener conflicts", generation)
	resolved := condition(string(gatewayv1.ListenerConditionResolvedRefs), true,
		string(gatewayv1.ListenerReasonResolvedRefs), "all references are resolved", generation)
	all := append(slices.Clone(l.problems), l.notes...)
	if reason, message, bad := summary(all, accepted.Type); bad {
		accepted = condition(accepted.Type, false, reason, message, generation)
	}
	if c := l.conflict; c != nil {
		accepted = condition(accepted.Type, false, c.Reason, c.Message, generation)
		conflicted = condition(conflicted.Type, true, c.Reason, c.Message, generation)
	}
	if reason, message, bad := summary(all, resolved.Type); bad {
		resolved = condition(resolved.Type, false, reason, message, generation)
	}
	out := []metav1.Condition{accepted, conflicted, resolved}
	if l.overlaps() {
		out = append(out, condition(string(gatewayv1.ListenerConditionOverlappingTLSConfig), true,
			string(gatewayv1.ListenerReasonOverlappingHostnames),
			"the hostname overlaps with that of another HTTPS listener on this port; requests for the other's hosts "+
				"are answered with 421", generation))
	}
	out = append(out, http3Offered(l, generation)...)
	out = append(out, others(l.problems, generation, accepted.Type, resolved.Type, conflicted.Type)...)
	if l.forwards() {
		return out // whether proxies run it is known only from their ACKs
	}
	reason, message := string(gatewayv1.ListenerReasonInvalid), "this listener is not served; see its other conditions"
	if l.conflict != nil {
		reason = l.conflict.Reason
	}
	if l.served() {
		message = "this listener answers requests with 500; see its other conditions"
	}
	return append(out, condition(string(gatewayv1.ListenerConditionProgrammed), false, reason, message, generation))
}

// http3Offered returns the condition of a served HTTPS listener whose fleet asks for HTTP/3.
func http3Offered(l *listener, generation int64) []metav1.Condition {
	switch v := l.port.http3; {
	case l.hasHTTP3() && l.unadvertised:
		return []metav1.Condition{condition(record.ConditionHTTP3, true, "NotAdvertised",
			"the listener accepts HTTP/3 but does not advertise it, because browsers would reuse their connection to "+
				"an earlier listener with the same certificate and get 421; use one listener for these hosts, or a "+
				"certificate for each", generation)}
	case l.hasHTTP3():
		return []metav1.Condition{condition(record.ConditionHTTP3, true, "Offered",
			fmt.Sprintf("the listener has HTTP/3 on UDP port %d", l.Port), generation)}
	case l.Protocol == protocolHTTPS && l.served() && v.reason != "":
		return []metav1.Condition{condition(record.ConditionHTTP3, false, v.reason, v.message, generation)}
	}
	return nil
}

// summary returns the reason of the first problem for a condition, and the messages of all of them.
func summary(problems []record.Problem, kind string) (reason, message string, bad bool) {
	var messages []string
	for _, p := range problems {
		if p.Condition != kind {
			continue
		}
		if reason == "" {
			reason = p.Reason
		}
		m := p.Message
		if p.Rule >= 0 {
			m = fmt.Sprintf("rule %d: %s", p.Rule, m)
		}
		if !slices.Contains(messages, m) {
			messages = append(messages, m)
		}
	}
	return reason, Limit(strings.Join(messages, "; ")), len(messages) > 0
}

// maxMessage is the API server's limit for the message of a condition, in bytes.
const maxMessage = 32768

// Limit truncates a message that is too long. The API server would reject it, and the whole status with it.
func Limit(message string) string {
	if len(message) <= maxMessage {
		return message
	}
	return strings.ToValidUTF8(message[:maxMessage-3], "") + "..."
}

// others returns the conditions that problems make False (or True, for PartiallyInvalid and notices), except for the
// known ones.
func others(problems []record.Problem, generation int64, known ...string) []metav1.Condition {
	var out []metav1.Condition
	for _, p := range problems {
		if slices.Contains(known, p.Condition) {
			continue
		}
		known = append(known, p.Condition)
		reason, message, _ := summary(problems, p.Condition)
		bad := p.Condition == string(gatewayv1.RouteConditionPartiallyInvalid) ||
			p.Condition == record.ConditionSettingsLimited || p.Condition == record.ConditionUnverifiedTLS
		out = append(out, condition(p.Condition, bad, reason, message, generation))
	}
	return out
}

// refusal returns the problem that keeps a route from being accepted by any Gateway, nil = none: a problem of the route
// as a whole, or one in each of its rules.
func refusal(r *record.Route) *record.Problem {
	kind := string(gatewayv1.RouteConditionAccepted)
	rules := map[int]bool{}
	whole := false
	for _, p := range r.Problems {
		if p.Condition == kind {
			rules[p.Rule] = true
			whole = whole || p.Rule < 0
		}
	}
	if !whole && (len(rules) == 0 || len(rules) < len(r.Rules)) {
		return nil
	}
	reason, message, _ := summary(r.Problems, kind)
	return &record.Problem{Condition: kind, Reason: reason, Message: message, Rule: -1}
}

// partial returns the condition PartiallyInvalid of an accepted route, if some of its rules are invalid.
func partial(r *record.Route) []metav1.Condition {
	kind := string(gatewayv1.RouteConditionPartiallyInvalid)
	reason, message, bad := summary(r.Problems, kind)
	if !bad {
		reason, message, bad = summary(r.Problems, string(gatewayv1.RouteConditionAccepted))
	}
	if !bad {
		return nil
	}
	// The API requires one of two prefixes. The only such problem of a whole route is the compiler's "Fall Back".
	first := slices.IndexFunc(r.Problems, func(p record.Problem) bool { return p.Condition == kind })
	if first < 0 || r.Problems[first].Rule >= 0 {
		message = "Dropped Rule: " + message
	}
	return []metav1.Condition{condition(kind, true, reason, Limit(message), r.Object.Generation)}
}

// routeConditions returns the conditions of one parentRef.
func routeConditions(r *record.Route, o outcome) []metav1.Condition {
	generation := r.Object.Generation
	accepted := o.reason == gatewayv1.RouteReasonAccepted
	out := []metav1.Condition{condition(string(gatewayv1.RouteConditionAccepted), accepted, string(o.reason), o.message,
		generation)}
	resolved := condition(string(gatewayv1.RouteConditionResolvedRefs), true, string(gatewayv1.RouteReasonResolvedRefs),
		"all references are resolved", generation)
	if reason, message, bad := summary(r.Problems, resolved.Type); bad {
		resolved = condition(resolved.Type, false, reason, message, generation)
	}
	out = append(out, resolved)
	if accepted {
		out = append(out, o.withRefusedHostnames(partial(r), generation)...)
	}
	return append(out, others(r.Problems, generation, string(gatewayv1.RouteConditionAccepted), resolved.Type,
		string(gatewayv1.RouteConditionPartiallyInvalid))...)
}

// reference returns a parentRef as it stands in the spec, where the CRD sets the defaults of group and kind. An entry
// in status.parents belongs to the parentRef that it equals (RouteParentStatus.parentRef), and clients that look for it
// compare the namespace too.
func reference(p record.Parent) gatewayv1.ParentReference {
	group, kind := gatewayv1.Group(p.Group), gatewayv1.Kind(p.Kind)
	out := gatewayv1.ParentReference{Group: &group, Kind: &kind, Name: gatewayv1.ObjectName(p.Name)}
	if !p.Local {
		namespace := gatewayv1.Namespace(p.Namespace)
		out.Namespace = &namespace
	}
	if p.SectionName != "" {
		section := gatewayv1.SectionName(p.SectionName)
		out.SectionName = &section
	}
	if p.Port != 0 {
		port := gatewayv1.PortNumber(p.Port)
		out.Port = &port
	}
	return out
}

// parentStatus returns the status of one parentRef. Content that is not live yet does not compete with other routes, so
// no overruling routes are reported for it.
func parentStatus(k record.Key, r *record.Route, o outcome, a *attachment, l live, newest *decoded) ParentStatus {
	out := ParentStatus{Ref: reference(*o.parent), Controller: a.gateway.class.ControllerName,
		Conditions: routeConditions(r, o), Pending: l.pending, Rejected: l.rejected,
		Problems: slices.Concat(a.gateway.refusedParent(o), r.Problems)}
	bindings := a.bindingsOf(o)
	if len(bindings) == 0 || o.reason != gatewayv1.RouteReasonAccepted {
		return out
	}
	if p := a.gateway.closing(k, bindings); p != nil {
		out.Closed, out.Problems = p.Message, append(out.Problems, *p)
		if p.Reason != record.ReasonNotEnforced {
			out.ClosedReason = p.Reason
		}
	}
	everywhere := false
	if l.decoded == newest {
		out.Overruled, everywhere = a.gateway.overruled(k, bindings)
	}
	if !everywhere {
		out.Fleet, out.Attached = a.gateway.fleet, true
	}
	return out
}

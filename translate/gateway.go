package translate

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// supportedKinds maps each supported protocol to the kinds of routes that it can carry.
var supportedKinds = map[gatewayv1.ProtocolType][]string{
	gatewayv1.HTTPProtocolType:  {"HTTPRoute", "GRPCRoute"},
	gatewayv1.HTTPSProtocolType: {"HTTPRoute", "GRPCRoute"},
	gatewayv1.TLSProtocolType:   {"TLSRoute"},
	gatewayv1.TCPProtocolType:   {"TCPRoute"},
	gatewayv1.UDPProtocolType:   {"UDPRoute"},
	EastWest:                    {},
}

// compileGateway compiles a Gateway, unless its class belongs to another controller. If the class does not exist, the
// record reports this and has no references, so that no replica seals secrets for it.
func compileGateway(v *view, k record.Key) compiled {
	f := fact[gatewayFact](v, "Gateway", k.Namespace, k.Name)
	class := string(f.spec.GatewayClassName)
	controller := v.controller(class)
	if controller != "" && !v.ours(controller) {
		return compiled{}
	}
	if problems := v.excess("Gateway", k.Namespace, k.Name); problems != nil {
		none := &record.Infrastructure{Invalid: true} // so that no fleet is created for it
		return compiled{value: record.Gateway{Object: f.object, Class: class, Infrastructure: none, Problems: problems}}
	}
	out := record.Gateway{Object: f.object, Class: class, Level: v.c.cfg.assemblyLevel()}
	out.Infrastructure, out.Problems = compileInfrastructure(v, f)
	out.Policies = listenerPolicies(v, f.object, f)
	out.Access, out.Listeners = v.access, compileListeners(v, f.object, f)
	compileGatewayTLS(v, f, &out)
	if v.c.cfg.Allows(format.GlobalPolicies) {
		out.Labels = f.labels
	}
	compileDNS(v, f.dns, &out)
	scope, err := scopeOf("defaultScope", f.spec.DefaultScope)
	if err != nil {
		out.Problems = append(out.Problems, accepted("Invalid", err.Error()))
	}
	out.Scope = scope
	if scope != "" {
		v.restrictScope(&out, v.lastGateway(f))
	}
	if allowed := f.spec.AllowedListeners; allowed != nil && allowed.Namespaces != nil {
		var problems []record.Problem
		var from record.Allowed
		from, problems = allowedNamespaces("allowedListeners", value(allowed.Namespaces.From),
			allowed.Namespaces.Selector)
		forgotten := from.From == string(gatewayv1.NamespacesFromSelector) && allowed.Namespaces.Selector == nil
		if out.AllowedListeners = &from; len(problems) > 0 || forgotten {
			from = record.Allowed{From: string(gatewayv1.NamespacesFromSelector), Selector: record.BrokenSelector}
		}
		out.Problems = append(out.Problems, problems...)
	}
	restrictHostnames(v, f, &out)
	if controller == "" {
		p := accepted("Pending",
			fmt.Sprintf("GatewayClass %q does not exist: create it, or name another in spec.gatewayClassName", class))
		out.Problems = append(out.Problems,
			p.CausedBy(record.CodeClassNotFound, record.Cause{Kind: "GatewayClass", Name: string(class)}))
		return compiled{value: out}
	}
	out.Tracing, out.RateLimitService = compileTracing(v, f.object), v.c.cfg.rateLimitService()
	return compiled{value: out, refs: refsOfGateway(out)}
}

// refsOfGateway returns the records that a Gateway's record refers to.
func refsOfGateway(g record.Gateway) []record.Key {
	out := append(refsOfListeners(g.Listeners), refsOfPolicies(g.Policies)...)
	if g.ClientKey != nil {
		out = append(out, *g.ClientKey)
	}
	if g.Tracing != nil {
		out = append(out, withEndpoints(g.Tracing.Collector)...)
	}
	if g.Frontend == nil {
		return out
	}
	for _, p := range append([]record.PortValidation{{Clients: g.Frontend.Default}}, g.Frontend.PerPort...) {
		if p.Clients != nil {
			out = append(out, p.Clients.Trust...)
		}
	}
	return out
}

func refsOfListeners(listeners []record.Listener) []record.Key {
	var out []record.Key
	for _, l := range listeners {
		out = append(out, l.SecretKeys...)
		if l.Filters != nil {
			for _, f := range l.Filters.Run {
				out = append(out, withEndpoints(f.Backend)...)
			}
		}
	}
	return out
}

// compileListenerSet compiles a ListenerSet, unless its Gateway belongs to another controller. If its Gateway or class
// does not exist, the record has no references.
func compileListenerSet(v *view, k record.Key) compiled {
	f := fact[listenerSetFact](v, "ListenerSet", k.Namespace, k.Name)
	parent := parentGateway(f)
	out := record.ListenerSet{Object: f.object, Created: f.created, Parent: parent}
	class := v.class(parent.Namespace, parent.Name)
	if parent.Group != gatewayv1.GroupName || parent.Kind != "Gateway" {
		return compiled{}
	}
	controller := v.controller(class)
	if controller != "" && !v.ours(controller) {
		return compiled{}
	}
	if out.Problems = v.excess("ListenerSet", k.Namespace, k.Name); out.Problems != nil {
		return compiled{value: out}
	}
	out.Policies = listenerPolicies(v, f.object, f)
	out.Listeners = closeStrays(v, f.object, f, compileListeners(v, f.object, f))
	out.Access = v.access
	if controller == "" {
		return compiled{value: out}
	}
	return compiled{value: out, refs: refsOfSet(out)}
}

func refsOfSet(s record.ListenerSet) []record.Key {
	return append(refsOfListeners(s.Listeners), refsOfPolicies(s.Policies)...)
}

func parentGateway(f *listenerSetFact) record.Parent {
	ref := f.spec.ParentRef
	out := record.Parent{Group: gatewayv1.GroupName, Kind: "Gateway", Namespace: f.object.Namespace,
		Name: string(ref.Name)}
	if ref.Group != nil {
		out.Group = string(*ref.Group)
	}
	if ref.Kind != nil {
		out.Kind = string(*ref.Kind)
	}
	if ref.Namespace != nil {
		out.Namespace = string(*ref.Namespace)
	}
	return out
}

// compileListeners compiles the listeners of a Gateway or a ListenerSet.
func compileListeners(v *view, owner record.Object, f any) []record.Listener {
	var out []record.Listener
	names := map[gatewayv1.SectionName]bool{}
	for _, l := range listenersIn(f) {
		listener := compileListener(v, owner, &l)
		if names[l.Name] {
			listener.Problems = append(listener.Problems, accepted("UnsupportedValue",
				"another listener already has this name: rename one"))
		}
		names[l.Name] = true
		out = append(out, listener)
	}
	return out
}

func accepted(reason, message string) record.Problem {
	return record.Problem{Condition: "Accepted", Reason: reason, Message: message, Rule: -1}
}

func unresolved(reason, message string) record.Problem {
	return record.Problem{Condition: "ResolvedRefs", Reason: reason, Message: message, Rule: -1}
}

func compileListener(v *view, owner record.Object, l *gatewayv1.Listener) record.Listener {
	out := record.Listener{Name: string(l.Name), Port: int32(l.Port), Protocol: string(l.Protocol)}
	if l.Hostname != nil && *l.Hostname != "" {
		hosts, problems := hostnames([]gatewayv1.Hostname{*l.Hostname})
		out.Hostname = strings.Join(hosts, "")
		out.Problems = append(out.Problems, problems...)
	}
	supported, ok := supportedKinds[l.Protocol]
	if !ok {
		out.Problems = append(out.Problems, accepted("UnsupportedProtocol",
			fmt.Sprintf("protocol %s is not supported: use HTTP, HTTPS, TLS, TCP or UDP", l.Protocol)))
	}
	if l.Protocol == EastWest {
		if p := checkEastWest(owner, l); p != nil {
			out.Problems = append(out.Problems, *p)
		}
	}
	compileFilters(v, owner, l, &out)
	var problems []record.Problem
	out.Kinds, problems = routeKinds(l.AllowedRoutes, supported)
	out.Problems = append(out.Problems, problems...)
	out.Allowed, problems = allowedRoutes(l.AllowedRoutes)
	out.Problems = append(out.Problems, problems...)
	switch {
	case l.Protocol == gatewayv1.TLSProtocolType && l.TLS != nil && value(l.TLS.Mode) == gatewayv1.TLSModePassthrough:
		out.Passthrough = true
	case l.Protocol == gatewayv1.HTTPSProtocolType || l.Protocol == gatewayv1.TLSProtocolType:
		compileTLS(v, owner, l, &out)
	}
	return out
}

// routeKinds returns the allowed kinds that the protocol supports. If no kinds are given, all supported ones are
// allowed.
func routeKinds(allowed *gatewayv1.AllowedRoutes, supported []string) (kinds []string, problems []record.Problem) {
	if allowed == nil || len(allowed.Kinds) == 0 {
		return supported, nil
	}
	for _, k := range allowed.Kinds {
		kind := string(k.Kind)
		switch {
		case (k.Group != nil && *k.Group != gatewayv1.GroupName) || !slices.Contains(supported, kind):
			problems = append(problems, unresolved("InvalidRouteKinds",
				fmt.Sprintf("route kind %s is not supported by this listener: allow one of [%s]", kind,
					strings.Join(supported, " "))))
		case !slices.Contains(kinds, kind):
			kinds = append(kinds, kind)
		}
	}
	return kinds, problems
}

func allowedRoutes(allowed *gatewayv1.AllowedRoutes) (record.Allowed, []record.Problem) {
	if allowed == nil || allowed.Namespaces == nil || allowed.Namespaces.From == nil {
		return record.Allowed{From: string(gatewayv1.NamespacesFromSame)}, nil
	}
	return allowedNamespaces("allowedRoutes", *allowed.Namespaces.From, allowed.Namespaces.Selector)
}

// allowedNamespaces reads which namespaces are allowed. It converts an empty selector, which selects everything, to
// All.
func allowedNamespaces(field string, from gatewayv1.FromNamespaces, labels *metav1.LabelSelector) (record.Allowed,
	[]record.Problem) {
	if from != gatewayv1.NamespacesFromSelector {
		return record.Allowed{From: string(from)}, nil
	}
	selector, err := metav1.LabelSelectorAsSelector(labels)
	switch {
	case err != nil:
		return record.Allowed{From: string(gatewayv1.NamespacesFromNone)},
			[]record.Problem{accepted("UnsupportedValue",
				fmt.Sprintf("%s.namespaces.selector is not valid (%v): correct it", field, err))}
	case labels != nil && selector.Empty():
		return record.Allowed{From: string(gatewayv1.NamespacesFromAll)}, nil
	case labels == nil:
		return record.Allowed{From: string(from)}, nil
	}
	return record.Allowed{From: string(from), Selector: selector.String()}, nil
}

// compileTLS resolves the certificates of a listener that terminates TLS. The record of a secret itself reports whether
// the secret exists and is well-formed.
func compileTLS(v *view, owner record.Object, l *gatewayv1.Listener, out *record.Listener) {
	if l.TLS == nil || len(l.TLS.CertificateRefs) == 0 {
		out.Problems = append(out.Problems, unresolved("InvalidCertificateRef",
			"a listener that terminates TLS needs a certificate: name a Secret in tls.certificateRefs"))
		return
	}
	if l.TLS.Mode != nil && *l.TLS.Mode != gatewayv1.TLSModeTerminate {
		out.Problems = append(out.Problems, accepted("UnsupportedValue",
			fmt.Sprintf("tls.mode %s is not supported for %s: use Terminate", *l.TLS.Mode, l.Protocol)))
		return
	}
	compileTLSOptions(v, l, out)
	for _, ref := range l.TLS.CertificateRefs {
		key, problem := resolveCertificate(v, owner, ref)
		if problem != nil {
			out.Problems = append(out.Problems, *problem)
			continue
		}
		out.Secrets = append(out.Secrets, secretName(key))
		out.SecretKeys = append(out.SecretKeys, key)
	}
}

func resolveCertificate(v *view, owner record.Object, ref gatewayv1.SecretObjectReference) (record.Key,
	*record.Problem) {
	if (ref.Group != nil && *ref.Group != "") || (ref.Kind != nil && *ref.Kind != "Secret") {
		p := unresolved("InvalidCertificateRef",
			fmt.Sprintf("%s is not a core Secret: name a Secret of type kubernetes.io/tls", ref.Name))
		return record.Key{}, &p
	}
	to, problem := v.refer(owner, "Secret", ref.Namespace, ref.Name, "InvalidCertificateRef")
	if problem != nil {
		return record.Key{}, problem
	}
	return to.key(record.KindSecret, to.name), nil
}

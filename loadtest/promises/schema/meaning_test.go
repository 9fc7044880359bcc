package schema

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
)

// This file reads manifests for their plain meaning, as their authors do: it finds the listener and the rule that are
// meant for a request, without asking whether they are valid. It shares no code with the compiler or with assembly.

type meaning struct {
	in       installation
	objects  []*manifest // the oldest first
	policies []*policyv1.AccessPolicy
}

func meaningOf(in installation) *meaning {
	m := &meaning{in: in, objects: in.sorted()}
	slices.SortStableFunc(m.objects, func(a, b *manifest) int {
		return a.object.GetCreationTimestamp().Compare(b.object.GetCreationTimestamp().Time)
	})
	for _, o := range m.objects {
		if p, ok := o.object.(*policyv1.AccessPolicy); ok {
			m.policies = append(m.policies, p)
		}
	}
	return m
}

var gatewayRef = event.Ref{Kind: "Gateway", Namespace: edge.Namespace, Name: edge.Name}

// restriction returns what is meant to keep a request from the backends, "" = nothing.
func (m *meaning) restriction(q request) string {
	if m.in[gatewayRef] == nil {
		return ""
	}
	for _, l := range m.listenersFor(q) {
		v := m.visitOf(l, q)
		if why := cmp.Or(m.ofGlobals(v), m.ofListener(l, v), m.ofRoutes(l, v)); why != "" {
			return why
		}
	}
	return ""
}

type listenerOf struct {
	gatewayv1.Listener
	owner event.Ref
}

func deref[T any](p *T) (out T) {
	if p != nil {
		out = *p
	}
	return out
}

// listenersOf returns the listeners of the Gateway, or of a ListenerSet that it allows.
func (m *meaning) listenersOf(o *manifest) (out []listenerOf) {
	g := m.in[gatewayRef].object.(*gatewayv1.Gateway)
	for i := 0; o.Ref == gatewayRef && i < len(g.Spec.Listeners); i++ {
		out = append(out, listenerOf{g.Spec.Listeners[i], o.Ref})
	}
	set, ok := o.object.(*gatewayv1.ListenerSet)
	if !ok {
		return out
	}
	p, allowed := set.Spec.ParentRef, deref(deref(g.Spec.AllowedListeners).Namespaces)
	if refOf(o.Namespace, p.Group, p.Kind, p.Namespace, p.Name) == gatewayRef &&
		m.selects(deref(allowed.From), allowed.Selector, g.Namespace, o.Namespace) {
		for _, l := range set.Spec.Listeners {
			out = append(out, listenerOf{gatewayv1.Listener(l), o.Ref})
		}
	}
	return out
}

func refOf(own string, group *gatewayv1.Group, kind *gatewayv1.Kind, namespace *gatewayv1.Namespace,
	name gatewayv1.ObjectName) event.Ref {
	if deref(group) != gatewayv1.GroupName {
		return event.Ref{}
	}
	return event.Ref{Kind: string(deref(kind)), Namespace: cmp.Or(string(deref(namespace)), own), Name: string(name)}
}

// selects reports whether a namespace is meant. A missing or invalid selector may mean any.
func (m *meaning) selects(from gatewayv1.FromNamespaces, by *metav1.LabelSelector, own, namespace string) bool {
	if from != gatewayv1.NamespacesFromSelector {
		return from == gatewayv1.NamespacesFromAll || from == gatewayv1.NamespacesFromSame && namespace == own
	}
	selector, err := metav1.LabelSelectorAsSelector(by)
	n := m.in[event.Ref{Kind: "Namespace", Name: namespace}]
	return by == nil || err != nil || n != nil && selector.Matches(labels.Set(n.object.GetLabels()))
}

// mayUse reports whether a namespace may use every host of a hostname. A list with an invalid selector may mean any.
func (m *meaning) mayUse(namespace, hostname string) bool {
	g, _ := deref(m.in[gatewayRef]).object.(*gatewayv1.Gateway)
	ref := deref(deref(deref(g).Spec.Infrastructure).ParametersRef)
	fleet, _ := deref(m.in[event.Ref{Kind: string(ref.Kind), Namespace: edge.Namespace, Name: ref.Name}]).
		object.(*fleetv1.EnvoyFleet)
	allowed := deref(fleet).Spec.AllowedHostnames
	if allowed == nil || namespace == edge.Namespace {
		return true
	}
	patterns := slices.Clone(allowed.ByNamespace[namespace])
	for _, entry := range allowed.BySelector {
		selector, err := metav1.LabelSelectorAsSelector(entry.Selector)
		if err != nil {
			return true
		}
		if selector.Empty() || m.selects(gatewayv1.NamespacesFromSelector, entry.Selector, "", namespace) {
			patterns = append(patterns, entry.Hostnames...)
		}
	}
	return slices.ContainsFunc(patterns, func(p string) bool {
		return specificity(gatewayv1.Hostname(strings.ReplaceAll(p, "{namespace}", namespace)), hostname) > 0
	})
}

// specificity returns how well a hostname matches a host, 0 = not at all.
func specificity(hostname gatewayv1.Hostname, host string) int {
	switch suffix, wildcard := strings.CutPrefix(string(hostname), "*"); {
	case string(hostname) == host:
		return 1000
	case hostname == "" || wildcard && strings.HasSuffix(host, suffix):
		return 1 + len(hostname)
	}
	return 0
}

// listenersFor returns the most specific listeners for a request, of the Gateway or else of the oldest ListenerSet.
func (m *meaning) listenersFor(q request) (out []listenerOf) {
	port, _ := strconv.Atoi(q.port())
	best := 0
	for _, o := range append([]*manifest{m.in[gatewayRef]}, m.objects...) {
		for _, l := range m.listenersOf(o) {
			switch s := specificity(deref(l.Hostname), q.URL.Hostname()); {
			case int(l.Port) != port || l.Protocol == gatewayv1.UDPProtocolType || s == 0:
			case !m.mayUse(l.owner.Namespace, string(deref(l.Hostname))):
			case s > best:
				best, out = s, []listenerOf{l}
			case s == best && l.owner == out[0].owner:
				out = append(out, l)
			}
		}
	}
	return out
}

func (m *meaning) ofListener(l listenerOf, v visit) string {
	name := "listener " + string(l.Name) + " of " + l.owner.String()
	front := deref(deref(m.in[gatewayRef].object.(*gatewayv1.Gateway).Spec.TLS).Frontend)
	clients := front.Default.Validation
	for _, p := range front.PerPort {
		if p.Port == l.Port {
			clients = p.TLS.Validation
		}
	}
	var sections []gatewayv1.SectionName
	for _, other := range m.listenersOf(m.in[l.owner]) {
		sections = append(sections, other.Name)
	}
	switch {
	case len(deref(l.Filters).Requests) > 0:
		return "the filters of " + name
	case clients != nil && clients.Mode != gatewayv1.AllowInsecureFallback && l.Protocol != "TLS" &&
		l.Protocol != "TCP" && l.Protocol != "HTTP":
		return "the client certificates of " + name
	case m.targeted(v, l.owner, l.Name, sections) || l.owner != gatewayRef && m.targeted(v, gatewayRef, "", nil):
		return "an AccessPolicy of " + name
	}
	return ""
}

// targeted reports whether an AccessPolicy that targets a section of an object, or else the whole, refuses a
// request. One for a section that does not exist may be meant for any that has none, except in a Gateway.
func (m *meaning) targeted(v visit, object event.Ref, section gatewayv1.SectionName,
	sections []gatewayv1.SectionName) bool {
	var own, ownRefuses, otherRefuses bool
	for _, p := range m.policies {
		for _, t := range p.Spec.TargetRefs {
			switch name := deref(t.SectionName); {
			case refOf(p.Namespace, &t.Group, &t.Kind, nil, t.Name) != object:
			case p.Spec.Mode == policyv1.ModeReport:
			case name != "" && name == section:
				own, ownRefuses = true, ownRefuses || refuses(p.Spec, v)
			case name == "" || object.Kind != "Gateway" && !slices.Contains(sections, name):
				otherRefuses = otherRefuses || refuses(p.Spec, v)
			}
		}
	}
	return ownRefuses || !own && otherRefuses
}

// route is a route of any kind, in the form of an HTTPRoute.
type route struct {
	event.Ref
	gatewayv1.HTTPRouteSpec
}

// routeOf relies on the kinds of routes having the same names for the same fields.
func routeOf(o *manifest) (r route, ok bool) {
	r.Ref = o.Ref
	switch spec := o.object.(type) {
	case *gatewayv1.HTTPRoute:
		r.HTTPRouteSpec = spec.Spec
	case *gatewayv1.GRPCRoute, *gatewayv1.TLSRoute, *gatewayv1.TCPRoute:
		fields := o.copy()["spec"].(map[string]any)
		rules, _ := fields["rules"].([]any)
		for _, rule := range rules {
			matches, _ := rule.(map[string]any)["matches"].([]any)
			for _, match := range matches {
				methodToPath(match.(map[string]any))
			}
		}
		return r, runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &r.HTTPRouteSpec) == nil
	default:
		return r, false
	}
	return r, true
}

func methodToPath(match map[string]any) {
	method, _ := match["method"].(map[string]any)
	service, _ := method["service"].(string)
	name, _ := method["method"].(string)
	kind, path := "Exact", "/"+service+"/"+name
	delete(match, "method")
	switch {
	case method["type"] == "RegularExpression" || service == "" && name != "":
		kind, path = "RegularExpression", "/(?:"+cmp.Or(service, "[^/]+")+")/(?:"+cmp.Or(name, "[^/]+")+")"
	case name == "":
		kind, path = "PathPrefix", "/"+service
	}
	match["path"] = map[string]any{"type": kind, "value": path}
}

var carried = map[gatewayv1.ProtocolType][]string{"HTTP": {"HTTPRoute", "GRPCRoute"},
	"HTTPS": {"HTTPRoute", "GRPCRoute"}, "TLS": {"TLSRoute"}, "TCP": {"TCPRoute"}}

// admits reports whether a listener takes a route that names it.
func (m *meaning) admits(l listenerOf, r route) bool {
	allowed := deref(l.AllowedRoutes)
	from := deref(allowed.Namespaces)
	listed := func(k gatewayv1.RouteGroupKind) bool {
		return string(k.Kind) == r.Kind && deref(k.Group) == gatewayv1.GroupName
	}
	overlaps := func(h gatewayv1.Hostname) bool {
		return specificity(h, string(deref(l.Hostname))) > 0 || specificity(deref(l.Hostname), string(h)) > 0
	}
	return slices.Contains(carried[l.Protocol], r.Kind) &&
		(len(allowed.Kinds) == 0 || slices.ContainsFunc(allowed.Kinds, listed)) &&
		m.selects(deref(from.From), from.Selector, l.owner.Namespace, r.Namespace) &&
		(len(r.Hostnames) == 0 || slices.ContainsFunc(r.Hostnames, overlaps))
}

// meantFor reports whether a route is attached to a listener, and else whether it may be meant for it: it has
// hostnames, and a reference to the listener's owner that leads to no listener.
func (m *meaning) meantFor(l listenerOf, r route) (attached, astray bool) {
	for _, p := range r.ParentRefs {
		if refOf(r.Namespace, p.Group, p.Kind, p.Namespace, p.Name) != l.owner || !m.admits(l, r) {
			continue
		}
		leads := func(l listenerOf) bool {
			return cmp.Or(deref(p.SectionName), l.Name) == l.Name && cmp.Or(deref(p.Port), l.Port) == l.Port &&
				m.admits(l, r)
		}
		attached = attached || leads(l)
		astray = astray || len(r.Hostnames) > 0 && !slices.ContainsFunc(m.listenersOf(m.in[l.owner]), leads)
	}
	return attached, astray
}

// ofRoutes returns the restriction of the rule that has precedence for a request on a listener.
func (m *meaning) ofRoutes(l listenerOf, v visit) (why string) {
	q := v.request
	var best []int
	for _, o := range m.objects {
		r, ok := o.route()
		host := 0
		for _, h := range r.Hostnames {
			host = max(host, specificity(h, q.URL.Hostname()))
		}
		grpc := r.Kind == "GRPCRoute"
		if !ok || host == 0 && len(r.Hostnames) > 0 || grpc && !strings.Contains(strings.Join(q.Header, ""), "grpc") {
			continue
		}
		if !m.mayUse(r.Namespace, q.URL.Hostname()) {
			continue
		}
		attached, astray := m.meantFor(l, r)
		for i, rule := range r.Rules {
			restricts := (attached || astray) && m.restricts(v, r, rule)
			if len(rule.Matches) == 0 {
				rule.Matches = []gatewayv1.HTTPRouteMatch{{}}
			}
			for _, match := range rule.Matches {
				rank := append([]int{host}, precedence(match, grpc)...)
				if (attached || restricts) && takes(match, q, restricts) && slices.Compare(rank, best) > 0 {
					best, why = rank, ""
					if restricts {
						why = "rule " + strconv.Itoa(i) + " of " + r.String()
					}
				}
			}
		}
	}
	return why
}

func (m *meaning) restricts(v visit, r route, rule gatewayv1.HTTPRouteRule) bool {
	var sections []gatewayv1.SectionName
	for _, other := range r.Rules {
		sections = append(sections, deref(other.Name))
	}
	leads := len(rule.BackendRefs) > 0
	for _, f := range rule.Filters {
		leads = leads || f.RequestRedirect != nil
		if f.ExternalAuth != nil || f.ExtensionRef != nil && m.extensionRestricts(v, r.Namespace, *f.ExtensionRef) {
			return true
		}
	}
	return !leads || m.targeted(v, r.Ref, deref(rule.Name), sections)
}

// extensionRestricts is true for a broken reference.
func (m *meaning) extensionRestricts(v visit, namespace string, ref gatewayv1.LocalObjectReference) bool {
	o := m.in[event.Ref{Kind: string(ref.Kind), Namespace: namespace, Name: string(ref.Name)}]
	if o == nil || ref.Group != policyv1.Group {
		return true
	}
	switch named := o.object.(type) {
	case *policyv1.AccessPolicy:
		return refuses(named.Spec, v)
	case *policyv1.RouteFilter:
		return named.Spec.DirectResponse != nil
	}
	return true
}

// precedence returns numbers of which higher ones win, as the manual orders matches.
func precedence(match gatewayv1.HTTPRouteMatch, grpc bool) []int {
	path, flag := deref(match.Path), map[bool]int{true: 1}
	length, kind := len(deref(path.Value)), map[gatewayv1.PathMatchType]int{"Exact": 3, "RegularExpression": 1}[deref(
		path.Type)]
	if kind == 0 {
		length = max(len(strings.TrimRight(deref(path.Value), "/")), 1)
		kind = 2 * flag[grpc && length > 1]
	}
	return []int{flag[grpc], kind, length, flag[match.Method != nil], len(match.Headers), len(match.QueryParams)}
}

// takes reports whether a match is meant for a request. A rule that restricts access is also meant for whatever begins
// as its invalid expression does.
func takes(match gatewayv1.HTTPRouteMatch, q request, restricts bool) bool {
	like := func(regular bool, want, got string, there bool) bool {
		if !regular {
			return there && want == got
		}
		if _, err := regexp.Compile(want); err != nil {
			plain := want[:strings.IndexAny(want+".", `\.+*?()|[]{}^$`)]
			return restricts && there && strings.HasPrefix(got, plain)
		}
		whole, err := regexp.Compile("^(?:" + want + ")$")
		return there && err == nil && whole.MatchString(got)
	}
	path := deref(match.Path)
	ok := like(deref(path.Type) == "RegularExpression", deref(path.Value), q.URL.Path, true)
	if cmp.Or(deref(path.Type), "PathPrefix") == "PathPrefix" {
		ok = strings.HasPrefix(q.URL.Path+"/", strings.TrimRight(deref(path.Value), "/")+"/")
	}
	for _, h := range match.Headers {
		name := strings.ToLower(string(h.Name))
		got, there := strings.CutPrefix(strings.Join(q.Header, ""), name+": ")
		// These may match.
		ofProxy := name == "host" || name == "authorization" || strings.HasPrefix(name, "x-forwarded-")
		ok = ok && (like(deref(h.Type) == "RegularExpression", h.Value, got, there) || ofProxy && !restricts)
	}
	for _, p := range match.QueryParams {
		query, name := q.URL.Query(), string(p.Name)
		ok = ok && like(deref(p.Type) == "RegularExpression", p.Value, query.Get(name), query.Has(name))
	}
	return ok && cmp.Or(string(deref(match.Method)), q.Method) == q.Method
}

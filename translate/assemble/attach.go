package assemble

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// outcome is the result of evaluating one parentRef.
type outcome struct {
	parent  *record.Parent
	reason  gatewayv1.RouteConditionReason
	message string
	taken   []*listener // listeners that the route attaches to, served or not
	// partlyRefused says which of its hostnames the route may not use at a parent that accepts it, "" = none.
	partlyRefused string
}

// binding means that a listener serves a route for a domain.
type binding struct {
	configs  []*config // those that have the domain; none = the listener forwards streams
	listener *listener
	domain   string
	original string // most specific hostname of the route that yields the domain
	claims   bool   // the route is not attached to the listener, and only its claims are served: see claimHostnames
}

// attachment is the result of attaching one version of a route to one Gateway.
type attachment struct {
	gateway  *gateway
	allowed  allowance // of the route's namespace
	outcomes []outcome
	attached []*listener // those that count the route: they accept some parentRef of it
	bindings []binding
	stale    bool // the listeners have changed since
}

// attachments has at most one attachment for each Gateway.
type attachments []*attachment

// to returns the attachment to a Gateway, or nil if there is none.
func (a attachments) to(gateway record.Key) *attachment {
	for _, one := range a {
		if one.gateway.key == gateway {
			return one
		}
	}
	return nil
}

func (a attachments) gateways() []record.Key {
	keys := make([]record.Key, 0, len(a))
	for _, one := range a {
		keys = append(keys, one.gateway.key)
	}
	return keys
}

// attach decides, for each parentRef of a route, to which listeners of a Gateway the route attaches. It is pure; space
// holds the labels of the route's namespace. A route that matches but is refused because of its content is bound all
// the same: its compiled form answers 500, whereas omitting it would send its requests to whichever other route
// matches.
func attach(k record.Key, r *record.Route, g *gateway, space map[string]string) *attachment {
	a := &attachment{gateway: g, allowed: g.allowanceOf(k.Namespace, space)}
	refused := refusal(r)
	var bound []*listener
	parents := append(slices.Clip(r.Parents), g.byDefault(r)...)
	for i, p := range parents {
		set, named := g.owner(k.Cluster, p)
		if !named {
			continue
		}
		o := matchParent(k, r, p, set, g, space, a.allowed)
		if o.reason == gatewayv1.RouteReasonAccepted && refused != nil {
			o.reason, o.message = gatewayv1.RouteConditionReason(refused.Reason), refused.Message
		}
		o.parent = &parents[i]
		a.outcomes, bound = append(a.outcomes, o), append(bound, o.taken...)
	}
	slices.SortFunc(bound, comparePrecedence)
	if bound = slices.Compact(bound); refused == nil {
		a.attached = bound
	}
	for _, l := range bound {
		a.bind(r, l, false)
	}
	a.claimHostnames(k, r, bound, space)
	return a
}

// bindingsOf returns the bindings that result from one parentRef.
func (a *attachment) bindingsOf(o outcome) []binding {
	return filter(a.bindings, func(b binding) bool { return slices.Contains(o.taken, b.listener) })
}

// matchParent returns the listeners that a parentRef attaches to, out of those of a Gateway (set is nil) or of its
// ListenerSet. If none is left, it returns the reason of the step that excluded the last ones. The parent of the result
// is not set.
func matchParent(k record.Key, r *record.Route, p record.Parent, set *listenerSet, g *gateway,
	space map[string]string, hostnames allowance) outcome {
	if set != nil && set.refused != nil {
		return outcome{reason: gatewayv1.RouteReasonNoMatchingParent,
			message: fmt.Sprintf("ListenerSet %s/%s: %s", p.Namespace, p.Name, set.refused.Message)}
	}
	named := filter(g.of(set), func(l *listener) bool {
		return (p.SectionName == "" || p.SectionName == l.Name) && (p.Port == 0 || p.Port == l.Port)
	})
	if len(named) == 0 {
		return outcome{reason: gatewayv1.RouteReasonNoMatchingParent, message: fmt.Sprintf(
			"%s %s/%s has no listener with this sectionName and port; correct the parentRef", p.Kind, p.Namespace, p.Name)}
	}
	ofKind := filter(named, func(l *listener) bool { return slices.Contains(l.Kinds, r.Object.Kind) })
	if len(ofKind) == 0 {
		return outcome{reason: gatewayv1.RouteReasonNotAllowedByListeners,
			message: wrongKindMessage(r.Object.Kind, p, named)}
	}
	allowed := filter(ofKind, func(l *listener) bool { return allowsNamespace(l, p.Namespace, k.Namespace, space) })
	if len(allowed) == 0 {
		return outcome{reason: gatewayv1.RouteReasonNotAllowedByListeners, message: fmt.Sprintf(
			"no listener allows a %s from namespace %s; ask the owner of %s %s/%s to widen allowedRoutes",
			r.Object.Kind, k.Namespace, p.Kind, p.Namespace, p.Name)}
	}
	matching := filter(allowed, func(l *listener) bool { return len(domains(l, r, hostnames)) > 0 })
	refused := hostnames.refusedHostnames(r, allowed)
	switch {
	case len(matching) == 0 && (len(refused) > 0 || len(r.Hostnames) == 0):
		return outcome{reason: reasonHostnameNotAllowed, message: g.notAllowedMessage(k.Namespace, refused, hostnames)}
	case len(matching) == 0:
		return outcome{reason: gatewayv1.RouteReasonNoMatchingListenerHostname, message: fmt.Sprintf(
			"the hostnames of the route match no listener of %s %s/%s; change hostnames here or the hostname there",
			p.Kind, p.Namespace, p.Name)}
	}
	out := outcome{reason: gatewayv1.RouteReasonAccepted, message: acceptedMessage(matching), taken: matching}
	if len(refused) > 0 {
		out.partlyRefused = g.notAllowedMessage(k.Namespace, refused, hostnames)
	}
	return out
}

// wrongKindMessage returns the message for a route whose kind no listener of its parentRef accepts.
func wrongKindMessage(kind string, p record.Parent, listeners []*listener) string {
	var kinds []string
	for _, l := range listeners {
		kinds = append(kinds, l.Kinds...)
	}
	slices.Sort(kinds)
	subject := fmt.Sprintf("the listeners of %s %s/%s that the parentRef selects", p.Kind, p.Namespace, p.Name)
	if len(kinds) == 0 {
		return subject + " take no routes; see their status"
	}
	return fmt.Sprintf("%s take no %s, only %s; use such a route, or another listener", subject, kind,
		strings.Join(slices.Compact(kinds), " and "))
}

// acceptedMessage returns the message for an accepted route, which mentions if none of its listeners is served. The
// reason is left to the conditions of these listeners, since it may change without the attachment being recomputed.
func acceptedMessage(listeners []*listener) string {
	for _, l := range listeners {
		if l.served() {
			return "the route is attached"
		}
	}
	return fmt.Sprintf("the route is attached, but listener %q is not served; see the conditions of that listener",
		listeners[0].Name)
}

// allowsNamespace reports whether a listener's allowedRoutes admit the routes of a namespace. own is the namespace of
// the listener's Gateway or ListenerSet.
func allowsNamespace(l *listener, own, namespace string, space map[string]string) bool {
	switch gatewayv1.FromNamespaces(l.Allowed.From) {
	case gatewayv1.NamespacesFromAll:
		return true
	case gatewayv1.NamespacesFromSame, "":
		return namespace == own
	case gatewayv1.NamespacesFromSelector:
		return l.selector != nil && space != nil && l.selector.Matches(labels.Set(space))
	}
	return false
}

// pair is a hostname that a listener and a route share, with the route's own hostname that yields it.
type pair struct{ host, original string }

// domains returns the intersection of a route's hostnames with a listener's and with those that the route's namespace
// may use, sorted. Each result occurs once, with the most specific original hostname.
func domains(l *listener, r *record.Route, allowed allowance) (out []pair) {
	if len(r.Hostnames) == 0 {
		out = allowed.appendAllowed(out, l, pair{l.hostname, ""})
	}
	for _, h := range r.Hostnames {
		h = anyHost(h)
		if host, ok := intersect(l.hostname, h); ok {
			out = allowed.appendAllowed(out, l, pair{host, h})
		}
	}
	slices.SortFunc(out, func(a, b pair) int {
		return cmp.Or(cmp.Compare(a.host, b.host), compareSpecificity(a.original, b.original),
			cmp.Compare(a.original, b.original))
	})
	return slices.CompactFunc(out, func(a, b pair) bool { return a.host == b.host })
}

// bind adds the domains for which a listener serves the route: those that no more specific listener owns.
func (a *attachment) bind(r *record.Route, l *listener, claims bool) {
	if !l.served() {
		return
	}
	for _, p := range domains(l, r, a.allowed) {
		if !l.ownedByOther(p.host) {
			a.bindings = append(a.bindings,
				binding{configsFor(l.configs, domain(p.host)), l, domain(p.host), p.original, claims})
		}
	}
}

func filter[T any](in []T, keep func(T) bool) []T {
	var out []T
	for _, v := range in {
		if keep(v) {
			out = append(out, v)
		}
	}
	return out
}

// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A Gateway can restrict the hostnames that other namespaces use. Every hostname that a route serves or reserves comes
// from the function domains, and every listener of a ListenerSet comes from recordsOf. Both apply an allowance, so the
// restriction also holds for rollbacks, last good versions and claims.

const reasonHostnameNotAllowed = "HostnameNotAllowed"

// hostnameRules is the restriction of one Gateway. The zero value restricts nothing.
type hostnameRules struct {
	*record.AllowedHostnames
	selected []selectedHostnames
}

type selectedHostnames struct {
	selector labels.Selector // nil selects all namespaces, even one whose labels are unknown
	patterns []string
}

// hostnameRulesOf returns the restriction of a Gateway, given its served and its newest content. A restriction in the
// newest content applies even while an earlier content is served.
func hostnameRulesOf(served *record.Gateway, cur *decoded) hostnameRules {
	out := hostnameRules{AllowedHostnames: served.AllowedHostnames}
	if newest, ok := cur.value.(*record.Gateway); ok && cur.err == nil && newest.AllowedHostnames != nil {
		out.AllowedHostnames = newest.AllowedHostnames
	}
	if out.AllowedHostnames == nil {
		return out
	}
	for _, text := range slices.Sorted(maps.Keys(out.BySelector)) {
		if selector := selectorOf(text); selector != nil || text == "" {
			out.selected = append(out.selected, selectedHostnames{selector, out.BySelector[text]})
		}
	}
	return out
}

// allowance lists the hostnames and wildcards that one namespace may use. "" stands for any hostname.
type allowance []string

var anyHostname = allowance{""}

// allowanceOf returns the hostnames that a namespace may use. Its labels are nil if they are unknown.
func (g *gateway) allowanceOf(namespace string, space map[string]string) (out allowance) {
	if g.hostnames.AllowedHostnames == nil || namespace == g.key.Namespace {
		return anyHostname
	}
	add := func(patterns []string) {
		for _, p := range patterns {
			out = append(out, anyHost(strings.ReplaceAll(p, "{namespace}", namespace)))
		}
	}
	add(g.hostnames.ByNamespace[namespace])
	for _, s := range g.hostnames.selected {
		if s.selector == nil || space != nil && s.selector.Matches(labels.Set(space)) {
			add(s.patterns)
		}
	}
	return out
}

// covers reports whether the namespace may use every host that a hostname matches.
func (a allowance) covers(hostname string) bool {
	return slices.ContainsFunc(a, func(allowed string) bool { return covers(allowed, hostname) })
}

// appendAllowed appends the allowed part of a hostname that a route shares with a listener: the whole hostname, or the
// widest allowed hostnames below it. The listeners of TCP and UDP know no hostnames, so their routes are not affected.
func (a allowance) appendAllowed(out []pair, l *listener, p pair) []pair {
	if a.covers(p.host) || !l.http() && !l.tls() {
		return append(out, p)
	}
	wildcards := filter(a, wildcard)
	for _, h := range a {
		if covers(p.host, h) && !slices.ContainsFunc(wildcards, func(w string) bool { return moreSpecific(h, w) }) {
			out = append(out, pair{h, p.original})
		}
	}
	return out
}

// refusedHostnames returns the hostnames of a route that match some of the listeners, but of which the namespace may
// use no part there.
func (a allowance) refusedHostnames(r *record.Route, listeners []*listener) []string {
	if a.covers("") {
		return nil
	}
	return filter(r.Hostnames, func(h string) (refused bool) {
		for _, l := range listeners {
			if host, shared := intersect(l.hostname, anyHost(h)); shared {
				if len(a.appendAllowed(nil, l, pair{host: host})) > 0 {
					return false
				}
				refused = true
			}
		}
		return refused
	})
}

// notAllowedMessage tells a tenant that its namespace may not use some hostnames. It names no other tenant.
func (g *gateway) notAllowedMessage(namespace string, refused []string, allowed allowance) string {
	what, may := "the hostnames of the listener", "none"
	if len(refused) > 0 {
		what = strings.Join(refused, ", ")
	}
	if len(allowed) > 0 {
		may = strings.Join(allowed[:min(len(allowed), maxListedPlaces)], ", ")
	}
	if more := len(allowed) - maxListedPlaces; more > 0 {
		may += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("namespace %s may not use %s; it may use %s: change the hostname, or ask the owner of Gateway "+
		"%s/%s to widen allowedHostnames in its EnvoyFleet", namespace, what, may, g.key.Namespace, g.key.Name)
}

// withRefusedHostnames adds the hostnames that an accepted route may not use to its condition PartiallyInvalid, of
// which there are none or one.
func (o outcome) withRefusedHostnames(partial []metav1.Condition, generation int64) []metav1.Condition {
	switch {
	case o.partlyRefused == "":
	case len(partial) == 0: // The API requires this prefix.
		return []metav1.Condition{condition(string(gatewayv1.RouteConditionPartiallyInvalid), true,
			reasonHostnameNotAllowed, "Dropped Rule: for some hostnames, because "+o.partlyRefused, generation)}
	default:
		partial[0].Message = Limit(partial[0].Message + "; " + o.partlyRefused)
	}
	return partial
}

// refuseListeners returns the listeners of a ListenerSet, with a problem for each listener that matches a host which
// the namespace may not use. A listener cannot be narrowed like a route, because its one hostname decides its
// conflicts. A TCP or UDP listener matches every host on its port.
func (g *gateway) refuseListeners(set *listenerSet, records []record.Listener) []record.Listener {
	if set.allowed.covers("") {
		return records
	}
	records = slices.Clone(records)
	for i, l := range records {
		hostname, what := anyHost(l.Hostname), l.Hostname
		if hostname == "" || l.Protocol == protocolTCP || l.Protocol == protocolUDP {
			hostname, what = "", "all hostnames, as this listener would"
		}
		if !set.allowed.covers(hostname) {
			records[i].Problems = append(slices.Clip(l.Problems), record.Problem{Rule: -1,
				Condition: string(gatewayv1.ListenerConditionAccepted), Reason: reasonHostnameNotAllowed,
				Message: g.notAllowedMessage(set.key.Namespace, []string{what}, set.allowed)})
		}
	}
	return records
}

// isNotAllowed reports whether refuseListeners has refused the listener. Such a listener must not affect any other.
func (l *listener) isNotAllowed() bool {
	return slices.ContainsFunc(l.Problems, func(p record.Problem) bool { return p.Reason == reasonHostnameNotAllowed })
}

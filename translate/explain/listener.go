package explain

import (
	"cmp"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/assemble"
)

// listener is a listener of the Gateway or of one of its ListenerSets, whether or not it is served.
type listener struct {
	assemble.ListenerFacts
	name       string // for messages
	conditions []metav1.Condition
}

// listeners returns the Gateway's own listeners, followed by the listeners of its ListenerSets.
func (t *trace) listeners() []listener { return memoize(t, t.gateway, t.readListeners) }

func (t *trace) readListeners() (out []listener) {
	status, _ := t.state.GatewayStatus(t.gateway)
	for i, l := range status.Listeners {
		out = append(out, listener{status.Facts[i], string(l.Name), l.Conditions})
	}
	for _, k := range t.state.ListenerSetsOf(t.gateway) {
		set, _ := t.state.ListenerSetStatus(k)
		for i, l := range set.Listeners {
			name := fmt.Sprintf("%s of ListenerSet %s/%s", l.Name, k.Namespace, k.Name)
			out = append(out, listener{set.Facts[i], name, l.Conditions})
		}
	}
	return out
}

// listenerProblem finds the listener on the probe's port whose hostname best matches a host. It returns why that
// listener is not accepted or has unresolved references, or "" if it has no such problem. A listener whose namespace
// may not use its hostname takes no request from another listener, so it counts only if no other listener matches.
func (t *trace) listenerProblem(host string) string {
	best, why, port := -1, "", t.port()
	for _, l := range t.listeners() {
		domain := cmp.Or(l.Hostname, "*")
		precedence := 1 + rank(domain)
		for _, c := range l.conditions {
			if c.Reason == "HostnameNotAllowed" {
				precedence = 0
			}
		}
		if fmt.Sprint(l.Port) != port || (l.Protocol == "UDP") != (t.URL.Scheme == "udp") ||
			host != "" && !MatchesDomain(domain, host) || precedence <= best {
			continue
		}
		best, why = precedence, ""
		for _, c := range l.conditions {
			if c.Status == "False" && (c.Type == "Accepted" || c.Type == "ResolvedRefs") {
				why = fmt.Sprintf("listener %s: %s", l.name, c.Message)
			}
		}
	}
	return why
}

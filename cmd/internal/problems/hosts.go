package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Host is a hostname of a route, together with the TLS listener that serves it. The listener's own hostname is empty or
// a wildcard, so the listener's certificates might not cover the route's hostname.
type Host struct {
	Owner          record.Key // a Gateway or a ListenerSet
	Listener, Name string
	// MaybePlainHTTP means that the route may be meant only for plain HTTP, which the same Gateway also serves. The
	// route is attached to this TLS listener only because the listener has no hostname and the route does not name a
	// listener.
	MaybePlainHTTP bool
}

// TLSHostsOfRoute returns a Host for each hostname under which a route is attached to a TLS listener. It omits a
// hostname that equals the listener's own hostname.
func TLSHostsOfRoute(state *assemble.State, route record.Key) (out []Host) {
	type served struct {
		gateway  record.Key
		hostname string
	}
	bindings, plain := state.Bindings(route), map[served]bool{}
	listeners := make([]record.Listener, len(bindings))
	for i, b := range bindings {
		name, declared := b.Listener[strings.LastIndexByte(b.Listener, '/')+1:], DeclaredListeners(state, listenerOwner(b))
		if at := slices.IndexFunc(declared, func(l record.Listener) bool { return l.Name == name }); at >= 0 {
			listeners[i] = declared[at]
		}
		if listeners[i].Protocol == "HTTP" {
			plain[served{b.Gateway, b.Hostname}] = true
		}
	}
	for i, b := range bindings {
		if l := listeners[i]; len(l.SecretKeys) > 0 && l.Hostname != b.Hostname {
			out = append(out, Host{listenerOwner(b), l.Name, b.Hostname,
				l.Hostname == "" && plain[served{b.Gateway, b.Hostname}] && !routeNamesListener(state, route, l)})
		}
	}
	return out
}

func listenerOwner(b assemble.Binding) record.Key { return *cmp.Or(b.Set, &b.Gateway) }

// routeNamesListener reports whether any parentRef of the route selects the listener by name or by port.
func routeNamesListener(state *assemble.State, route record.Key, l record.Listener) bool {
	served, _ := state.InEffect("", route)
	r, ok := served.Value.(*record.Route)
	return ok && slices.ContainsFunc(r.Parents, func(p record.Parent) bool {
		return p.SectionName == l.Name || p.Port == l.Port
	})
}

// DeclaredListeners returns the listeners of a Gateway or ListenerSet, from the version of the object that is being
// served.
func DeclaredListeners(state *assemble.State, k record.Key) []record.Listener {
	served, _ := state.InEffect("", k)
	return record.AsGateway(served.Value).Listeners
}

// LacksCertFor reports whether the host belongs to this listener, and none of the listener's certificates covers the
// host's name. It returns false if the certificates do not cover the listener's own hostname either, because
// Listener.Findings already reports that problem.
func (l Listener) LacksCertFor(h Host) bool {
	return l.Name == h.Listener && len(l.certificatesFor(h.Name)) == 0 && len(l.certificatesFor(l.Hostname)) > 0
}

// HostFindings returns at most one finding, about the hosts that the listener's certificates do not cover. If all
// uncovered hosts have MaybePlainHTTP set, the finding is a warning. Otherwise the finding is an error, and its message
// leaves out the hosts that have MaybePlainHTTP set.
func (l Listener) HostFindings(hosts []Host) []api.Finding {
	omitted := map[bool][]string{} // keyed by Host.MaybePlainHTTP
	for _, h := range hosts {
		if l.LacksCertFor(h) {
			omitted[h.MaybePlainHTTP] = append(omitted[h.MaybePlainHTTP], h.Name)
		}
	}
	if len(omitted) == 0 {
		return nil
	}
	plain := omitted[false] == nil
	names := omitted[plain]
	slices.Sort(names)
	f := l.notCoveredFinding(names[0])
	if n := len(slices.Compact(names)); n > 1 {
		f.Message += fmt.Sprintf(" and %d more", n-1)
	}
	if plain {
		f.Severity = api.SeverityWarning
		f.Message += ". If only plain HTTP is wanted, name that listener in the route's sectionName"
	}
	return []api.Finding{f}
}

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

// Host is a hostname of a route at a listener for many hosts, whose certificate may cover only some of them.
type Host struct {
	Owner          record.Key // a Gateway or a ListenerSet
	Listener, Name string
	// Plain means that the route may be meant only for plain HTTP, which the same Gateway serves too. It has got to this
	// listener only because that has no hostname, and because the route names no listener.
	Plain bool
}

// HostsOf returns the hosts of a route.
func HostsOf(state *assemble.State, route record.Key) (out []Host) {
	type served struct {
		gateway  record.Key
		hostname string
	}
	bindings, plain := state.Bindings(route), map[served]bool{}
	listeners := make([]record.Listener, len(bindings))
	for i, b := range bindings {
		name, declared := b.Listener[strings.LastIndexByte(b.Listener, '/')+1:], Declared(state, ownerOf(b))
		if at := slices.IndexFunc(declared, func(l record.Listener) bool { return l.Name == name }); at >= 0 {
			listeners[i] = declared[at]
		}
		if listeners[i].Protocol == "HTTP" {
			plain[served{b.Gateway, b.Hostname}] = true
		}
	}
	for i, b := range bindings {
		if l := listeners[i]; len(l.SecretKeys) > 0 && l.Hostname != b.Hostname {
			out = append(out, Host{ownerOf(b), l.Name, b.Hostname,
				l.Hostname == "" && plain[served{b.Gateway, b.Hostname}] && !namesListener(state, route, l)})
		}
	}
	return out
}

func ownerOf(b assemble.Binding) record.Key { return *cmp.Or(b.Set, &b.Gateway) }

// namesListener reports whether a parentRef of a route has the name or the port of a listener.
func namesListener(state *assemble.State, route record.Key, l record.Listener) bool {
	served, _ := state.InEffect("", route)
	r, ok := served.Value.(*record.Route)
	return ok && slices.ContainsFunc(r.Parents, func(p record.Parent) bool {
		return p.SectionName == l.Name || p.Port == l.Port
	})
}

// Declared returns the listeners in the served version of a Gateway or a ListenerSet.
func Declared(state *assemble.State, k record.Key) []record.Listener {
	served, _ := state.InEffect("", k)
	return record.AsGateway(served.Value).Listeners
}

// Omits reports whether a host belongs to a listener whose certificates cover other hosts, but not this one. If they
// cover none, Findings reports that.
func (l Listener) Omits(h Host) bool {
	return l.Name == h.Listener && len(l.offered(h.Name)) == 0 && len(l.offered(l.Hostname)) > 0
}

// OfHosts returns one finding about the hosts that a listener omits, or nothing. If all of them are served without TLS
// too, it is a warning. Otherwise it is an error about the others.
func (l Listener) OfHosts(hosts []Host) []api.Finding {
	omitted := map[bool][]string{} // by Host.Plain
	for _, h := range hosts {
		if l.Omits(h) {
			omitted[h.Plain] = append(omitted[h.Plain], h.Name)
		}
	}
	if len(omitted) == 0 {
		return nil
	}
	plain := omitted[false] == nil
	names := omitted[plain]
	slices.Sort(names)
	f := l.notCovered(names[0])
	if n := len(slices.Compact(names)); n > 1 {
		f.Message += fmt.Sprintf(" and %d more", n-1)
	}
	if plain {
		f.Severity = api.SeverityWarning
		f.Message += ". If only plain HTTP is wanted, name that listener in the route's sectionName"
	}
	return []api.Finding{f}
}

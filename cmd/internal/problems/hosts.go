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

// Host is a hostname of a route at a listener with a wildcard, whose certificate may cover only some of its hosts.
type Host struct {
	Owner          record.Key // a Gateway or a ListenerSet
	Listener, Name string
}

// HostsOf returns the hosts of a route. It omits listeners without a hostname, since these also get the routes that are
// meant only for plain HTTP.
func HostsOf(state *assemble.State, route record.Key) (out []Host) {
	for _, b := range state.Bindings(route) {
		h := Host{*cmp.Or(b.Set, &b.Gateway), b.Listener[strings.LastIndexByte(b.Listener, '/')+1:], b.Hostname}
		if slices.ContainsFunc(Declared(state, h.Owner), func(l record.Listener) bool {
			return l.Name == h.Listener && len(l.SecretKeys) > 0 && strings.HasPrefix(l.Hostname, "*") &&
				l.Hostname != h.Name
		}) {
			out = append(out, h)
		}
	}
	return out
}

// Declared returns the listeners in the served version of a Gateway or a ListenerSet.
func Declared(state *assemble.State, k record.Key) []record.Listener {
	served, _ := state.InEffect("", k)
	switch owner := served.Value.(type) {
	case *record.Gateway:
		return owner.Listeners
	case *record.ListenerSet:
		return owner.Listeners
	}
	return nil
}

// Omits reports whether a host belongs to a listener whose certificates cover other hosts, but not this one. If they
// cover none, Findings reports that.
func (l Listener) Omits(h Host) bool {
	return l.Name == h.Listener && len(l.offered(h.Name)) == 0 && len(l.offered(l.Hostname)) > 0
}

// OfHosts returns one finding about all the hosts that a listener omits, or nothing.
func (l Listener) OfHosts(hosts []Host) []api.Finding {
	var names []string
	for _, h := range hosts {
		if l.Omits(h) {
			names = append(names, h.Name)
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	f := l.notCovered(names[0])
	if n := len(slices.Compact(names)); n > 1 {
		f.Message += fmt.Sprintf(" and %d more", n-1)
	}
	return []api.Finding{f}
}

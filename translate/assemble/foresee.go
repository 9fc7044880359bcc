package assemble

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Foreseen describes what format levels 6 and 12 would change for an object that is assembled at a lower level.
type Foreseen struct {
	KeepsHostname  bool // an invalid listener would reserve a hostname that another listener now serves
	LosesPort      bool // a listener would lose its port to another protocol
	ClaimsRequests bool // the route would reserve its matches where a parent does not accept it
	RedirectsFirst bool // a rule of the route would redirect to HTTPS before authentication
	// RefusedSpellings lists the paths of the route's matches whose other spellings would be refused.
	RefusedSpellings string
}

// Foresee returns what a higher format level would change for a Gateway, a ListenerSet or a route. It exists only for
// the preview of an upgrade.
func (s *State) Foresee(k record.Key) (out Foreseen) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if r := s.routes[k]; r != nil {
		var paths []string
		for _, a := range r.attachments {
			a.previewUpgrade(k, r, &out)
			paths = a.appendRefusedPaths(paths, k)
		}
		out.RefusedSpellings = strings.Join(slices.Compact(slices.Sorted(slices.Values(paths))), ", ")
		return out
	}
	for _, key := range s.gatewaysServing(k) {
		g := s.fleets[key].gateway
		for _, l := range g.of(g.setsByKey[k]) {
			elected, owner := l.port.protocolUsage.winningProtocol(l.Port), l.port.owner(l.hostname)
			out.LosesPort = out.LosesPort || l.valid() && elected != "" && elected != l.protocolFamily()
			out.KeepsHostname = out.KeepsHostname || !l.holdsHostname() && elected != l.protocolFamily() &&
				owner != nil && owner.served() &&
				(owner.hostname != l.hostname || owner.set == l.set || comparePrecedence(l, owner) < 0)
		}
	}
	return out
}

func (a *attachment) previewUpgrade(k record.Key, state *routeState, out *Foreseen) {
	r := state.in(a.gateway.fleet).route()
	for _, o := range a.outcomes {
		out.ClaimsRequests = out.ClaimsRequests || len(a.gateway.fallbackListeners(k, r, o, state.labels)) > 0
	}
	upgrades := func(m record.Match) bool { return new(ReadMatch(m)).RedirectsToHTTPS() }
	for _, b := range a.bindings {
		for i, rule := range r.Rules {
			ofListener, ofRule := b.listener.hasPlaintextAuth(r, i)
			out.RedirectsFirst = out.RedirectsFirst || (ofListener || ofRule) && slices.ContainsFunc(rule.Matches, upgrades)
		}
	}
}

// appendRefusedPaths appends the paths of a route's matches that need a refusal from format.ProtectedPaths on.
func (a *attachment) appendRefusedPaths(paths []string, k record.Key) []string {
	for _, b := range a.bindings {
		if len(b.configs) == 0 || b.configs[0].members[k] == nil { // All configs give the same result.
			continue
		}
		c := b.configs[0]
		for i, items := range c.members[k].items {
			for _, it := range items {
				if h := c.hosts[c.members[k].hosts[i]]; h != nil && h.wouldRefuse[it.sort] {
					paths = append(paths, it.sort.Path)
				}
			}
		}
	}
	return paths
}

// Limits reports whether a record is a route in which the named field, such as loadBalancing, lacks its full effect
// because of another setting.
//
// It exists only for the preview of one upgrade, and remains because it is part of a released API. Do not use it in new
// code.
func (s *State) Limits(k record.Key, field string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	state := s.routes[k]
	if state == nil {
		return false
	}
	for _, a := range state.attachments {
		v := state.in(a.gateway.fleet)
		if v.route() == nil || len(a.bindings) == 0 {
			continue
		}
		if slices.ContainsFunc(s.meetingOf(v.route(), v.Refs, a).limitedSettings(), func(p record.Problem) bool {
			return p.Field == field
		}) {
			return true
		}
	}
	return false
}

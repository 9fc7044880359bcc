package assemble

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The policies of a Gateway and of a ListenerSet apply to the hosts of their listeners. Their records hold them
// compiled, and this file combines them: access adds up, and of other settings the most specific one wins.

// listenerPolicies are the policies that apply to a listener.
type listenerPolicies struct {
	access  []*record.Attached // the Gateway's, then the ListenerSet's
	traffic []*record.Attached // the most specific one last
	behind  bool               // a newer version of its owner restricts access otherwise, but is not live
	// planned means that the policies say what they do with headers. Then the first ofGateway of access are those of
	// the Gateway, if the listener belongs to a ListenerSet.
	planned   bool
	ofGateway int
}

// add adds what the policies of one owner say about a listener, "" = about the listeners of others.
func (p *listenerPolicies) add(owner live, listener string) {
	policies := policiesOf(owner.decoded)
	guards := record.GuardsOf(policies, listener)
	p.access = slices.Concat(p.access, record.ReportsOf(policies, listener), guards)
	if access, newest := protectionOf(owner.stricter); record.GuardOf(newest, listener) != nil {
		p.behind = p.behind || !sameGuards(guards, record.GuardsOf(newest, listener))
	} else if access == record.ReasonNotEnforced {
		p.behind = true // it is closed in place of its policies
	}
	for _, section := range slices.Compact([]string{"", listener}) {
		for i := range policies {
			if a := &policies[i]; a.Guard == nil && a.Section == section {
				p.traffic = append(p.traffic, a)
			}
		}
	}
}

func sameGuards(x, y []*record.Attached) bool { return slices.EqualFunc(x, y, sameGuard) }

// sameGuard reports whether two compiled AccessPolicies admit the same requests. They also do if a new compiler has
// only given the record of their server another name, for which the new one may have to wait.
func sameGuard(a, b *record.Attached) bool {
	x, y := ofKind(a.Guard.Refs, record.KindBackend), ofKind(b.Guard.Refs, record.KindBackend)
	return a.Guard.Digest == b.Guard.Digest || a.Policy == b.Policy && len(x) > 0 && len(y) > 0 && !slices.Equal(x, y)
}

func (p listenerPolicies) equal(q listenerPolicies) bool {
	return p.behind == q.behind && slices.Equal(p.access, q.access) && slices.Equal(p.traffic, q.traffic)
}

// policiesFor returns the policies of a listener, nil = those that every listener without its own has.
func (g *gateway) policiesFor(l *listener) (out listenerPolicies) {
	if l == nil || l.set != nil {
		out.add(g.live, "")
	}
	out.planned = g.applies(format.HeadersOfPolicies)
	if out.planned {
		out.ofGateway = len(out.access)
	}
	switch {
	case l == nil:
	case l.set != nil:
		out.add(l.set.live, l.Name)
	default:
		out.add(g.live, l.Name)
	}
	out.behind = out.behind || l != nil && g.lags(l)
	return out
}

// filters returns what the hosts of a listener run: its policies, and then its own filters. It returns nil if that is
// nothing.
func (p listenerPolicies) filters(own *record.Filters) *listenerFilters {
	if own == nil && p.equal(listenerPolicies{}) {
		return nil
	}
	out := &listenerFilters{policies: p, passed: inheritanceOf(p.traffic)}
	if p.behind {
		out.close(notEnforced(untilNewest))
	}
	out.crowded = !p.leaveRoom(own)
	stages := out.addOwner(&out.owners[0], p.access[:p.ofGateway], nil)
	stages = append(stages, out.addOwner(&out.owners[1], p.access[p.ofGateway:], own)...)
	first := envoy.SlotsBeforeCORS // preflights carry no credentials
	if own != nil {
		first, out.reroutes, out.closed = 0, true, out.closed || len(own.Run) == 0
	}
	if first+len(stages) > envoy.ListenerSlots {
		out.close(notEnforced(
			"all requests are denied, because it has too many filters beside its AccessPolicies: remove some"))
	}
	out.filters = envoy.InListenerSlots(first, stages)
	for _, a := range p.traffic {
		for _, s := range a.Settings {
			if s.Filter != "" {
				out.filters[s.Filter] = s.Config
			}
		}
	}
	if out.reroutes {
		out.filters.ForRerouting()
	}
	return out
}

// leaveRoom reports whether the slots of a listener hold all its AccessPolicies beside its own filters.
func (p listenerPolicies) leaveRoom(own *record.Filters) bool {
	taken := envoy.SlotsBeforeCORS
	if own != nil {
		taken = len(own.Run)
	}
	for _, a := range p.access {
		taken += len(a.Guard.Stages)
	}
	return taken <= envoy.ListenerSlots
}

const untilNewest = "all requests are denied until the newest version, which has other access restrictions, is served"

func notEnforced(message string) record.Problem {
	return record.Problem{Condition: "ResolvedRefs", Reason: record.ReasonNotEnforced, Message: message, Rule: -1}
}

// policiesOf returns the policies in the content of a route, a Gateway or a ListenerSet.
func policiesOf(d *decoded) []record.Attached {
	_, policies := protectionOf(d)
	return policies
}

func protectionOf(d *decoded) (access string, policies []record.Attached) {
	if d == nil {
		return "", nil
	}
	if r, ok := d.value.(*record.Route); ok {
		return record.AccessOf(r.Access, r.Problems), r.Policies
	}
	owner := record.AsGateway(d.value)
	return record.AccessOf(owner.Access, owner.Problems), owner.Policies
}

// weaker reports whether an earlier content may admit requests that the newest one does not.
func (d *decoded) weaker(newest *decoded) bool {
	want, guards := protectionOf(newest)
	have, had := protectionOf(d)
	lost := func(a record.Attached) bool {
		return a.Enforces() && !slices.ContainsFunc(had, func(b record.Attached) bool {
			return b.Enforces() && sameGuard(&a, &b)
		})
	}
	return want != "" && (have != want || want == record.ReasonNotEnforced || slices.ContainsFunc(guards, lost))
}

// ofKind returns the keys of one kind.
func ofKind(keys []record.Key, kind record.Kind) []record.Key {
	return filter(keys, func(k record.Key) bool { return k.Kind == kind })
}

// countCredentials adds to the numbers of uses of the sealed credentials among some records.
func (g *gateway) countCredentials(refs []record.Key, more int) {
	for _, k := range refs {
		if k.Kind != record.KindSecret {
			continue
		}
		g.dirtySecrets[k] = struct{}{}
		if more != 0 {
			tally(g.secrets, k, more)
		}
	}
}

// countPolicies counts a route that enters or leaves a configuration.
func (c *config) countPolicies(s *served, more int) {
	if len(s.route.Policies) > 0 {
		c.withPolicies += more
		c.gateway.countCredentials(s.live.Refs, more)
	}
}

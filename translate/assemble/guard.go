package assemble

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/modelname"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The policies of a Gateway or a ListenerSet apply to the hosts of its listeners. The records hold the policies in
// compiled form, and this file combines them. A ListenerSet's listener runs the AccessPolicies of both the Gateway and
// the ListenerSet. For all other settings, the most specific policy wins.

// listenerPolicies are the policies that apply to a listener.
type listenerPolicies struct {
	access  []*record.Attached // the Gateway's policies, then the ListenerSet's
	traffic []*record.Attached // from least to most specific
	// the Gateway or ListenerSet has a newer version with different restrictions, which is not served yet
	restrictionsOutdated bool
	// hasHeaderPlan means that the Gateway's format level is at least format.HeadersOfPolicies, so that its policies
	// declare which headers they read and set. If so, and if the listener belongs to a ListenerSet, the first
	// gatewayPolicyCount elements of access are the Gateway's policies.
	hasHeaderPlan      bool
	gatewayPolicyCount int
	modelBody          uint32 // see gateway.modelBody
}

// add adds the policies that one owner has for the named listener. An empty name selects the policies that a Gateway
// passes on to the listeners of its ListenerSets.
func (p *listenerPolicies) add(owner live, listener string) {
	policies := policiesOf(owner.decoded)
	guards := record.GuardsOf(policies, listener)
	p.access = slices.Concat(p.access, record.ReportsOf(policies, listener), guards)
	if access, newest := accessHashAndPolicies(owner.stricter); record.GuardOf(newest, listener) != nil {
		p.restrictionsOutdated = p.restrictionsOutdated || !sameAccessPolicies(guards, record.GuardsOf(newest, listener))
	} else if access == record.ReasonNotEnforced {
		p.restrictionsOutdated = true // The newest version fails closed instead of listing its policies.
	}
	for _, section := range slices.Compact([]string{"", listener}) {
		for i := range policies {
			if a := &policies[i]; a.Guard == nil && a.Section == section {
				p.traffic = append(p.traffic, a)
			}
		}
	}
}

func sameAccessPolicies(x, y []*record.Attached) bool {
	return slices.EqualFunc(x, y, sameAccessPolicy)
}

// sameAccessPolicy reports whether two compiled AccessPolicies allow the same requests. Two compilations of the same
// policy version also count as the same if their authorization servers have different record keys. That happens when a
// new compiler renames the server's record, and the old compilation must keep serving until the renamed record arrives.
func sameAccessPolicy(a, b *record.Attached) bool {
	x, y := ofKind(a.Guard.Refs, record.KindBackend), ofKind(b.Guard.Refs, record.KindBackend)
	return a.Guard.Digest == b.Guard.Digest || a.Policy == b.Policy && len(x) > 0 && len(y) > 0 && !slices.Equal(x, y)
}

func (p listenerPolicies) equal(q listenerPolicies) bool {
	return p.restrictionsOutdated == q.restrictionsOutdated && slices.Equal(p.access, q.access) &&
		slices.Equal(p.traffic, q.traffic) && p.modelBody == q.modelBody
}

// policiesFor returns the policies of a listener. If l is nil, it returns the policies that apply to every listener
// that has no policies of its own.
func (g *gateway) policiesFor(l *listener) (out listenerPolicies) {
	if l == nil || l.set != nil {
		out.add(g.live, "")
	}
	out.hasHeaderPlan = g.applies(format.HeadersOfPolicies)
	if out.hasHeaderPlan {
		out.gatewayPolicyCount = len(out.access)
	}
	switch {
	case l == nil:
	case l.set != nil:
		out.add(l.set.live, l.Name)
	default:
		out.add(g.live, l.Name)
		out.modelBody = g.modelBody(l.Listener)
	}
	out.restrictionsOutdated = out.restrictionsOutdated || l != nil && g.hasStaleRestrictions(l)
	return out
}

// filters returns the filters that run for the hosts of a listener: first its policies, and then its own filters. It
// returns nil if there is nothing to run.
func (p listenerPolicies) filters(own *record.Filters) *listenerFilters {
	if own == nil && p.equal(listenerPolicies{}) {
		return nil
	}
	out := &listenerFilters{policies: p, passed: inheritedSettingsOf(p.traffic)}
	if p.restrictionsOutdated {
		out.close(notEnforcedProblem(msgDeniedUntilNewest))
	}
	out.crowded = !p.fitInSlots(own)
	stages := out.addOwnerChecks(&out.owners[0], p.access[:p.gatewayPolicyCount], nil)
	stages = append(stages, out.addOwnerChecks(&out.owners[1], p.access[p.gatewayPolicyCount:], own)...)
	first := envoy.SlotsBeforeCORS // CORS preflights carry no credentials, so the checks run after CORS.
	if own != nil {
		first, out.reroutes, out.closed = p.modelSlots(), true, out.closed || len(own.Run) == 0
	}
	if first+len(stages) > envoy.ListenerSlots {
		out.close(notEnforcedProblem(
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
	if pages := out.filters[envoy.ErrorPagesSlot]; pages != nil && len(out.passed.headers) > 0 {
		out.filters[envoy.ErrorPagesSlot] = out.passed.headers.OnPages(pages)
	}
	if p.modelBody > 0 {
		modelname.Fill(out.filters, p.modelBody)
	}
	if out.mayChangeRoute() {
		out.filters.ForRerouting()
	}
	return out
}

// modelSlots returns the number of listener slots that routing by model takes before the listener's own filters.
func (p listenerPolicies) modelSlots() int {
	if p.modelBody == 0 {
		return 0
	}
	return modelname.ListenerSlots
}

// fitInSlots reports whether all AccessPolicies of a listener fit into its filter slots together with its own filters.
func (p listenerPolicies) fitInSlots(own *record.Filters) bool {
	taken := envoy.SlotsBeforeCORS
	if own != nil {
		taken = p.modelSlots() + len(own.Run)
	}
	for _, a := range p.access {
		taken += len(a.Guard.Stages)
	}
	return taken <= envoy.ListenerSlots
}

const msgDeniedUntilNewest = "all requests are denied until the newest version, which has other access restrictions, " +
	"is served"

func notEnforcedProblem(message string) record.Problem {
	return record.Problem{Condition: "ResolvedRefs", Reason: record.ReasonNotEnforced, Message: message, Rule: -1}
}

// policiesOf returns the policies in the content of a route, a Gateway or a ListenerSet.
func policiesOf(d *decoded) []record.Attached {
	_, policies := accessHashAndPolicies(d)
	return policies
}

func accessHashAndPolicies(d *decoded) (access string, policies []record.Attached) {
	if d == nil {
		return "", nil
	}
	if r, ok := d.value.(*record.Route); ok {
		return record.AccessOf(r.Access, r.Problems), r.Policies
	}
	owner := record.AsGateway(d.value)
	return record.AccessOf(owner.Access, owner.Problems), owner.Policies
}

// weaker reports whether the receiver, an earlier content, may allow requests that the newest content denies.
func (d *decoded) weaker(newest *decoded) bool {
	want, guards := accessHashAndPolicies(newest)
	have, had := accessHashAndPolicies(d)
	lost := func(a record.Attached) bool {
		return a.Enforces() && !slices.ContainsFunc(had, func(b record.Attached) bool {
			return b.Enforces() && sameAccessPolicy(&a, &b)
		})
	}
	return want != "" && (have != want || want == record.ReasonNotEnforced || slices.ContainsFunc(guards, lost))
}

// ofKind returns the keys of one kind.
func ofKind(keys []record.Key, kind record.Kind) []record.Key {
	return filter(keys, func(k record.Key) bool { return k.Kind == kind })
}

// countCredentials adjusts the use count of each secret record among refs by the given amount, which may be 0, and
// marks the secret as dirty.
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

// countPolicies updates the counts of policies and credentials when a route enters (delta is 1) or leaves (delta is -1)
// a RouteConfiguration.
func (c *config) countPolicies(s *served, delta int) {
	if len(s.route.Policies) > 0 {
		c.withPolicies += delta
		c.gateway.filtered = true
		c.gateway.countCredentials(s.live.Refs, delta)
	}
}

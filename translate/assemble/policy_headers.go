package assemble

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A policy that reads a request header fails silently if the header never arrives: all clients share one rate limit
// bucket, or are sent to random endpoints. To find such policies, this file simulates how each auth check of an Envoy
// route changes the headers of a request.

// headerProblem reports that a policy does not receive a header that it reads, or receives the client's value instead
// of a verified one.
type headerProblem struct {
	record.Problem
	ineffectivePolicy record.Object // the policy that never receives the header; zero if it still has an effect
}

func problemsOf(all []headerProblem) (out []record.Problem) {
	for _, l := range all {
		out = append(out, l.Problem)
	}
	return out
}

// missingHeaderGap returns why a policy is not enforced if the problems show that one of its headers never arrives, and
// nil otherwise.
func missingHeaderGap(policy record.Object, all []headerProblem) *policyGap {
	at := slices.IndexFunc(all, func(l headerProblem) bool { return l.ineffectivePolicy == policy })
	if at < 0 {
		return nil
	}
	return &policyGap{reason: all[at].Reason, message: all[at].Message, field: all[at].Field}
}

// headerState records what has happened to the headers of a request so far.
type headerState struct {
	edge envoy.Edge
	// anyHeaderMayBeSet means that an ExternalAuth filter has run that may have set any header.
	anyHeaderMayBeSet bool
	changed           map[string]headerChange
	// by header: the policy field that has relied on the value that the client sent
	clientValueTrustedBy map[string]string
	// wouldBeSetBy maps a header to the policy in Report mode that would set the header if the policy were enforced.
	wouldBeSetBy map[string]string
}

type headerChange struct {
	whyRemoved           string // why the header was removed; empty if it was set
	removedOnlySometimes bool   // the header is removed from only some requests
	encodedBy            string // the check that may have set the header to a base64-encoded list
}

func (t *headerState) clone() *headerState {
	return &headerState{t.edge, t.anyHeaderMayBeSet, maps.Clone(t.changed), maps.Clone(t.clientValueTrustedBy),
		maps.Clone(t.wouldBeSetBy)}
}

func (t *headerState) recordChange(why string, names ...string) {
	for _, name := range names {
		t.changed[strings.ToLower(name)] = headerChange{whyRemoved: why}
	}
}

// checkRead simulates that a policy field reads a header, and returns a problem if the header has been removed by then.
// If the field gets the value that the client sent, checkRead notes the field in clientValueTrustedBy.
func (t *headerState) checkRead(rule int, policy record.Object, field, header string) []headerProblem {
	reader := fmt.Sprintf("%s of %s %s", field, policy.Kind, policy.Name)
	c, known := t.changed[strings.ToLower(header)]
	if !known && !t.anyHeaderMayBeSet {
		c.whyRemoved = t.edge.WhyDropped(header, false)
		if c.whyRemoved == "" {
			t.clientValueTrustedBy[header] = reader
		}
	}
	if c.whyRemoved == "" {
		return nil
	}
	reaches, by := "never reaches", policy
	if c.removedOnlySometimes {
		reaches, by = "does not always reach", record.Object{}
	}
	p := headerDroppedProblem(rule, fmt.Sprintf("header %q %s %s, because %s", header, reaches, reader, c.whyRemoved))
	p.Field = field
	return []headerProblem{{p, by}}
}

// applyOwnerChecks simulates the auth checks of one owner, such as a listener or a rule, and returns their problems.
// One such problem is that a check sets a header after a check of an earlier owner has trusted the client's value of
// that header. That problem is reported for the later owner only, so that the author of a route cannot change the
// status of the Gateway's policy.
func (t *headerState) applyOwnerChecks(rule int, o ownerChecks) (out []headerProblem) {
	t.recordChange("it is removed where a check of another rule or listener sets it: name another header",
		o.stripHeaders...)
	for _, c := range slices.Backward(o.checks) {
		for _, h := range c.IdentityHeaders() {
			late := c.Name + " sets it only afterwards: "
			here, together := "name another header", "give both the same target"
			if c.KeepsClientValue { // The check is a filter, and filters always run after policies.
				here = "ask its server with authentication.forward of the same policy instead"
				together = here
			}
			if slices.Contains(o.stripHeaders, h) {
				t.recordChange(late+here, h)
			}
			if reader := t.clientValueTrustedBy[h]; reader != "" {
				out = append(out, clientHeaderProblem(rule, h, reader, late+together))
			}
		}
	}
	for _, c := range o.checks {
		out = append(out, t.applyCheck(rule, c)...)
	}
	return out
}

func clientHeaderProblem(rule int, header, reader, why string) headerProblem {
	p := headerDroppedProblem(rule, fmt.Sprintf("header %q reaches %s as the client has sent it, because %s",
		header, reader, why))
	p.Reason = "HeaderFromClient"
	return headerProblem{Problem: p}
}

// applyCheck simulates one check on the request's headers, and returns the check's problems. It ignores the headers
// that an ExternalAuth filter reads, because droppedHeaders already reports those that the Gateway drops.
func (t *headerState) applyCheck(rule int, c headerplan.Check) (out []headerProblem) {
	for _, r := range c.Reads {
		if r.Field == headerplan.FieldExternalAuth {
			continue
		}
		lost := t.checkRead(rule, c.Policy, r.Field, r.Header)
		if !c.Trusts(r) {
			delete(t.clientValueTrustedBy, r.Header)
			// The policy stays effective: it still requires credentials, which the client may send in another part of
			// the request.
			for i := range lost {
				lost[i].ineffectivePolicy = record.Object{}
			}
		}
		out = append(out, lost...)
		_, changed := t.changed[r.Header]
		if reader, by := t.clientValueTrustedBy[r.Header], t.wouldBeSetBy[r.Header]; reader != "" && by != "" && !changed &&
			!c.ReportOnly {
			out = append(out, clientHeaderProblem(rule, r.Header, reader,
				by+" only reports, and sets no header: enforce both, or let both report"))
		}
	}
	for _, name := range c.Denies {
		if by := t.changed[name].encodedBy; by != "" {
			p := headerDroppedProblem(rule, fmt.Sprintf("%s may miss a value in header %q, because %s writes a claim "+
				"that is a list in base64: move the match to that policy", c.Name, name, by))
			p.Reason = "HeaderEncoded"
			out = append(out, headerProblem{p, c.Policy})
		}
	}
	for _, name := range c.WouldSet {
		t.wouldBeSetBy[name] = c.Name
	}
	for _, name := range c.Removes {
		if t.changed[name].whyRemoved == "" || !c.Skippable {
			t.changed[name] = headerChange{whyRemoved: c.Name + " removes it after authentication: name a header that " +
				"authentication sets, or set its forwardCredentials or forwardToken", removedOnlySometimes: c.Skippable}
		}
	}
	t.recordChange("", c.Sets...)
	for _, name := range c.Lists {
		t.changed[name] = headerChange{encodedBy: c.Name}
	}
	if c.SetsAnyHeader {
		t.anyHeaderMayBeSet = true
		clear(t.changed)
	}
	return out
}

// simulateHeaders returns the header state of a request that has passed the listener's filters, and the problems of the
// listener's policies. g may be nil.
func (g *listenerFilters) simulateHeaders(edge envoy.Edge) (t *headerState, problems []headerProblem) {
	t = &headerState{edge: edge, changed: map[string]headerChange{}, clientValueTrustedBy: map[string]string{},
		wouldBeSetBy: map[string]string{}}
	if edge.SetForwarded { // The policies of routes receive these headers, but the listener's policies do not.
		defer t.recordChange("", "x-real-ip", "x-forwarded-host", "x-forwarded-port", "x-forwarded-scheme", "x-scheme")
	}
	if g == nil {
		return t, nil
	}
	for _, o := range g.owners {
		problems = append(problems, t.applyOwnerChecks(-1, o)...)
	}
	return t, problems
}

// headersOfPolicies returns a problem for each header that the AccessPolicies of a listener read but never receive.
func (g *listenerFilters) headersOfPolicies(edge envoy.Edge) []headerProblem {
	_, problems := g.simulateHeaders(edge)
	return problems
}

// missingRouteHeaderGap returns why a route's policy is not enforced on a Gateway if a header that the policy reads
// never arrives, and nil otherwise.
func (s *State) missingRouteHeaderGap(g *gateway, policy record.Object, route record.Key, l live) *policyGap {
	a := s.routes[route].attachments.to(g.key)
	if a == nil ||
		policy.Kind == record.AccessPolicy && !slices.ContainsFunc(entriesForPolicy(l.decoded, policy), readsHeaders) {
		return nil
	}
	m := s.meetingOf(l.route(), l.Refs, a)
	hashes := func(b routeBackend) bool { return b.hashKey.GetHeader() != nil && *b.hashBalancingPolicy == policy }
	if policy.Kind != record.AccessPolicy && !slices.ContainsFunc(m.backends, hashes) {
		return nil
	}
	return missingHeaderGap(policy, m.headersOfPolicies())
}

func readsHeaders(a record.Attached) bool {
	return a.Guard != nil && a.Guard.Headers != nil && len(a.Guard.Headers.Reads) > 0
}

// headersOfPolicies returns a problem for each header that is removed before a rule's AccessPolicies read it, or before
// the rule's backends hash it to choose an endpoint.
func (m routeOnGateway) headersOfPolicies() (out []headerProblem) {
	if !m.gateway.applies(format.HeadersOfPolicies) {
		return nil
	}
	hashes := slices.ContainsFunc(m.backends, func(b routeBackend) bool { return b.hashKey.GetHeader() != nil })
	reads := func(c headerplan.Check) bool { return len(c.Reads) > 0 }
	own := slices.ContainsFunc(m.route.Policies, readsHeaders)
	for i, b := range m.bindings {
		guard := b.listener.guard
		same := func(c binding) bool { return c.listener.guard == guard }
		concerned := hashes || own || guard != nil && slices.ContainsFunc(guard.checks, reads)
		if !concerned || !b.listener.http() || slices.ContainsFunc(m.bindings[:i], same) {
			continue
		}
		t, _ := guard.simulateHeaders(m.gateway.edge())
		for rule := range m.route.Rules {
			out = append(out, m.ruleHeaderProblems(t, guard, rule, hashes)...)
		}
	}
	return out
}

// ruleHeaderProblems returns the header problems of a rule's Envoy routes, without duplicates. hashes says whether any
// backend hashes a header to choose endpoints. If none does, the Envoy routes without checks are skipped.
func (m routeOnGateway) ruleHeaderProblems(t *headerState, guard *listenerFilters, rule int,
	hashes bool) (out []headerProblem) {
	for i := range m.matches[rule] {
		match := &m.matches[rule][i]
		if !hashes && !match.HasChecks {
			continue
		}
		for _, p := range m.routeHeaderProblems(t.clone(), guard, rule, match.Route()) {
			if !slices.Contains(out, p) {
				out = append(out, p)
			}
		}
	}
	return out
}

// routeHeaderChecks returns the checks of one Envoy route of a rule, in the order in which they run.
func routeHeaderChecks(r *record.Route, rule int, route *routev3.Route) []headerplan.Check {
	var reporting, enforced []headerplan.Check
	for i := range r.Policies {
		switch a := &r.Policies[i]; {
		case a.Guard == nil || !slices.Contains(a.Rules, rule):
		case a.Guard.Reports:
			reporting = append(reporting, headerUsageOf(a))
		default:
			enforced = append(enforced, headerUsageOf(a))
		}
	}
	out := append(reporting, headerplan.SortByHeaderDependencies(enforced,
		func(c headerplan.Check) headerplan.Check { return c })...)
	for _, slot := range filterkind.RuleFilterSlots(r, rule, route.TypedPerFilterConfig) {
		out = append(out, filterkind.CheckInSlot(slot))
	}
	return out
}

// routeHeaderProblems follows a request from its listener through an Envoy route to the choice of an endpoint, and
// returns the problems on the way.
func (m routeOnGateway) routeHeaderProblems(t *headerState, guard *listenerFilters, rule int,
	route *routev3.Route) []headerProblem {
	own := ownerChecks{headerplan.RemovedInRoute(route), routeHeaderChecks(m.route, rule, route)}
	if guard != nil {
		own.stripHeaders = headerplan.ExceptSetBy(own.stripHeaders, guard.checks)
	}
	out := t.applyOwnerChecks(rule, own)
	for _, b := range m.backendsNamed(envoy.Destinations(route.GetRoute())) {
		if b.hashKey.GetHeader() == nil {
			continue
		}
		last := t.clone()
		removed, set := envoy.RequestChanges(route, b.Name)
		last.recordChange("a RequestHeaderModifier removes it first: keep the header, or name another", removed...)
		last.recordChange("", set...)
		out = append(out, last.checkRead(rule, *b.hashBalancingPolicy, record.FieldLoadBalancing,
			b.hashKey.GetHeader().HeaderName)...)
	}
	return out
}

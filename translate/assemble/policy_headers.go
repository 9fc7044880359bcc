package assemble

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A policy that never gets its header fails silently: all clients share one bucket, or reach random endpoints. This
// file follows the headers of a request through the checks of its Envoy route, to find such policies.

// lostHeader is the problem of a header that does not reach its reader as it should.
type lostHeader struct {
	record.Problem
	by record.Object // the policy that never gets it; zero = its reader has an effect all the same
}

func problemsOf(all []lostHeader) (out []record.Problem) {
	for _, l := range all {
		out = append(out, l.Problem)
	}
	return out
}

// lapseOfHeaders returns the lapse of a policy that never gets one of its headers, nil = it gets all.
func lapseOfHeaders(policy record.Object, all []lostHeader) *lapse {
	at := slices.IndexFunc(all, func(l lostHeader) bool { return l.by == policy })
	if at < 0 {
		return nil
	}
	return &lapse{reason: all[at].Reason, message: all[at].Message, field: all[at].Field}
}

// headerTrail is what has happened to the headers of a request so far.
type headerTrail struct {
	edge envoy.Edge
	// opaque means that an ExternalAuth filter has run which may have set any header.
	opaque  bool
	changed map[string]headerChange
	trusted map[string]string // who has taken a header of the client on trust
	// withheld has the reporting policies whose logins would set a header.
	withheld map[string]string
}

type headerChange struct {
	why       string // the header is gone, "" = it has been set
	sometimes bool   // it stays in some requests
}

func (t *headerTrail) clone() *headerTrail {
	return &headerTrail{t.edge, t.opaque, maps.Clone(t.changed), maps.Clone(t.trusted), maps.Clone(t.withheld)}
}

func (t *headerTrail) change(why string, names ...string) {
	for _, name := range names {
		t.changed[strings.ToLower(name)] = headerChange{why: why}
	}
}

// read returns a problem if a field of a policy does not get its header.
func (t *headerTrail) read(rule int, policy record.Object, field, header string) []lostHeader {
	reader := fmt.Sprintf("%s of %s %s", field, policy.Kind, policy.Name)
	c, known := t.changed[strings.ToLower(header)]
	if !known && !t.opaque {
		c.why = t.edge.WhyDropped(header, false)
		if c.why == "" {
			t.trusted[header] = reader
		}
	}
	if c.why == "" {
		return nil
	}
	reaches, by := "never reaches", policy
	if c.sometimes {
		reaches, by = "does not always reach", record.Object{}
	}
	p := headerDropped(rule, fmt.Sprintf("header %q %s %s, because %s", header, reaches, reader, c.why))
	p.Field = field
	return []lostHeader{{p, by}}
}

// passOwner follows the request through the checks of one owner, and returns their problems. One is that they set a
// header whose value a check of an earlier owner has taken from the client. That does not count against the earlier
// check, because a tenant must not be able to change the status of the Gateway's policy.
func (t *headerTrail) passOwner(rule int, o ownerChecks) (out []lostHeader) {
	t.change("it is removed where a check of another rule or listener sets it: name another header", o.forged...)
	for _, c := range slices.Backward(o.checks) {
		for _, h := range c.Identities() {
			late := c.Name + " sets it only afterwards: "
			here, together := "name another header", "give both the same target"
			if c.Optional { // Filters always follow policies.
				here = "ask its server with authentication.forward of the same policy instead"
				together = here
			}
			if slices.Contains(o.forged, h) {
				t.change(late+here, h)
			}
			if reader := t.trusted[h]; reader != "" {
				out = append(out, headerFromClient(rule, h, reader, late+together))
			}
		}
	}
	for _, c := range o.checks {
		out = append(out, t.pass(rule, c)...)
	}
	return out
}

func headerFromClient(rule int, header, reader, why string) lostHeader {
	p := headerDropped(rule, fmt.Sprintf("header %q reaches %s as the client has sent it, because %s", header, reader,
		why))
	p.Reason = "HeaderFromClient"
	return lostHeader{Problem: p}
}

// pass follows the request through a check, and returns its problems. Those of an ExternalAuth filter whose header the
// Gateway drops are found by droppedHeaders.
func (t *headerTrail) pass(rule int, c headerplan.Check) (out []lostHeader) {
	for _, r := range c.Reads {
		if r.Field == headerplan.FieldServer {
			continue
		}
		lost := t.read(rule, c.Policy, r.Field, r.Header)
		if !c.Trusts(r) {
			delete(t.trusted, r.Header)
			for i := range lost { // The login still admits only those with credentials, which may be in another place.
				lost[i].by = record.Object{}
			}
		}
		out = append(out, lost...)
		_, changed := t.changed[r.Header]
		if reader, by := t.trusted[r.Header], t.withheld[r.Header]; reader != "" && by != "" && !changed && !c.Reports {
			out = append(out, headerFromClient(rule, r.Header, reader,
				by+" only reports, and sets no header: enforce both, or let both report"))
		}
	}
	for _, name := range c.WouldSet {
		t.withheld[name] = c.Name
	}
	for _, name := range c.Removes {
		if t.changed[name].why == "" || !c.Skippable {
			t.changed[name] = headerChange{c.Name + " removes it after authentication: name a header that " +
				"authentication sets, or set its forwardCredentials or forwardToken", c.Skippable}
		}
	}
	t.change("", c.Sets...)
	if c.Opaque {
		t.opaque = true
		clear(t.changed)
	}
	return out
}

// trail returns the trail of a request that has passed the filters, which may be nil, and the problems of the policies.
func (g *listenerFilters) trail(edge envoy.Edge) (t *headerTrail, problems []lostHeader) {
	t = &headerTrail{edge: edge, changed: map[string]headerChange{}, trusted: map[string]string{},
		withheld: map[string]string{}}
	if edge.SetForwarded { // Routes' policies get them.
		defer t.change("", "x-real-ip", "x-forwarded-host", "x-forwarded-port", "x-forwarded-scheme", "x-scheme")
	}
	if g == nil {
		return t, nil
	}
	for _, o := range g.owners {
		problems = append(problems, t.passOwner(-1, o)...)
	}
	return t, problems
}

// headersOfPolicies returns a problem for each header that the AccessPolicies of a listener read, but never get.
func (g *listenerFilters) headersOfPolicies(edge envoy.Edge) []lostHeader {
	_, problems := g.trail(edge)
	return problems
}

// lapseOfRouteHeaders returns why a policy of a route never gets one of its headers on a Gateway, nil = it gets all.
func (s *State) lapseOfRouteHeaders(g *gateway, policy record.Object, route record.Key, l live) *lapse {
	a := s.routes[route].attachments.to(g.key)
	if a == nil || policy.Kind == record.AccessPolicy && !slices.ContainsFunc(listed(l.decoded, policy), readsHeaders) {
		return nil
	}
	m := s.meetingOf(l.route(), l.Refs, a)
	hashes := func(b routeBackend) bool { return b.hash.GetHeader() != nil && *b.hashed == policy }
	if policy.Kind != record.AccessPolicy && !slices.ContainsFunc(m.backends, hashes) {
		return nil
	}
	return lapseOfHeaders(policy, m.headersOfPolicies())
}

func readsHeaders(a record.Attached) bool {
	return a.Guard != nil && a.Guard.Headers != nil && len(a.Guard.Headers.Reads) > 0
}

var firstRouteSlot = []byte(envoy.RouteSlot(0))

// headersOfPolicies returns a problem for each header that the AccessPolicies of a rule or the hashes of its backends
// read, but never get.
func (m meeting) headersOfPolicies() (out []lostHeader) {
	if !m.gateway.applies(format.HeadersOfPolicies) {
		return nil
	}
	hashes := slices.ContainsFunc(m.backends, func(b routeBackend) bool { return b.hash.GetHeader() != nil })
	reads := func(c headerplan.Check) bool { return len(c.Reads) > 0 }
	own := slices.ContainsFunc(m.route.Policies, readsHeaders)
	for i, b := range m.bindings {
		guard := b.listener.guard
		same := func(c binding) bool { return c.listener.guard == guard }
		concerned := hashes || own || guard != nil && slices.ContainsFunc(guard.checks, reads)
		if !concerned || !b.listener.http() || slices.ContainsFunc(m.bindings[:i], same) {
			continue
		}
		t, _ := guard.trail(m.gateway.edge())
		for rule := range m.route.Rules {
			out = append(out, m.passRule(t, guard, rule, hashes)...)
		}
	}
	return out
}

// passRule returns the problems of the Envoy routes of a rule, each once. Without hashes, only those with checks count.
func (m meeting) passRule(t *headerTrail, guard *listenerFilters, rule int, hashes bool) (out []lostHeader) {
	for _, match := range m.route.Rules[rule].Matches {
		var route routev3.Route
		if !hashes && !bytes.Contains(match.Bytes, firstRouteSlot) || proto.Unmarshal(match.Bytes, &route) != nil {
			continue
		}
		for _, p := range m.passRoute(t.clone(), guard, rule, &route) {
			if !slices.Contains(out, p) {
				out = append(out, p)
			}
		}
	}
	return out
}

// checksOf returns the checks of an Envoy route of a rule, in their order.
func checksOf(r *record.Route, rule int, route *routev3.Route) []headerplan.Check {
	var reporting, enforced []headerplan.Check
	for i := range r.Policies {
		switch a := &r.Policies[i]; {
		case a.Guard == nil || !slices.Contains(a.Rules, rule):
		case a.Guard.Reports:
			reporting = append(reporting, checkOf(a))
		default:
			enforced = append(enforced, checkOf(a))
		}
	}
	out := append(reporting, headerplan.Order(enforced, func(c headerplan.Check) headerplan.Check { return c })...)
	for _, slot := range filterkind.RouteSlots(r, rule, route.TypedPerFilterConfig) {
		out = append(out, filterkind.CheckIn(slot))
	}
	return out
}

// passRoute follows a request from its listener through an Envoy route to the choice of an endpoint.
func (m meeting) passRoute(t *headerTrail, guard *listenerFilters, rule int, route *routev3.Route) []lostHeader {
	own := ownerChecks{headerplan.RemovedInRoute(route), checksOf(m.route, rule, route)}
	if guard != nil {
		own.forged = headerplan.Spare(own.forged, guard.checks)
	}
	out := t.passOwner(rule, own)
	for _, b := range m.named(envoy.Destinations(route.GetRoute())) {
		if b.hash.GetHeader() == nil {
			continue
		}
		last := t.clone()
		removed, set := envoy.RequestChanges(route, b.Name)
		last.change("a RequestHeaderModifier removes it first: keep the header, or name another", removed...)
		last.change("", set...)
		out = append(out, last.read(rule, *b.hashed, record.FieldLoadBalancing, b.hash.GetHeader().HeaderName)...)
	}
	return out
}

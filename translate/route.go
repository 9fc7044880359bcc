package translate

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/recordname"
	"github.com/fleetgate/fleetgate/translate/record"
)

// routeSpec is the common shape of HTTPRoutes and GRPCRoutes. A GRPCRoute is converted to the shape of an HTTPRoute
// first.
type routeSpec struct {
	object    record.Object
	hostnames []gatewayv1.Hostname
	parents   []gatewayv1.ParentReference
	rules     []gatewayv1.HTTPRouteRule
	consumer  string // of its backends
	grpc      bool
	regexes   regexBudget
	reported  regexBudget // of its reporting policies
	ownPaths  []string    // of policies, for which a rule has a match
	bodies    int         // see reserveBodyBytes

	positionalCookies bool // sessions get no lasting cookie names: see sessionOfShare
	hasOtherCookies   bool // a compiled session has two cookie names
}

// compileRoute compiles a route, once for all its parents.
func compileRoute(v *view, k record.Key) compiled {
	kind, name := recordname.Split(k.Name)
	f := fact[routeFact](v, kind, k.Namespace, name)
	if problems := v.excess(kind, k.Namespace, name); problems != nil {
		refs := parents(k.Namespace, f.parentRefs())
		return compiled{value: record.Route{Object: f.object, Created: f.created, Parents: refs, Problems: problems}}
	}
	out := compileSpec(v, f)
	out.Spec = v.keptSpec(f)
	if v.c.cfg.Allows(format.Failover) {
		out.DNS = f.dns
	}
	return compiled{value: out, refs: refsOfRoute(out)}
}

// compileSpec compiles one version of a route.
func compileSpec(v *view, f *routeFact) record.Route {
	if s := streamOf(f); s != nil {
		out := compileStream(v, f, s)
		guardStream(v, &out)
		return out
	}
	spec := lower(f)
	out := compileRules(v, f, spec)
	if !spec.hasOtherCookies || canFit(out) {
		return out
	}
	// A second cookie name takes a filter in each match. The route is served with the names that it had before.
	spec = lower(f)
	spec.positionalCookies = true
	out = compileRules(v, f, spec)
	noted := out
	noted.Problems = append(slices.Clip(out.Problems), record.Limited(-1, "the route is too large for lasting names of "+
		"session cookies, so sessions end if rules or backends change their order: split the route"))
	if canFit(noted) {
		return noted
	}
	return out
}

// canFit reports whether a route without its spec fits into a record once pack has left out its reporting policies.
func canFit(route record.Route) bool {
	bare, _ := withoutReports(compiled{value: route, refs: refsOfRoute(route)}, "")
	_, size := encode(record.Key{}, bare)
	return size <= maxRecord
}

// compileRules compiles an HTTPRoute or a GRPCRoute.
func compileRules(v *view, f *routeFact, spec *routeSpec) record.Route {
	out := record.Route{Object: f.object, Created: f.created, Parents: parents(spec.object.Namespace, spec.parents)}
	out.Hostnames, out.Problems = hostnames(spec.hostnames)
	scope, problems := f.scope()
	out.Scope, out.Problems = scope, append(out.Problems, problems...)
	policies := readPolicies(v, spec)
	for i := range spec.rules {
		rule := ruleCompiler{view: v, spec: spec, index: i, rule: &spec.rules[i], parents: out.Parents, scope: scope,
			policies: policies}
		out.Rules = append(out.Rules, rule.compile())
		out.Problems = append(out.Problems, rule.problems...)
	}
	out.Access, out.Policies = v.access, policies.attached
	return out
}

func (f *routeFact) parentRefs() []gatewayv1.ParentReference {
	switch {
	case f.http != nil:
		return f.http.ParentRefs
	case f.grpc != nil:
		return f.grpc.ParentRefs
	}
	return streamOf(f).parents
}

// lower returns the common shape of an HTTPRoute or a GRPCRoute.
func lower(f *routeFact) *routeSpec {
	if f.http != nil {
		return &routeSpec{object: f.object, hostnames: f.http.Hostnames, parents: f.http.ParentRefs,
			rules: f.http.Rules, consumer: consumerAuto}
	}
	return lowerGRPC(f)
}

// refsOfRoute returns the records that must exist before a route may be served: its backends, their endpoints, and
// what its policies need.
func refsOfRoute(r record.Route) []record.Key {
	seen := map[record.Key]bool{}
	var out []record.Key
	use := func(b record.Key) {
		if !seen[b] {
			seen[b] = true
			out = append(out, withEndpoints(b)...)
		}
	}
	for _, rule := range r.Rules {
		for _, m := range rule.Matches {
			for _, b := range m.Backends {
				use(b)
			}
		}
		for _, s := range rule.Stream {
			if s.Backend != nil {
				use(*s.Backend)
			}
		}
	}
	return append(out, refsOfPolicies(r.Policies)...)
}

// hostname matches the hostnames that the API accepts. They are validated here too, because a single invalid one would
// make Envoy reject the whole configuration.
var hostname = regexp.MustCompile(`^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)

// hostnames returns the valid hostnames in lower case. An invalid one rejects the whole route, because omitting it
// could make the route match more requests.
func hostnames(in []gatewayv1.Hostname) (out []string, problems []record.Problem) {
	for _, h := range in {
		lower := strings.ToLower(string(h))
		switch {
		case !hostname.MatchString(lower):
			problems = append(problems, accepted("UnsupportedValue",
				fmt.Sprintf("hostname %q is not valid: use a DNS name, with or without \"*.\" before it", h)))
		case !slices.Contains(out, lower):
			out = append(out, lower)
		}
	}
	return out, problems
}

// parents returns the parentRefs of a route with defaults applied. namespace is that of the route.
func parents(namespace string, refs []gatewayv1.ParentReference) []record.Parent {
	var out []record.Parent
	for _, p := range refs {
		parent := record.Parent{Group: gatewayv1.GroupName, Kind: "Gateway", Namespace: namespace, Name: string(p.Name)}
		if p.Group != nil {
			parent.Group = string(*p.Group)
		}
		if p.Kind != nil {
			parent.Kind = string(*p.Kind)
		}
		if parent.Local = p.Namespace == nil; !parent.Local {
			parent.Namespace = string(*p.Namespace)
		}
		if p.SectionName != nil {
			parent.SectionName = string(*p.SectionName)
		}
		if p.Port != nil {
			parent.Port = int32(*p.Port)
		}
		out = append(out, parent)
	}
	return out
}

// ruleCompiler compiles one rule. It decides on the rule's action once, and then creates an Envoy route for each match.
type ruleCompiler struct {
	view     *view
	spec     *routeSpec
	index    int
	rule     *gatewayv1.HTTPRouteRule
	parents  []record.Parent
	scope    string // the scope of the default Gateways that are also parents
	policies *routePolicies

	problems []record.Problem
	backends []record.Key
}

// refuse records a problem that prevents the rule from being served, so that the rule answers 500.
func (r *ruleCompiler) refuse(reason, message string) { r.refuseFor(accepted(reason, message)) }

// refuseFor is like refuse, for a problem that may have a cause.
func (r *ruleCompiler) refuseFor(p record.Problem) {
	if isReferenceReason(p.Reason) {
		p.Condition = "ResolvedRefs"
	}
	r.note(&p)
}

// isReferenceReason reports whether a reason belongs to the condition ResolvedRefs.
func isReferenceReason(reason string) bool {
	return slices.Contains([]string{string(gatewayv1.RouteReasonInvalidKind), reasonInvalidPolicy,
		reasonInvalidFilter,
		string(gatewayv1.RouteReasonRefNotPermitted), string(gatewayv1.RouteReasonBackendNotFound)}, reason)
}

// note records a problem of this rule.
func (r *ruleCompiler) note(p *record.Problem) {
	q := *p
	q.Rule = r.index
	if !slices.Contains(r.problems, q) {
		r.problems = append(r.problems, q)
	}
}

// compile compiles the rule. If any part of it is invalid, all matches that Envoy can express answer 500. For the
// others, see claim.
func (r *ruleCompiler) compile() record.Rule {
	out := record.Rule{}
	r.inheritDefaults()
	r.describeDefaults(&out)
	if r.rule.Name != nil {
		out.Name = string(*r.rule.Name)
	}
	matches := r.rule.Matches
	if len(matches) == 0 {
		matches = []gatewayv1.HTTPRouteMatch{{}}
	}
	valid := make([]bool, len(matches))
	ok := true
	for i := range matches {
		if err := checkMatch(&matches[i], &r.spec.regexes); err != nil {
			r.refuse("UnsupportedValue", fmt.Sprintf("match %d: %v", i, err))
			ok = false
			continue
		}
		valid[i] = true
	}
	a := r.compileAction()
	for i := range matches {
		if valid[i] {
			out.Matches = append(out.Matches, r.compileMatch(i, &matches[i], a, ok)...)
		} else {
			m := &matches[i]
			out.Matches = append(out.Matches, r.claim(r.base(m, strconv.Itoa(i)), routeMatch(m, r.spec.grpc))...)
		}
	}
	if a != nil {
		out.Matches = append(out.Matches, r.ownPaths(a)...)
	}
	out.Broken = (!ok || a == nil || len(a.shares) == 0 && len(r.rule.BackendRefs) > 0) && !r.restrictsAccess() &&
		r.view.c.cfg.Allows(format.ProtectedPaths)
	return out
}

// compileMatch returns the Envoy routes of one match: one for each branch, preceded by routes for the CORS preflights
// that the match would exclude.
func (r *ruleCompiler) compileMatch(i int, m *gatewayv1.HTTPRouteMatch, a *action, ok bool) []record.Match {
	if !ok || a == nil {
		return r.encodeMatch(r.base(m, strconv.Itoa(i)), routeMatch(m, r.spec.grpc), nil, m)
	}
	var out []record.Match
	branches := failOver(a.branches(), m, r.view.c.cfg.Allows(format.HashedFailOver))
	for _, b := range branches {
		if preflights, asked := b.preflights(m); preflights != nil {
			base := r.base(m, strconv.Itoa(i)+b.name+"-preflight")
			out = append(out, r.encodeMatch(base, b.narrow(preflightMatch(asked)), preflights, m)...)
		}
	}
	for _, b := range branches {
		base := r.base(m, strconv.Itoa(i)+b.name)
		out = append(out, r.encodeMatch(base, b.narrow(routeMatch(m, r.spec.grpc)), b.action, m)...)
	}
	return out
}

func (r *ruleCompiler) base(m *gatewayv1.HTTPRouteMatch, name string) record.Match {
	return record.Match{Sort: sortKey(m, r.spec.grpc), Name: r.name(name)}
}

// narrow restricts a match to a branch's part of the requests.
func (b branch) narrow(m *routev3.RouteMatch) *routev3.RouteMatch {
	if b.part != nil {
		m.RuntimeFraction = envoy.PerMillion(*b.part)
	}
	if b.get {
		m.Headers = append(m.Headers, envoy.MethodIs("GET"))
	}
	return m
}

// encodeMatch adds the encoded Envoy route and its variants to a match. If Envoy's validation rejects the route, the
// match answers 500. If it rejects the match itself, see claim.
func (r *ruleCompiler) encodeMatch(base record.Match, match *routev3.RouteMatch, a *action,
	m *gatewayv1.HTTPRouteMatch) []record.Match {
	r.matchGRPCWeb(match)
	if a != nil {
		out, err := r.encode(base, match, a, m)
		if err == nil {
			return []record.Match{out}
		}
		r.refuse("UnsupportedValue", fmt.Sprintf("%v: correct the value", err))
	}
	b, err := envoy.Marshal(&routev3.Route{Name: base.Name, Match: match, Action: envoy.DirectResponse(500)})
	if err != nil {
		r.refuse("UnsupportedValue", fmt.Sprintf("%v: correct the match", err))
		return r.claim(base, match)
	}
	base.Bytes = b
	return []record.Match{base}
}

func (r *ruleCompiler) encode(base record.Match, match *routev3.RouteMatch, a *action,
	m *gatewayv1.HTTPRouteMatch) (record.Match, error) {
	var err error
	if base.Bytes, err = envoy.Marshal(a.route(base.Name, match, m, schemePort{})); err != nil {
		return base, err
	}
	base.Backends = r.backends
	if !a.dependsOnListener() {
		return base, nil
	}
	variants := map[string][]byte{}
	for _, at := range r.ports() {
		b, err := envoy.Marshal(a.route(base.Name, match, m, at))
		if err != nil {
			return base, err
		}
		if !record.Equal(b, base.Bytes) {
			variants[at.scheme+"/"+strconv.Itoa(int(at.port))] = b
		}
	}
	if len(variants) > 0 {
		base.Variants = variants
	}
	return base, nil
}

// ports returns the schemes and ports on which the route's parents listen.
func (r *ruleCompiler) ports() []schemePort {
	var out []schemePort
	for _, p := range slices.Concat(r.parents, r.view.defaults(r.scope)) {
		if p.Group != gatewayv1.GroupName {
			continue
		}
		for _, at := range r.view.ports(p.Kind, p.Namespace, p.Name) {
			if !slices.Contains(out, at) {
				out = append(out, at)
			}
		}
	}
	return out
}

// name returns the name of an Envoy route, which is unique for each match.
func (r *ruleCompiler) name(match string) string {
	o := r.spec.object
	return record.Join(o.Kind, o.Namespace, o.Name, strconv.Itoa(r.index), match)
}

package explain

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	corsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/cors/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/internal/oneform"
	"github.com/fleetgate/fleetgate/translate/internal/pathspelling"
	"github.com/fleetgate/fleetgate/translate/internal/recordname"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// routeOrigin identifies the Gateway API route, rule and match that an Envoy route was compiled from.
type routeOrigin struct {
	key         record.Key
	rule, match int
}

// originOf parses the name of an Envoy route: see record.Match. It returns false for the fallback routes, which respond
// if no other route matches.
func (t *trace) originOf(r *routev3.Route) (routeOrigin, bool) {
	parts := strings.Split(r.Name, "/")
	if len(parts) != 5 {
		return routeOrigin{}, false
	}
	match, _, _ := strings.Cut(parts[4], "-") // one match may need several Envoy routes
	o := routeOrigin{key: record.Key{Cluster: t.gateway.Cluster, Namespace: parts[1], Kind: record.KindRoute,
		Name: parts[0] + "/" + parts[2]}}
	o.rule, _ = strconv.Atoi(parts[3])
	o.match, _ = strconv.Atoi(match)
	return o, true
}

func (o routeOrigin) String() string {
	return fmt.Sprintf("%s, rule %d, match %d", routeName(o.key), o.rule, o.match)
}

func routeName(k record.Key) string {
	kind, name := recordname.Split(k.Name)
	return objectName(kind, k.Namespace, name)
}

func routeObject(k record.Key) record.Object {
	kind, name := recordname.Split(k.Name)
	return record.Object{Kind: kind, Namespace: k.Namespace, Name: name}
}

// selectRoutes is like Select, but tries only the virtual hosts that cover the host.
func (t *trace) selectRoutes(config *routev3.RouteConfiguration, q Request) Selection {
	hosts := itemsForHost(t, config, config.VirtualHosts, (*routev3.VirtualHost).GetDomains, q.Host)
	return Select(&routev3.RouteConfiguration{VirtualHosts: hosts}, q)
}

// traceRouting follows a request through a RouteConfiguration.
func (t *trace) traceRouting(config *routev3.RouteConfiguration, q Request) {
	s := t.selectRoutes(config, q)
	if why := oneform.WhyAmbiguous(q.Method, q.Header["host"], q.Path, t.upgradeOffer, s.host.GetMetadata()); why != "" {
		var first *routev3.Route
		if len(s.Routes) > 0 {
			first = s.Routes[0]
		}
		t.addOutcome(100, *cmp.Or(t.checkUpgradeOffer(first), &Outcome{Action: Respond, Status: 400, Reason: why}))
		return
	}
	t.answer.Hostname = s.Domain
	t.noteHeaders(s, q)
	if len(s.Routes) == 0 {
		t.addOutcome(100, Outcome{Action: Respond, Status: 404, Reason: "no route matches"})
		return
	}
	var host assemble.HostPolicies
	if !handlesMisdirectedRequests(s.Routes[0]) {
		host = t.hostPolicies(s.Domain)
	}
	// Envoy draws one random number for each request, and takes the first route whose runtime fraction is above that
	// number. The route to the directory listener (see traceDirectory) counts as 100%, because a proxy's bootstrap sets
	// its runtime key to that value.
	const million = 1_000_000
	taken := uint32(0)
	for _, r := range s.Routes {
		t.addMatchedRoute(r)
		limit := uint32(million)
		if f := r.Match.RuntimeFraction; f != nil && f.RuntimeKey != resource.DirectoryKey {
			limit = f.DefaultValue.GetNumerator()
		}
		if limit > taken {
			_, everywhere := config.TypedPerFilterConfig[envoy.LocationFilter]
			share := 100 * float64(limit-taken) / million
			if early := cmp.Or(t.checkUpgradeOffer(r), t.traceFilters(host, r, q)); early != nil {
				t.addOutcome(share, *early)
			} else {
				t.traceAction(share, r, q, everywhere)
			}
			taken = limit
		}
	}
}

// addMatchedRoute adds a matching route to the answer. The first becomes Answer.Route, and later routes go into
// Answer.Others.
func (t *trace) addMatchedRoute(r *routev3.Route) {
	o, ok := t.originOf(r)
	switch name := o.String(); {
	case !ok || name == t.answer.Route || slices.Contains(t.answer.Others, name):
	case t.answer.Route == "":
		t.answer.Route, t.answer.Taken = name, r
		t.answer.Object, t.answer.Rule = routeObject(o.key), o.rule
		t.noteStaleVersion(o.key)
	default:
		t.answer.Others = append(t.answer.Others, name)
	}
}

// noteStaleVersion adds a note if the newest version of a route is not served.
func (t *trace) noteStaleVersion(route record.Key) {
	if served, _ := t.state.InEffect(t.fleet, route); served.Pending != "" {
		t.answer.Notes = append(t.answer.Notes,
			fmt.Sprintf("the newest version of %s is not served: %s", routeName(route), served.Pending))
	}
}

// traceFilters follows a request through the filters of its listener and its route, in the order of envoy.Filters. It
// returns an outcome if a filter responds to the request itself, and nil otherwise.
func (t *trace) traceFilters(host assemble.HostPolicies, r *routev3.Route, q Request) *Outcome {
	var own []assemble.Applied
	from, known := t.originOf(r)
	if known {
		own = t.rulePolicies(from.key, from.rule)
	}
	all := slices.Concat(host.Applied, own)
	t.addSelectors(all, q)
	q.Header, t.authHeaders = maps.Clone(q.Header), nil // The auth checks modify the headers.
	t.addPolicies(all)
	if known {
		t.markOverriddenByRule(from.key, from.rule)
	}
	if r.Name == failClosedRouteName {
		return nil
	}
	_, cors := r.TypedPerFilterConfig[envoy.CORSFilter]
	preflight := cors && r.GetRoute() != nil && isPreflight(q)
	if (host.Filters || !preflight) && !envoy.Skips(r, envoy.ListenerSlot(envoy.SlotsBeforeCORS)) {
		if why := t.checkHostPolicies(host, q); why != "" {
			return &Outcome{Action: Respond, Status: 403, Reason: why}
		}
	}
	if preflight {
		return &Outcome{Action: Respond, Status: 200, Reason: "it is a CORS preflight, " + describeCORSOrigin(r, q)}
	}
	if len(r.TypedPerFilterConfig) == 0 { // An invalid rule runs none of its policies.
		all, own = host.Applied, nil
	}
	if envoy.Skips(r, envoy.RouteSlot(0)) {
		own = nil
	}
	if why := whyBodyTooLarge(all, r, q); why != "" {
		return &Outcome{Action: Respond, Status: 413, Reason: why}
	}
	t.dropHeaders(q, headerplan.RemovedInRoute(r))
	own = headerplan.SortByHeaderDependencies(own, func(a assemble.Applied) headerplan.Check {
		if !a.Enforces() || a.ReplacedBy != nil {
			return headerplan.Check{}
		}
		return headerplan.PolicyCheck("", a.Guard.Headers)
	})
	if why := t.checkPolicies(own, q); why != "" {
		return &Outcome{Action: Respond, Status: 403, Reason: why}
	}
	for _, slot := range filterkind.RuleFilterSlots(t.servedRoute(from.key), from.rule, r.TypedPerFilterConfig) {
		if filterkind.KindInSlot(slot).MayRestrict() {
			t.addRequirement(Authorization)
			t.answer.Authorizers += headerplan.Fingerprint(slot)
		}
	}
	return nil
}

// failClosedRouteName is the name of the only route of a virtual host whose listener cannot run its policies or
// filters.
const failClosedRouteName = "fleetgate/filter-cannot-run"

// traceAction adds the outcomes of a route's action for the given percentage of the requests. The last argument says
// that the RouteConfiguration enables envoy.LocationFilter for all routes. That filter removes default ports from
// redirects.
func (t *trace) traceAction(percent float64, r *routev3.Route, q Request, allStripDefaultPort bool) {
	switch action := r.Action.(type) {
	case *routev3.Route_Redirect:
		to := redirectLocation(action.Redirect, q)
		if _, own := r.TypedPerFilterConfig[envoy.LocationFilter]; own {
			to = wellKnownPortRE.ReplaceAllString(to, "$1$2") // Behind a proxy, the scheme may not be the listener's.
		} else if allStripDefaultPort {
			to = defaultPortRE.ReplaceAllString(to, "$1$2$3$4")
		}
		t.addOutcome(percent, Outcome{Action: Redirect, Status: statusByRedirectCode[action.Redirect.ResponseCode],
			Location: to})
	case *routev3.Route_Route:
		if cluster := action.Route.GetCluster(); resource.IsDirectory(cluster) {
			t.traceDirectory(percent, cluster, q)
		} else {
			t.traceForward(percent, r, q)
		}
	default:
		status := int(r.GetDirectResponse().GetStatus())
		t.addOutcome(percent, Outcome{Action: Respond, Status: status, Reason: t.whyDirectResponse(r, status, q),
			Body: truncatedBody(r.GetDirectResponse().GetBody())})
	}
}

// truncatedBody returns the first bytes of a body.
func truncatedBody(body *corev3.DataSource) string {
	const longest = 200
	text := body.GetInlineString() + string(body.GetInlineBytes())
	if len(text) > longest {
		text = text[:longest] + "..."
	}
	return strings.ToValidUTF8(text, "")
}

func isPreflight(q Request) bool {
	return q.Method == "OPTIONS" && q.Header["origin"] != "" && q.Header["access-control-request-method"] != ""
}

func describeCORSOrigin(r *routev3.Route, q Request) string {
	policy := compiled.As[corsv3.CorsPolicy](r.TypedPerFilterConfig[envoy.CORSFilter])
	if slices.ContainsFunc(policy.GetAllowOriginStringMatch(),
		func(m *matcherv3.StringMatcher) bool { return matchesString(m, q.Header["origin"]) }) {
		return "and the origin is allowed"
	}
	return "but the origin is not allowed"
}

// whyDirectResponse returns why a route answers with a fixed status.
func (t *trace) whyDirectResponse(r *routev3.Route, status int, q Request) string {
	if o, ok := t.originOf(r); ok {
		return t.whyRuleResponds(o, r)
	}
	switch status {
	case 400:
		return pathspelling.Reason
	case 404:
		return "no route matches"
	case 421:
		return "the host belongs to another listener than the one that the TLS handshake selected"
	}
	return cmp.Or(t.listenerProblem(q.Host), "a filter of the listener cannot run")
}

// whyRuleResponds returns why a rule sends a direct response.
func (t *trace) whyRuleResponds(o routeOrigin, r *routev3.Route) string {
	if compiled.IsOfPolicy(r.Name) && len(r.TypedPerFilterConfig) > 0 {
		return "the path belongs to the OIDC login of its AccessPolicy, which answers valid requests before that"
	}
	return t.whyRuleDoesNotForward(o.key, o.rule)
}

var statusByRedirectCode = map[routev3.RedirectAction_RedirectResponseCode]int{
	routev3.RedirectAction_MOVED_PERMANENTLY: 301, routev3.RedirectAction_FOUND: 302,
	routev3.RedirectAction_SEE_OTHER: 303, routev3.RedirectAction_TEMPORARY_REDIRECT: 307,
	routev3.RedirectAction_PERMANENT_REDIRECT: 308,
}

var (
	defaultPortRE   = regexp.MustCompile(`^(https://[^/]*):443(/.*)?$|^(http://[^/]*):80(/.*)?$`)
	wellKnownPortRE = regexp.MustCompile(`^(https?://[^/]*):(?:80|443)(/.*)?$`)
	trailingPortRE  = regexp.MustCompile(`:\d*$`)
)

// redirectLocation returns the target of a redirect.
func redirectLocation(a *routev3.RedirectAction, q Request) string {
	from, host := q.Header["x-forwarded-proto"], q.Header["host"]
	scheme := cmp.Or(a.GetSchemeRedirect(), from)
	switch {
	case a.HostRedirect != "":
		host = a.HostRedirect
	case a.PortRedirect != 0:
		host = trailingPortRE.ReplaceAllString(host, "")
	case scheme != from:
		host = strings.TrimSuffix(host, map[string]string{"http": ":80", "https": ":443"}[from])
	}
	if a.PortRedirect != 0 {
		host += fmt.Sprint(":", a.PortRedirect)
	}
	q.Path = rewritePath(a.GetRegexRewrite(), cmp.Or(a.GetPathRedirect(), q.Path))
	return scheme + "://" + host + q.target()
}

// rewritePath applies a substitution, if there is one.
func rewritePath(s *matcherv3.RegexMatchAndSubstitute, path string) string {
	expr := compile(s.GetPattern().GetRegex())
	if s == nil || expr == nil {
		return path
	}
	return expr.ReplaceAllString(path, re2ToGoSubstitution.Replace(s.Substitution))
}

// re2ToGoSubstitution converts a substitution from the syntax of RE2 to that of Go.
var re2ToGoSubstitution = strings.NewReplacer(`\\`, `\`, "$", "$$", `\1`, "${1}", `\2`, "${2}", `\3`, "${3}", `\4`,
	"${4}",
	`\5`, "${5}", `\6`, "${6}", `\7`, "${7}", `\8`, "${8}", `\9`, "${9}")

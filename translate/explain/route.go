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
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/internal/recordname"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// origin is the part of an object that an Envoy route was compiled from.
type origin struct {
	key         record.Key
	rule, match int
}

// originOf reads the name of an Envoy route: see record.Match. It returns false for the routes that answer if no other
// matches.
func (t *trace) originOf(r *routev3.Route) (origin, bool) {
	parts := strings.Split(r.Name, "/")
	if len(parts) != 5 {
		return origin{}, false
	}
	match, _, _ := strings.Cut(parts[4], "-") // one match may need several Envoy routes
	o := origin{key: record.Key{Cluster: t.gateway.Cluster, Namespace: parts[1], Kind: record.KindRoute,
		Name: parts[0] + "/" + parts[2]}}
	o.rule, _ = strconv.Atoi(parts[3])
	o.match, _ = strconv.Atoi(match)
	return o, true
}

func (o origin) String() string {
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

// choose is like Select, but tries only the virtual hosts that cover the host.
func (t *trace) choose(config *routev3.RouteConfiguration, q Request) Selection {
	hosts := covering(t, config, config.VirtualHosts, (*routev3.VirtualHost).GetDomains, q.Host)
	return Select(&routev3.RouteConfiguration{VirtualHosts: hosts}, q)
}

// route follows a request through a RouteConfiguration.
func (t *trace) route(config *routev3.RouteConfiguration, q Request) {
	s := t.choose(config, q)
	t.answer.Hostname = s.Domain
	t.noteHeaders(s, q)
	if len(s.Routes) == 0 {
		t.conclude(100, Outcome{Action: Respond, Status: 404, Reason: "no route matches"})
		return
	}
	var host assemble.HostPolicies
	if !isForeign(s.Routes[0]) {
		host = t.hostPolicies(s.Domain)
	}
	// Envoy draws one number for each request, and takes the first route whose fraction is above it. The bootstrap
	// of a proxy sets the fraction of the directory to all requests.
	const million = 1_000_000
	taken := uint32(0)
	for _, r := range s.Routes {
		t.list(r)
		limit := uint32(million)
		if f := r.Match.RuntimeFraction; f != nil && f.RuntimeKey != resource.DirectoryKey {
			limit = f.DefaultValue.GetNumerator()
		}
		if limit > taken {
			_, everywhere := config.TypedPerFilterConfig[envoy.LocationFilter]
			share := 100 * float64(limit-taken) / million
			if early := cmp.Or(t.refuseOffer(r), t.filter(host, r, q)); early != nil {
				t.conclude(share, *early)
			} else {
				t.act(share, r, q, everywhere)
			}
			taken = limit
		}
	}
}

// list names a route that matches: the first as the one that answers, and the rest as others.
func (t *trace) list(r *routev3.Route) {
	o, ok := t.originOf(r)
	switch name := o.String(); {
	case !ok || name == t.answer.Route || slices.Contains(t.answer.Others, name):
	case t.answer.Route == "":
		t.answer.Route, t.answer.Taken = name, r
		t.answer.Object, t.answer.Rule = routeObject(o.key), o.rule
		t.noteVersion(o.key)
	default:
		t.answer.Others = append(t.answer.Others, name)
	}
}

// noteVersion notes that a route is not served as its object says.
func (t *trace) noteVersion(route record.Key) {
	if served, _ := t.state.InEffect(t.fleet, route); served.Pending != "" {
		t.answer.Notes = append(t.answer.Notes,
			fmt.Sprintf("the newest version of %s is not served: %s", routeName(route), served.Pending))
	}
}

// filter follows a request through the filters of its listener and its route, in the order of envoy.Filters. It returns
// an outcome if the request ends there.
func (t *trace) filter(host assemble.HostPolicies, r *routev3.Route, q Request) *Outcome {
	var own []assemble.Applied
	from, known := t.originOf(r)
	if known {
		own = t.rulePolicies(from.key, from.rule)
	}
	all := slices.Concat(host.Applied, own)
	t.listSelectors(all, q)
	q.Header, t.vouched = maps.Clone(q.Header), nil // The checks change them.
	t.show(all)
	if r.Name == closedRoute {
		return nil
	}
	_, cors := r.TypedPerFilterConfig[envoy.CORSFilter]
	preflight := cors && r.GetRoute() != nil && isPreflight(q)
	if (host.Filters || !preflight) && !envoy.Skips(r, envoy.ListenerSlot(envoy.SlotsBeforeCORS)) {
		if why := t.passHost(host, q); why != "" {
			return &Outcome{Action: Respond, Status: 403, Reason: why}
		}
	}
	if preflight {
		return &Outcome{Action: Respond, Status: 200, Reason: "it is a CORS preflight, " + allowance(r, q)}
	}
	if len(r.TypedPerFilterConfig) == 0 { // an invalid rule runs none of its policies
		all, own = host.Applied, nil
	}
	if envoy.Skips(r, envoy.RouteSlot(0)) {
		own = nil
	}
	if why := tooLarge(all, r, q); why != "" {
		return &Outcome{Action: Respond, Status: 413, Reason: why}
	}
	t.forget(q, headerplan.RemovedInRoute(r))
	own = headerplan.Order(own, func(a assemble.Applied) headerplan.Check {
		if !a.Enforces() || a.ReplacedBy != nil {
			return headerplan.Check{}
		}
		return headerplan.OfPolicy("", a.Guard.Headers)
	})
	if why := t.pass(own, q); why != "" {
		return &Outcome{Action: Respond, Status: 403, Reason: why}
	}
	for _, slot := range filterkind.RouteSlots(t.served(from.key), from.rule, r.TypedPerFilterConfig) {
		if filterkind.InSlot(slot).MayRestrict() {
			t.require(Authorization)
			t.answer.Authorizers += headerplan.Identify(slot)
		}
	}
	return nil
}

// closedRoute is the name of the only route of a host whose listener cannot run its policies or filters.
const closedRoute = "fleetgate/filter-cannot-run"

// act concludes what a route does with its share of the requests. plain means that all routes use the LocationFilter.
func (t *trace) act(percent float64, r *routev3.Route, q Request, plain bool) {
	switch action := r.Action.(type) {
	case *routev3.Route_Redirect:
		to := location(action.Redirect, q)
		if _, own := r.TypedPerFilterConfig[envoy.LocationFilter]; own || plain {
			to = defaultPort.ReplaceAllString(to, "$1$2$3$4")
		}
		t.conclude(percent, Outcome{Action: Redirect, Status: redirectStatus[action.Redirect.ResponseCode], Location: to})
	case *routev3.Route_Route:
		if cluster := action.Route.GetCluster(); resource.IsDirectory(cluster) {
			t.askDirectory(percent, cluster, q)
		} else {
			t.forward(percent, r, q)
		}
	default:
		status := int(r.GetDirectResponse().GetStatus())
		t.conclude(percent, Outcome{Action: Respond, Status: status, Reason: t.whyDirect(r, status, q),
			Body: beginning(r.GetDirectResponse().GetBody())})
	}
}

// beginning returns the first bytes of a body.
func beginning(body *corev3.DataSource) string {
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

func allowance(r *routev3.Route, q Request) string {
	policy := unpack[corsv3.CorsPolicy](r.TypedPerFilterConfig[envoy.CORSFilter])
	if slices.ContainsFunc(policy.GetAllowOriginStringMatch(),
		func(m *matcherv3.StringMatcher) bool { return matchesString(m, q.Header["origin"]) }) {
		return "and the origin is allowed"
	}
	return "but the origin is not allowed"
}

// whyDirect returns why a route answers with a fixed status.
func (t *trace) whyDirect(r *routev3.Route, status int, q Request) string {
	if o, ok := t.originOf(r); ok {
		return t.whyFixed(o, r)
	}
	switch status {
	case 404:
		return "no route matches"
	case 421:
		return "the host belongs to another listener than the one that the TLS handshake selected"
	}
	return cmp.Or(t.listenerProblem(q.Host), "a filter of the listener cannot run")
}

// whyFixed returns why a rule answers by itself.
func (t *trace) whyFixed(o origin, r *routev3.Route) string {
	if strings.Contains(r.Name[strings.LastIndex(r.Name, "/"):], "policy-") && len(r.TypedPerFilterConfig) > 0 {
		return "the path belongs to the OIDC login of its AccessPolicy, which answers valid requests before that"
	}
	return t.ruleProblem(o.key, o.rule)
}

var redirectStatus = map[routev3.RedirectAction_RedirectResponseCode]int{
	routev3.RedirectAction_MOVED_PERMANENTLY: 301, routev3.RedirectAction_FOUND: 302,
	routev3.RedirectAction_SEE_OTHER: 303, routev3.RedirectAction_TEMPORARY_REDIRECT: 307,
	routev3.RedirectAction_PERMANENT_REDIRECT: 308,
}

var (
	defaultPort = regexp.MustCompile(`^(https://[^/]*):443(/.*)?$|^(http://[^/]*):80(/.*)?$`)
	anyPort     = regexp.MustCompile(`:\d*$`)
)

// location returns the target of a redirect.
func location(a *routev3.RedirectAction, q Request) string {
	from, host := q.Header["x-forwarded-proto"], q.Header["host"]
	scheme := cmp.Or(a.GetSchemeRedirect(), from)
	switch {
	case a.HostRedirect != "":
		host = a.HostRedirect
	case a.PortRedirect != 0:
		host = anyPort.ReplaceAllString(host, "")
	case scheme != from:
		host = strings.TrimSuffix(host, map[string]string{"http": ":80", "https": ":443"}[from])
	}
	if a.PortRedirect != 0 {
		host += fmt.Sprint(":", a.PortRedirect)
	}
	q.Path = rewrite(a.GetRegexRewrite(), cmp.Or(a.GetPathRedirect(), q.Path))
	return scheme + "://" + host + q.target()
}

// rewrite applies a substitution, if there is one.
func rewrite(s *matcherv3.RegexMatchAndSubstitute, path string) string {
	expr := compile(s.GetPattern().GetRegex())
	if s == nil || expr == nil {
		return path
	}
	return expr.ReplaceAllString(path, goSubstitution.Replace(s.Substitution))
}

// goSubstitution converts a substitution from the syntax of RE2 to that of Go.
var goSubstitution = strings.NewReplacer(`\\`, `\`, "$", "$$", `\1`, "${1}", `\2`, "${2}", `\3`, "${3}", `\4`, "${4}",
	`\5`, "${5}", `\6`, "${6}", `\7`, "${7}", `\8`, "${8}", `\9`, "${9}")

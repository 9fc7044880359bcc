package translate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/record"
)

// action is what a rule does with a request. It is the same for all matches of the rule.
type action struct {
	request, response headerOps
	redirect          *gatewayv1.HTTPRequestRedirectFilter
	rewrite           *gatewayv1.HTTPURLRewriteFilter
	mirrors           []*routev3.RouteAction_RequestMirrorPolicy
	buffered          bool // the mirrors may fall behind by envoy.MirrorBuffer
	cors              *anypb.Any
	auths             []envoy.Authorization // all must allow the request, in this order
	shares            []share               // empty = no backend to forward to: answer 500
	timeout           time.Duration         // 0 = none
	// idleTimeout is the idle timeout of the stream: 0 disables it, nil keeps Envoy's default.
	idleTimeout *time.Duration
	retry       *routev3.RetryPolicy
	// failOver means that the rule sets no retry policy, and that a request may be sent to another cluster.
	failOver bool
	grpc     bool // requests are gRPC

	ofBackend bool             // it holds the filters of one backendRef
	guards    []*feature.Guard // all must admit the request, before auths
	effects   []feature.Effect // of TrafficPolicies
}

// compileAction returns the action of the rule. If the rule must answer 500, it records the problem and returns nil.
func (r *ruleCompiler) compileAction() *action {
	a := &action{grpc: r.spec.grpc}
	ok := r.filters(r.rule.Filters, a, r.refuse)
	ok = r.guard(a) && ok
	r.shape(a)
	if err := r.timeouts(a); err != nil {
		r.refuse("UnsupportedValue", err.Error())
		ok = false
	}
	if a.redirect == nil {
		a.shares = r.compileShares()
	}
	r.failOver(a)
	if err := a.checkAuths(); err != nil {
		r.refuse("UnsupportedValue", err.Error())
		ok = false
	}
	if err := r.pinShares(a.shares); err != nil {
		r.refuse("UnsupportedValue", err.Error())
		ok = false
	}
	if !ok {
		r.backends = nil
		return nil
	}
	return a
}

// filters reads the filters of a rule or of a backend into a, in order. It passes the problems to refuse, and reports
// whether there were none.
func (r *ruleCompiler) filters(filters []gatewayv1.HTTPRouteFilter, a *action,
	refuse func(reason, message string)) bool {
	ok := true
	for i := range filters {
		f := &filters[i]
		read, known := filterReaders[f.Type]
		if !known {
			refuse("UnsupportedValue", fmt.Sprintf("filter %s is not supported: remove it", f.Type))
			ok = false
			continue
		}
		if reason, err := read(r, f, a); err != nil {
			refuse(reason, fmt.Sprintf("filter %s: %v", f.Type, err))
			ok = false
		}
	}
	if a.redirect != nil && a.rewrite != nil {
		refuse("IncompatibleFilters", "RequestRedirect and URLRewrite are mutually exclusive: remove one")
		ok = false
	}
	return ok
}

// filterReaders maps each supported filter type to the function that reads it into an action.
var filterReaders = map[gatewayv1.HTTPRouteFilterType]func(*ruleCompiler, *gatewayv1.HTTPRouteFilter,
	*action) (reason string, err error){
	gatewayv1.HTTPRouteFilterRequestHeaderModifier: func(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter,
		a *action) (reason string, err error) {
		a.request, err = r.modify(f.RequestHeaderModifier, envoy.Request)
		return "UnsupportedValue", err
	},
	gatewayv1.HTTPRouteFilterResponseHeaderModifier: func(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter,
		a *action) (reason string, err error) {
		a.response, err = r.modify(f.ResponseHeaderModifier, envoy.Response)
		return "UnsupportedValue", err
	},
	gatewayv1.HTTPRouteFilterRequestRedirect: readRedirect,
	gatewayv1.HTTPRouteFilterURLRewrite:      readRewrite,
	gatewayv1.HTTPRouteFilterRequestMirror:   readMirror,
	gatewayv1.HTTPRouteFilterCORS:            readCORS,
	gatewayv1.HTTPRouteFilterExternalAuth:    readExternalAuth,
	gatewayv1.HTTPRouteFilterExtensionRef:    readExtension,
}

func readRedirect(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	a.redirect = f.RequestRedirect
	if a.redirect == nil {
		a.redirect = &gatewayv1.HTTPRequestRedirectFilter{}
	}
	if code := value(a.redirect.StatusCode); !envoy.RedirectCode(code) {
		return "UnsupportedValue", fmt.Errorf("status code %d is not supported: use 301, 302, 303, 307 or 308", code)
	}
	return "UnsupportedValue", r.checkModifier(a.redirect.Path)
}

func readRewrite(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	a.rewrite = f.URLRewrite
	if a.rewrite == nil {
		return "", nil
	}
	return "UnsupportedValue", r.checkModifier(a.rewrite.Path)
}

// checkModifier rejects a path modifier that cannot work. A prefix can be replaced only if all matches are prefixes.
// The new path must not have a query, because Envoy appends the request's own query after a second "?".
func (r *ruleCompiler) checkModifier(m *gatewayv1.HTTPPathModifier) error {
	if m == nil {
		return nil
	}
	for _, path := range []string{value(m.ReplaceFullPath), value(m.ReplacePrefixMatch)} {
		if strings.ContainsAny(path, "?#") {
			return fmt.Errorf("path %q has a query or a fragment: remove it, requests keep their own", path)
		}
	}
	switch m.Type {
	case gatewayv1.FullPathHTTPPathModifier:
		return nil
	case gatewayv1.PrefixMatchHTTPPathModifier:
		for i := range r.rule.Matches {
			if *pathType(&r.rule.Matches[i]) != gatewayv1.PathMatchPathPrefix {
				return fmt.Errorf(
					"replacePrefixMatch needs matches of type PathPrefix: change match %d, or use replaceFullPath", i)
			}
		}
		return nil
	}
	return fmt.Errorf("path modifier %s is not supported: use ReplaceFullPath or ReplacePrefixMatch", m.Type)
}

// readMirror reads a mirror. If the mirror's backend cannot be resolved, it records the problem and omits only the
// mirror, because the request itself does not need it.
func readMirror(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	if f.RequestMirror == nil {
		return "", nil
	}
	perMillion, err := fraction(f.RequestMirror)
	if err != nil {
		return "UnsupportedValue", err
	}
	key, problem := resolveBackend(r.view, r.spec.object, f.RequestMirror.BackendRef,
		withOwnRetry(r.spec.consumer))
	if problem != nil {
		r.note(problem)
		return "", nil
	}
	key = r.view.mirrorKey(key)
	r.use(key)
	if perMillion > 0 {
		a.mirrors = append(a.mirrors, envoy.Mirror(record.ClusterName(key), perMillion))
		a.buffered = r.view.c.cfg.Allows(format.Mirroring)
	}
	return "", nil
}

// fraction returns the share of requests that a mirror receives, in millionths. The default is all requests.
func fraction(m *gatewayv1.HTTPRequestMirrorFilter) (uint32, error) {
	numerator, denominator := int64(1), int64(1)
	switch {
	case m.Percent != nil:
		numerator, denominator = int64(*m.Percent), 100
	case m.Fraction != nil:
		numerator, denominator = int64(m.Fraction.Numerator), 100
		if m.Fraction.Denominator != nil {
			denominator = int64(*m.Fraction.Denominator)
		}
	}
	if numerator < 0 || denominator <= 0 || numerator > denominator {
		return 0, fmt.Errorf("fraction %d/%d is not valid: use one between 0 and 1", numerator, denominator)
	}
	return uint32(numerator * 1_000_000 / denominator), nil
}

func readCORS(_ *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	if f.CORS == nil {
		return "", nil
	}
	a.cors, err = envoy.CORS(envoy.CrossOrigin{
		Origins:     texts(f.CORS.AllowOrigins),
		Methods:     texts(f.CORS.AllowMethods),
		Headers:     texts(f.CORS.AllowHeaders),
		Expose:      texts(f.CORS.ExposeHeaders),
		Credentials: value(f.CORS.AllowCredentials),
		MaxAge:      f.CORS.MaxAge,
	})
	return "UnsupportedValue", err
}

func texts[T ~string](in []T) []string {
	out := make([]string, 0, len(in))
	for _, s := range in {
		out = append(out, string(s))
	}
	return out
}

// timeouts reads the timeouts and the retry policy. Without retries, backendRequest limits the whole request, because
// Envoy's per-try timeout, which belongs to the retry policy, does not cover a response that has begun.
func (r *ruleCompiler) timeouts(a *action) error {
	var perTry time.Duration
	var err error
	if t := r.rule.Timeouts; t != nil {
		if a.timeout, err = duration("timeouts.request", t.Request); err != nil {
			return err
		}
		if perTry, err = duration("timeouts.backendRequest", t.BackendRequest); err != nil {
			return err
		}
		a.idleTimeout = idleTimeout(t, a.timeout, perTry)
	}
	if r.rule.Retry != nil {
		a.retry, err = retry(r.rule.Retry, perTry)
		if a.retry.GetPerTryTimeout() != nil && r.view.c.cfg.Allows(format.IdleAttempts) {
			envoy.LimitAfterInterim(a.retry)
		}
		if err != nil || a.retry.GetNumRetries() != nil {
			return err
		}
	}
	if perTry > 0 && (a.timeout == 0 || perTry < a.timeout) {
		a.timeout = perTry
	}
	return nil
}

// idleTimeout returns the stream idle timeout for a rule whose requests may take longer than Envoy's default idle
// timeout, so that the rule's own timeouts expire first. It returns nil if the default is long enough.
func idleTimeout(t *gatewayv1.HTTPRouteTimeouts, request, backend time.Duration) *time.Duration {
	forever := request == 0 && (t.Request != nil || t.BackendRequest != nil && backend == 0)
	switch longest := max(request, backend); {
	case forever:
		return new(time.Duration(0))
	case longest >= envoy.StreamIdle:
		return new(longest + envoy.StreamIdle)
	}
	return nil
}

// defaultAttempts is the number of retries if a retry stanza does not set attempts (GEP-1731).
const defaultAttempts = 1

func retry(in *gatewayv1.HTTPRouteRetry, perTry time.Duration) (*routev3.RetryPolicy, error) {
	attempts := defaultAttempts
	if in.Attempts != nil {
		attempts = *in.Attempts
	}
	if attempts <= 0 {
		return envoy.NoRetry(), nil
	}
	backoff, err := duration("retry.backoff", in.Backoff)
	if err != nil {
		return nil, err
	}
	var codes []uint32
	for _, c := range in.Codes {
		codes = append(codes, uint32(c))
	}
	return envoy.Retry(uint32(attempts), codes, backoff, perTry), nil
}

func duration(field string, d *gatewayv1.Duration) (time.Duration, error) {
	if d == nil {
		return 0, nil
	}
	out, err := time.ParseDuration(string(*d))
	if err != nil || out < 0 {
		return 0, fmt.Errorf("%s %q is not a valid duration: write it like 500ms or 1m30s", field, *d)
	}
	return out, nil
}

// use records a backend that the rule's Envoy routes refer to.
func (r *ruleCompiler) use(key record.Key) {
	for _, k := range r.backends {
		if k == key {
			return
		}
	}
	r.backends = append(r.backends, key)
}

// route returns the Envoy route of a match, for a listener with the given scheme and port (zero = any).
func (a *action) route(name string, match *routev3.RouteMatch, m *gatewayv1.HTTPRouteMatch,
	at schemePort) *routev3.Route {
	clusters, request, response := a.weighted(at.scheme)
	out := &routev3.Route{
		Name:                    name,
		Match:                   match,
		RequestHeadersToAdd:     request.add,
		RequestHeadersToRemove:  request.remove,
		ResponseHeadersToAdd:    response.add,
		ResponseHeadersToRemove: response.remove,
		TypedPerFilterConfig:    a.perFilter(response),
	}
	if a.retry.GetNumRetries() != nil || a.buffered {
		out.RequestBodyBufferLimit = wrapperspb.UInt64(max(envoy.RetryBuffer, envoy.MirrorBuffer))
	}
	switch {
	case a.redirect != nil:
		to := redirection(a.redirect, pathValue(m), at)
		out.Action = envoy.Redirect(to)
		if to.HidePort {
			out.TypedPerFilterConfig[envoy.LocationFilter] = envoy.PlainLocation
		}
	case len(clusters) == 0 && a.grpc:
		out.Action = envoy.DirectResponse(grpcUnavailable)
	case len(clusters) == 0:
		out.Action = envoy.DirectResponse(500)
	default:
		out.Action = &routev3.Route_Route{Route: a.forwardAction(clusters, pathValue(m))}
	}
	return out
}

// grpcUnavailable is the HTTP status that Envoy translates to the gRPC status UNAVAILABLE, which the Gateway API
// requires for an invalid backend. It would translate 500 to UNKNOWN.
const grpcUnavailable = 503

// dependsOnListener reports whether the Envoy route depends on the listener that serves it.
func (a *action) dependsOnListener() bool {
	return a.redirect != nil || slices.ContainsFunc(a.shares, func(s share) bool { return s.pin != nil })
}

func (a *action) forwardAction(clusters []*routev3.WeightedCluster_ClusterWeight, matched string) *routev3.RouteAction {
	out := envoy.Forward(clusters, a.timeout)
	if a.idleTimeout != nil {
		out.IdleTimeout = durationpb.New(*a.idleTimeout)
	}
	out.RetryPolicy = a.retry
	out.RequestMirrorPolicies = a.mirrors
	if a.grpc {
		out.ClusterNotFoundResponseCode = routev3.RouteAction_SERVICE_UNAVAILABLE // see grpcUnavailable
	}
	if a.rewrite == nil {
		return out
	}
	if a.rewrite.Hostname != nil {
		out.HostRewriteSpecifier = &routev3.RouteAction_HostRewriteLiteral{
			HostRewriteLiteral: string(*a.rewrite.Hostname)}
	}
	if p := a.rewrite.Path; p != nil {
		if p.Type == gatewayv1.PrefixMatchHTTPPathModifier {
			out.RegexRewrite = envoy.ReplacePrefix(matched, value(p.ReplacePrefixMatch))
		} else {
			out.RegexRewrite = envoy.ReplacePath(value(p.ReplaceFullPath))
		}
	}
	return out
}

var wellKnownPorts = map[string]int32{"http": 80, "https": 443}

// redirection returns the target of a redirect. The port is that of the filter, else the default port of the filter's
// scheme, else the listener's. It is never that of the Host header, which may belong to a proxy in front of Envoy. The
// Location omits the default port of a scheme.
func redirection(f *gatewayv1.HTTPRequestRedirectFilter, matched string, at schemePort) envoy.Redirection {
	out := envoy.Redirection{Scheme: value(f.Scheme), Host: string(value(f.Hostname)), Code: value(f.StatusCode)}
	scheme, port := at.scheme, at.port
	if out.Scheme != "" {
		scheme, port = out.Scheme, wellKnownPorts[out.Scheme]
	}
	if f.Port != nil {
		port = int32(*f.Port)
	}
	isDefault := port != 0 && wellKnownPorts[scheme] == port
	if !isDefault || out.Host == "" {
		out.Port, out.HidePort = uint32(port), isDefault
	}
	if p := f.Path; p != nil {
		if p.Type == gatewayv1.PrefixMatchHTTPPathModifier {
			out.Prefix = envoy.ReplacePrefix(matched, value(p.ReplacePrefixMatch))
		} else {
			out.Path = new(value(p.ReplaceFullPath))
		}
	}
	return out
}

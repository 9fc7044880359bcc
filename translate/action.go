package translate

import (
	"cmp"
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
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
)

// action is what a rule does with a request. It is the same for all matches of the rule.
type action struct {
	request, response headerOps
	filters           feature.Filters // all that are no header modifiers, and take no slot
	auths             []*anypb.Any    // the filters that take a route slot each, in their order
	shares            []share         // empty = no backend to forward to: answer 500
	split             *division       // nil = the Gateway decides
	timeout           time.Duration   // 0 = none
	// idleTimeout is the idle timeout of the stream: 0 disables it, nil keeps Envoy's default.
	idleTimeout *time.Duration
	retry       *routev3.RetryPolicy
	// failOver means that the rule sets no retry policy, and that a request may be sent to another cluster.
	failOver      bool
	grpc          bool // requests are gRPC
	corsOfAnswers bool // see format.CORSOfAnswers
	// retriesSafeMethods means that the connection manager has ruledefaults.RetrySafeMethods.
	retriesSafeMethods bool

	ofBackend bool             // it holds the filters of one backendRef
	guards    []guarded        // all must admit the request, before auths
	claimed   []string         // the headers that any check of the route sets: see forged
	effects   []feature.Effect // of TrafficPolicies
}

// compileAction returns the action of the rule. If the rule must answer 500, it records the problem and returns nil.
func (r *ruleCompiler) compileAction() *action {
	a := &action{grpc: r.spec.grpc, corsOfAnswers: r.view.c.cfg.Allows(format.CORSOfAnswers),
		retriesSafeMethods: r.view.c.cfg.Allows(format.UnsentRetries)}
	ok := r.filters(r.rule.Filters, a, r.refuseFor)
	ok = r.guard(a) && ok
	if err := r.timeouts(a); err != nil {
		r.refuse("UnsupportedValue", err.Error())
		ok = false
	}
	if !a.filters.Any(feature.Answers) {
		a.shares = r.compileShares()
		a.split = r.splitOf(a.shares)
	}
	r.failOver(a)
	r.shape(a)
	ok = ok && r.chargeGuards(a)
	r.addReports(a)
	if err := a.checkSlots(); err != nil {
		r.refuse("UnsupportedValue", err.Error())
		ok = false
	}
	if err := r.checkPickers(a); err != nil {
		r.refuse("IncompatibleFilters", err.Error())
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
	r.noteGapsOfTimeouts(a)
	return a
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
		if r.mixesDefaults() { // Someone else's retries must not lift the limit of a response's body.
			a.timeout = cmp.Or(a.timeout, perTry)
		}
		a.retry, err = r.retryPolicy(perTry)
		if err != nil || a.retry.GetPerTryTimeout() != nil {
			return err
		}
	}
	if perTry > 0 && (a.timeout == 0 || perTry < a.timeout) {
		a.timeout = perTry
	}
	return nil
}

// retryPolicy compiles the rule's retry. An attempt that has timed out may have had an effect, so it is repeated
// only if retry and timeouts are both the rule's own, or both defaults.
func (r *ruleCompiler) retryPolicy(perTry time.Duration) (*routev3.RetryPolicy, error) {
	p, err := retry(r.rule.Retry, perTry)
	if p != nil && r.mixesDefaults() {
		p.RetryOn = strings.TrimPrefix(p.RetryOn, "reset,")
	}
	if p.GetPerTryTimeout() != nil && r.view.c.cfg.Allows(format.IdleAttempts) {
		envoy.LimitAfterInterim(p)
	}
	if p.GetNumRetries() != nil && r.view.c.cfg.Allows(format.UnsentRetries) {
		p = envoy.RetryOfRule(p)
	}
	return p, err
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
	if a.retry.GetNumRetries() != nil {
		envoy.RaiseBodyBuffer(out, envoy.RetryBuffer)
	}
	if slices.ContainsFunc(a.shares, func(s share) bool { return s.imported }) {
		out.ResponseHeadersToRemove = append(slices.Clip(response.remove), upstream.FailedHeader)
	}
	if a.hasPool() {
		envoy.RaiseBodyBuffer(out, envoy.PoolBuffer)
	}
	switch {
	case len(clusters) == 0 && a.grpc:
		out.Action = envoy.DirectResponse(grpcUnavailable)
	case len(clusters) == 0:
		out.Action = envoy.DirectResponse(500)
	default:
		out.Action = &routev3.Route_Route{Route: a.forwardAction(clusters)}
	}
	a.filters.Edit(out, feature.Place{Scheme: at.scheme, Port: at.port, Path: pathValue(m),
		OwnAnswer: a.answersBesideCORS()})
	return out
}

// grpcUnavailable is the HTTP status that Envoy translates to the gRPC status UNAVAILABLE, which the Gateway API
// requires for an invalid backend. It would translate 500 to UNKNOWN.
const grpcUnavailable = 503

// dependsOnListener reports whether the Envoy route depends on the listener that serves it.
func (a *action) dependsOnListener() bool {
	return a.filters.Any(feature.DependsOnListener) ||
		slices.ContainsFunc(a.shares, func(s share) bool { return s.pin != nil })
}

func (a *action) forwardAction(clusters []*routev3.WeightedCluster_ClusterWeight) *routev3.RouteAction {
	out := envoy.Forward(clusters, a.timeout)
	if a.idleTimeout != nil {
		out.IdleTimeout = durationpb.New(*a.idleTimeout)
	}
	out.RetryPolicy = a.retry
	if a.retriesSafeMethods && a.retry != nil && a.retry.NumRetries == nil {
		out.RetryPolicy = &routev3.RetryPolicy{NumRetries: wrapperspb.UInt32(0)} // see envoy.NoRetry
	}
	if a.grpc {
		out.ClusterNotFoundResponseCode = routev3.RouteAction_SERVICE_UNAVAILABLE // see grpcUnavailable
	}
	if a.split != nil {
		envoy.Split(out, a.split.key)
	}
	a.inherit(out)
	return out
}

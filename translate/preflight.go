package translate

import (
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/internal/feature"
)

// answersBesideCORS reports whether an action has CORS and responds without a backend, for example with a redirect.
// Envoy's CORS filter skips a route that has no cluster. So such a route sets the CORS headers itself, and a second
// route handles its preflight requests.
func (a *action) answersBesideCORS() bool {
	return a.corsOfAnswers && a.filters.Any(feature.Answers) && a.filters.Any(feature.AnswersPreflights)
}

// preflights prepares a separate Envoy route for the CORS preflight requests of a match. It returns the action of that
// route, and a match that describes the actual requests which follow the preflights. The action is nil if no separate
// route is needed.
func (a *action) preflights(m *gatewayv1.HTTPRouteMatch) (*action, *gatewayv1.HTTPRouteMatch) {
	if !a.answersBesideCORS() {
		if a.filters.Any(feature.AnswersPreflights) && (a.grpc || excludesPreflights(m)) {
			return a, m
		}
		return nil, nil
	}
	asked := *m
	if !excludesPreflights(m) {
		asked.Method = nil
	}
	out := &action{response: a.response, guards: a.guards, grpc: a.grpc,
		shares: []share{{cluster: InvalidCluster, weight: 1}}} // never used: the CORS filter responds first
	out.filters = slices.DeleteFunc(slices.Clone(a.filters), func(f feature.Filter) bool {
		return f.Traits&feature.AnswersPreflights == 0
	})
	return out, &asked
}

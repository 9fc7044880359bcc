package assemble

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// droppedHeaders returns a problem for each header that a route reads, but that its Gateway removes from requests.
func (m routeOnGateway) droppedHeaders() (out []record.Problem) {
	edge := m.gateway.edge()
	filtered := !slices.ContainsFunc(m.bindings, func(b binding) bool { return b.listener.Filters == nil })
	// Without a policy, any check is an ExternalAuth filter, which asksServer misses below level 4.
	checksRead := m.asksServer || len(m.route.Policies) == 0 || slices.ContainsFunc(m.route.Policies, mayReadHeaders)
	for i, rule := range m.route.Rules {
		for j, stored := range rule.Matches {
			match := &m.matches[i][j]
			if stored.Sort.Headers == 0 && (!match.HasChecks || !checksRead) && !match.Configures(envoy.SessionFilter) {
				continue // most routes need not be unmarshalled
			}
			out = append(out, m.unsetModelHeader(i, match)...)
			messages := edge.Unreceived(match.Bytes, filtered)
			for _, b := range m.bindings {
				if why := exposure(b.listener.guard.hiding(m.route.Object.Namespace), stored.Sort, match); why != "" {
					messages = append(messages, why)
					break
				}
			}
			for _, message := range messages {
				out = append(out, headerDroppedProblem(i, message))
			}
		}
	}
	return out
}

// mayReadHeaders reports whether an AccessPolicy checks more than addresses. Old records do not list their headers.
func mayReadHeaders(a record.Attached) bool {
	other := func(s record.Setting) bool { return !strings.HasPrefix(s.Field, "addresses.") }
	return a.Guard != nil && slices.ContainsFunc(a.Settings, other)
}

// droppedHeaders returns a problem for each header that the filters of a listener read, but never receive.
func (l *listener) droppedHeaders(edge envoy.Edge) (out []record.Problem) {
	if l.Filters == nil {
		return nil
	}
	for _, f := range l.Filters.Run {
		for _, message := range edge.UnreceivedByFilter(f.Config) {
			out = append(out, headerDroppedProblem(-1, message))
		}
	}
	return out
}

func headerDroppedProblem(rule int, message string) record.Problem {
	return record.Problem{Condition: record.ConditionHeadersEffective, Reason: "HeaderDropped", Message: message,
		Rule: rule}
}

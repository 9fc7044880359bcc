package assemble

import (
	"bytes"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// droppedHeaders returns a problem for each header that a route reads, but that its Gateway removes from requests.
func (a *attachment) droppedHeaders(r *record.Route) (out []record.Problem) {
	if len(a.bindings) == 0 {
		return nil
	}
	edge := a.gateway.edge()
	filtered := !slices.ContainsFunc(a.bindings, func(b binding) bool { return b.listener.Filters == nil })
	for i, rule := range r.Rules {
		for _, m := range rule.Matches {
			if m.Sort.Headers == 0 && bytes.IndexByte(m.Bytes, '_') < 0 {
				continue // most routes need not be unmarshalled
			}
			out = append(out, a.unsetModelHeader(i, m.Bytes)...)
			messages := edge.Unreceived(m.Bytes, filtered)
			for _, b := range a.bindings {
				if why := exposure(b.listener.guard.hiding(r.Object.Namespace), &m); why != "" {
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

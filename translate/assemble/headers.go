package assemble

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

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
				if why := b.listener.guard.exposure(r.Object.Namespace, &m); why != "" {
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

// exposure returns why a match of a route in the given namespace is not served on a listener, or "" if it is. Envoy
// chooses a route before it checks and removes credentials. So a tenant could spell out those of its visitors with
// regular expressions. An exact match tells no more than a guess at the login. g may be nil.
func (g *listenerFilters) exposure(namespace string, m *record.Match) string {
	if g == nil || m.Sort.Headers == 0 {
		return ""
	}
	for _, c := range g.checks {
		var route routev3.Route
		if len(c.Hides) == 0 || c.Policy.Namespace == namespace || proto.Unmarshal(m.Bytes, &route) != nil {
			continue
		}
		for _, h := range route.GetMatch().GetHeaders() {
			if h.GetStringMatch().GetSafeRegex() != nil && slices.Contains(c.Hides, strings.ToLower(h.Name)) {
				return fmt.Sprintf("header %q never matches a regular expression, because %s of namespace %s hides "+
					"credentials in it: use an exact match, or have that policy forward them", h.Name, c.Name,
					c.Policy.Namespace)
			}
		}
	}
	return ""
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

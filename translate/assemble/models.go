// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/internal/modelname"
	"github.com/fleetgate/fleetgate/translate/record"
)

// modelBody returns the maximum size of a body from which one of the Gateway's own listeners reads the model name, or 0
// if the listener reads none.
func (g *gateway) modelBody(l *record.Listener) uint32 {
	i := g.record.Infrastructure
	if i == nil || i.Edge == nil || l.Protocol != protocolHTTP && l.Protocol != protocolHTTPS ||
		!slices.Contains(i.Edge.ModelListeners, l.Name) {
		return 0
	}
	return i.Edge.ModelBody
}

// hasModelSlots reports whether the connection manager of a listener needs the slots of package modelname. The
// listeners of a plaintext port share one manager.
func (g *gateway) hasModelSlots(l *listener) bool {
	if l.Protocol != protocolHTTP {
		return l.set == nil && g.modelBody(l.Listener) > 0
	}
	return slices.ContainsFunc(g.record.Listeners,
		func(m record.Listener) bool {
			return m.Protocol == protocolHTTP && m.Port == l.Port && g.modelBody(&m) > 0
		})
}

// unsetModelHeader returns a notice if a rule's match or one of its checks reads a model header that one of the rule's
// listeners does not set. A listener's own filter, such as a processor, may set it.
func (m routeOnGateway) unsetModelHeader(rule int, match *compiled.Match) []record.Problem {
	at := slices.IndexFunc(m.bindings, func(b binding) bool { return m.gateway.trustsClientsModel(b.listener) })
	if at < 0 {
		return nil
	}
	for _, h := range match.Route().GetMatch().GetHeaders() {
		if slices.Contains(modelname.Headers, strings.ToLower(h.Name)) {
			return headerNotSet(rule, h.Name, m.bindings[at].listener)
		}
	}
	if !match.HasChecks {
		return nil
	}
	return headerNotSet(rule, modelHeaderOf(routeHeaderChecks(m.route, rule, match.Route())), m.bindings[at].listener)
}

// unsetModelHeader returns the same notice for the policies of a listener.
func (g *gateway) unsetModelHeader(l *listener) []record.Problem {
	if l.guard == nil || !g.trustsClientsModel(l) {
		return nil
	}
	return headerNotSet(-1, modelHeaderOf(l.guard.checks), l)
}

// modelHeaderOf returns the first model header that one of the checks reads, or "".
func modelHeaderOf(checks []headerplan.Check) string {
	for _, check := range checks {
		for _, read := range check.Reads {
			if slices.Contains(modelname.Headers, read.Header) {
				return read.Header
			}
		}
	}
	return ""
}

func (g *gateway) trustsClientsModel(l *listener) bool {
	return l.Filters == nil && (l.set != nil || g.modelBody(l.Listener) == 0)
}

func headerNotSet(rule int, header string, l *listener) []record.Problem {
	if header == "" {
		return nil
	}
	return []record.Problem{{Condition: record.ConditionHeadersEffective, Reason: "HeaderNotSet", Rule: rule,
		Message: fmt.Sprintf("header %q comes from the client, and not from the body: add the listener %s to "+
			"modelRouting.listeners of the Gateway's EnvoyFleet", header, l.Name)}}
}

// SPDX-License-Identifier: Apache-2.0

package providers

import (
	"fmt"
	"maps"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Observed returns the failing identity providers, backends and firewall of a fleet. Only the leader has this
// information.
func (m *Monitor) Observed(fleet string) (out hostnames.Observed) {
	if all := m.observed.Load(); all != nil {
		out = (*all)[fleet]
	}
	if m.DeadFirewall != nil {
		out.Firewall = m.DeadFirewall(fleet)
	}
	return out
}

func (m *Monitor) observe(failures map[string][]traffic.ProviderFailure) map[string]hostnames.Observed {
	out := map[string]hostnames.Observed{}
	for fleet, all := range failures {
		o := hostnames.Observed{Logins: map[string]*api.Finding{}, Backends: m.failingBackends(fleet, all)}
		for _, failure := range all {
			if f, known := findingOf(fleet, failure); known && failure.Policy != "" {
				o.Logins[failure.Policy] = &f
			}
		}
		out[fleet] = o
	}
	m.observed.Store(&out)
	return out
}

// failingBackends describes the backends that fail too many requests. Agents are untrusted, so it names only those that
// the fleet's routes need.
func (m *Monitor) failingBackends(fleet string, reports []traffic.ProviderFailure) map[traffic.Key]*api.Finding {
	envoys := 0
	if m.Envoys != nil {
		envoys = m.Envoys(fleet)
	}
	counts := traffic.ErrorsByBackend(reports, envoys)
	maps.DeleteFunc(counts, func(_ traffic.Key, n traffic.Count) bool { return !n.FailsMoreThan(0) })
	if len(counts) == 0 {
		return nil
	}
	out, gateway := map[traffic.Key]*api.Finding{}, api.Ref{Kind: "Gateway"}
	gateway.Cluster, gateway.Namespace, gateway.Name = record.SplitName(fleet)
	for key, names := range hostnames.Users(m.State(), fleet, func(k traffic.Key) bool { return counts[k].Errors > 0 }) {
		f := &api.Finding{Severity: api.SeverityError, Reason: problems.ReasonBackendFailing, Graph: &gateway,
			Subject: api.Ref{Cluster: gateway.Cluster}, Hostnames: names[:min(len(names), 3)],
			Message: fmt.Sprintf("at Gateway %s/%s, it %s for %s with a 5xx status or no answer: check its targetPort, "+
				"its NetworkPolicies, any BackendTLSPolicy and the log of its pods", gateway.Namespace, gateway.Name,
				counts[key].Describe(), hostnames.ListSome(names))}
		f.Subject.Kind, f.Subject.Namespace, f.Subject.Name = key.Backend()
		if m.Observed(fleet).Backends[key] == nil {
			m.Suspect(names)
		}
		out[key] = f
	}
	return out
}

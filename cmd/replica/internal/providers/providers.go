// SPDX-License-Identifier: Apache-2.0

// Package providers turns what the agents of proxies know about failing identity providers into findings. Replicas
// never contact a provider themselves, because their network is not that of the proxies. The agents also
// say whether their Envoys shed load, and which backends and endpoint pickers fail.
package providers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	// pollInterval is how often the leader asks the agents, and so how often they probe a failing provider.
	pollInterval = 10 * time.Second
	// These limits keep one tenant from hiding the findings of the others.
	maxFindings, maxFindingsPerNamespace = 100, 10

	reasonProviderFailing = "ProviderFailing"
	reasonOverloaded      = "Overloaded"
)

var overloadMessages = map[traffic.ProviderCause]string{
	traffic.ShortOfMemory: "an Envoy has been near its memory limit in the last five minutes, where it ends large and " +
		"silent requests, and then refuses new ones: raise resources.limits.memory in the EnvoyFleet, or add Envoys",
	traffic.AtConnectionLimit: "an Envoy has refused connections in the last five minutes: raise connectionLimit in " +
		"the EnvoyFleet, or add Envoys",
}

// Monitor holds the findings from the reports of agents. The zero value has none.
type Monitor struct {
	// State and Suspect must be set for findings about backends. Suspect gets the hostnames of each new backend
	// finding.
	State   func() *assemble.State
	Suspect func(hostnames []string)
	// Envoys returns the number of a fleet's Envoys that have an agent. It is optional.
	Envoys func(fleet string) int
	// DeadFirewall returns the finding about a fleet whose firewall fails all requests. It is optional.
	DeadFirewall func(fleet string) *api.Finding

	findings atomic.Pointer[[]api.Finding]
	observed atomic.Pointer[map[string]hostnames.Observed] // by fleet
}

// Run updates the findings until ctx is done, and then drops them. ask returns the failures by fleet. changed is called
// when the findings have changed.
func (m *Monitor) Run(ctx context.Context, ask func() map[string][]traffic.ProviderFailure, changed func()) {
	defer m.findings.Store(nil)
	defer m.observed.Store(nil)
	var earlier map[string][]traffic.ProviderFailure
	loop.Every(ctx, pollInterval, func() {
		// A fleet's failures count for two rounds, so one late answer of an agent does not end a finding.
		latest, both := ask(), map[string][]traffic.ProviderFailure{}
		maps.Copy(both, earlier)
		maps.Copy(both, latest)
		earlier = latest
		next := m.findingsOf(both, m.observe(both))
		if !slices.EqualFunc(next, m.Findings(), isSame) {
			m.findings.Store(&next)
			changed()
		}
	})
}

// Findings returns the current findings. The caller must not modify the list.
func (m *Monitor) Findings() []api.Finding {
	if all := m.findings.Load(); all != nil {
		return *all
	}
	return nil
}

func isSame(a, b api.Finding) bool { return a.Subject == b.Subject && a.Message == b.Message }

func (m *Monitor) findingsOf(failures map[string][]traffic.ProviderFailure,
	observed map[string]hostnames.Observed) (out []api.Finding) {
	listed := map[string]int{} // by namespace
	for _, fleet := range slices.Sorted(maps.Keys(failures)) {
		distinct := map[string]api.Finding{}
		for _, failure := range failures[fleet] {
			if f, known := findingOf(fleet, failure); known {
				distinct[f.String()] = f
			}
		}
		for _, f := range observed[fleet].Backends {
			distinct[f.String()] = *f
		}
		for _, f := range m.failingPickers(fleet, failures[fleet]) {
			distinct[f.String()] = f
		}
		for _, text := range slices.Sorted(maps.Keys(distinct)) {
			if f := distinct[text]; listed[f.Subject.Namespace] < maxFindingsPerNamespace {
				listed[f.Subject.Namespace]++
				out = append(out, f)
			}
		}
	}
	return out[:min(len(out), maxFindings)]
}

// findingOf describes the report of an agent, which is untrusted. known is false if the cause is unknown.
func findingOf(fleet string, f traffic.ProviderFailure) (_ api.Finding, known bool) {
	cluster, namespace, name := record.SplitName(fleet)
	gateway := api.Ref{Cluster: cluster, Kind: "Gateway", Namespace: namespace, Name: name}
	if message := overloadMessages[f.Cause]; message != "" {
		return api.Finding{Severity: api.SeverityWarning, Subject: gateway, Graph: &gateway, Reason: reasonOverloaded,
			Code: string(f.Cause), Message: message}, true
	}
	subject, field := gateway, "keys.url"
	if f.Policy != "" {
		subject.Kind, field = "AccessPolicy", "issuer"
		subject.Namespace, subject.Name, _ = strings.Cut(strings.Trim(fmt.Sprintf("%.320q", f.Policy), `"`), "/")
	}
	url, _, _ := strings.Cut(f.URL, "?") // The query may hold credentials.
	advice := f.Cause.Advice(field)
	return api.Finding{Severity: api.SeverityError, Subject: subject, Graph: &gateway, Reason: reasonProviderFailing,
		Code: string(f.Cause), Message: fmt.Sprintf("Envoys of Gateway %s/%s cannot use the provider %.200q, because %s",
			namespace, name, url, advice)}, advice != ""
}

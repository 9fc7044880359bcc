// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
)

const (
	maxFindings            = 100
	maxHostnamesPerFinding = 6
	findingsInterval       = time.Second // the shortest time between two computations of the findings
)

// report holds the findings about all hostnames.
type report struct {
	findings []api.Finding
	dead     int // the Gateways with the finding AddressDead
	failing  int // the hostnames with an error
	stale    int // the hostnames whose name servers have differed for too long
}

// Findings returns what is wrong with the hostnames, errors first. It is meant for the leader, and does not block.
// The caller must not modify the list.
func (p *Publisher) Findings() []api.Finding {
	if all := p.findings.Load(); all != nil {
		return *all
	}
	if !p.settings.Enabled() {
		return nil
	}
	return []api.Finding{{Severity: api.SeverityError, Subject: api.Ref{Kind: api.KindHostname, Name: "*"},
		Reason: "Pending", Message: "the leader has not compared the hostnames with their DNSEndpoints yet"}}
}

// updateReport turns the notes of all hostnames into findings, if they have changed.
func (t *table) updateReport() {
	if !t.notesChanged && !t.reported.IsZero() || t.now.Sub(t.reported) < findingsInterval {
		return
	}
	t.notesChanged, t.reported, t.report = false, t.now, report{}
	groups, dead := map[note][]string{}, map[string]bool{}
	for h, notes := range t.notes {
		failing := false
		for _, n := range notes {
			if t.isInGrace(h, n) {
				n.severity, t.notesChanged = api.SeverityWarning, true
			}
			n.grace, failing = 0, failing || n.severity == api.SeverityError
			groups[n] = append(groups[n], h.name)
		}
		if failing {
			t.report.failing++
		}
		if h.zone.isOverdue(t.now) {
			t.report.stale++
		}
	}
	for n, names := range groups {
		slices.Sort(names)
		if len(names) > 1 {
			n.text += ". Likewise: " + hostnames.ListSome(names[1:])
		}
		if n.reason == reasonAddressDead {
			dead[n.fleet] = true
		}
		t.report.findings = append(t.report.findings, api.Finding{Severity: n.severity, Reason: n.reason,
			Subject: api.Ref{Cluster: clusterOf(n.fleet), Kind: api.KindHostname, Name: names[0]}, Message: n.text,
			Hostnames: slices.Clone(names[:min(len(names), maxHostnamesPerFinding)])})
	}
	t.report.dead = len(dead)
	t.report.findings = mostUrgent(t.report.findings)
}

// mostUrgent sorts findings, and replaces those beyond maxFindings with one that counts them.
func mostUrgent(all []api.Finding) []api.Finding {
	slices.SortFunc(all, func(a, b api.Finding) int { // By name, errors and the reason AddressDead come first.
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Reason, b.Reason),
			cmp.Compare(a.Subject.Name, b.Subject.Name), cmp.Compare(a.Message, b.Message))
	})
	if len(all) > maxFindings+1 {
		all[maxFindings].Message += fmt.Sprintf(". There are %d more findings about hostnames: see fleetgate host list",
			len(all)-maxFindings-1)
		return slices.Clone(all[:maxFindings+1])
	}
	return all
}

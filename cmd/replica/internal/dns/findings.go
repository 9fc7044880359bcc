// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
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

// Findings returns what is wrong with the hostnames, errors first. It returns nil unless this replica publishes
// hostnames, and does not block. The caller must not modify the list.
func (p *Publisher) Findings() []api.Finding {
	if all := p.findings.Load(); all != nil {
		return *all
	}
	return nil
}

// updateReport groups the notes of all hostnames by their cause, if they have changed.
func (t *table) updateReport() {
	if !t.notesChanged || t.now.Sub(t.reported) < findingsInterval {
		return
	}
	t.notesChanged, t.reported, t.report = false, t.now, report{}
	type group struct {
		text      string // that of the first hostname
		first     string
		hostnames []string
	}
	groups := map[noteKind]*group{}
	for h, notes := range t.notes {
		for _, n := range notes {
			g := groups[n.noteKind]
			if g == nil {
				g = &group{}
				groups[n.noteKind] = g
			}
			if g.first == "" || h.name < g.first {
				g.first, g.text = h.name, n.text
			}
			g.hostnames = append(g.hostnames, h.name)
		}
		if slices.ContainsFunc(notes, func(n note) bool { return n.severity == api.SeverityError }) {
			t.report.failing++
		}
		if h.zone.isOverdue(t.now) {
			t.report.stale++
		}
	}
	for kind, g := range groups {
		slices.Sort(g.hostnames)
		if len(g.hostnames) > 1 {
			g.text += ". Likewise: " + listSome(g.hostnames[1:])
		}
		if kind.reason == reasonAddressDead {
			t.report.dead++
		}
		t.report.findings = append(t.report.findings, api.Finding{Severity: kind.severity, Reason: kind.reason,
			Subject: api.Ref{Cluster: clusterOf(kind.fleet), Kind: api.KindHostname, Name: g.first}, Message: g.text,
			Hostnames: slices.Clone(g.hostnames[:min(len(g.hostnames), maxHostnamesPerFinding)])})
	}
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

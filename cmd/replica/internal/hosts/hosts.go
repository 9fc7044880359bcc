// SPDX-License-Identifier: Apache-2.0

// Package hosts gathers all that the leader knows about hostnames, for `fleetgate host` and the console.
package hosts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/rates"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/survey"
)

// These calls go to the leader, because only the leader knows the DNS records.
const (
	ListCall  call.Call[hostview.ListQuery, hostview.Page] = "list-hosts"
	ShowCall  call.Call[hostview.Query, hostview.Details]  = "show-host"
	PruneCall call.Call[hostview.Prune, hostview.Prune]    = "prune-hosts"
)

// Publisher is the part of *dns.Publisher that an Inspector uses.
type Publisher interface {
	Hostnames() map[string]bool
	Describe(hostname string) hostview.DNS
	HiddenBy(name string) string
	Placements(hostname string) map[string]hostview.Placement
	WhyNotConsidered(fleet, hostname string) (reason, message string)
	Prune(confirmed []string) ([]string, error)
}

// Inspector answers the calls about hostnames.
type Inspector struct {
	Survey *survey.Survey
	DNS    Publisher
	Rates  func(context.Context, []rates.HostParts) []hostview.Rates
}

// Handle registers the handlers of the calls.
func (i Inspector) Handle(m call.Mux) {
	ListCall.Handle(m, i.list)
	ShowCall.Handle(m, i.show)
	PruneCall.HandleAction(m, i.prune)
}

func compareNames(h hostview.Summary, name string) int { return strings.Compare(h.Hostname, name) }

func (i Inspector) list(_ context.Context, q hostview.ListQuery) (hostview.Page, error) {
	routed, hasFinding := i.Survey.Hostnames(), i.DNS.Hostnames()
	all := slices.Clone(routed)
	for name := range hasFinding { // A hostname keeps its records for a while after it has lost its routes.
		if _, found := slices.BinarySearchFunc(routed, name, compareNames); !found {
			all = append(all, hostview.Summary{Hostname: name, Clusters: []string{}})
		}
	}
	slices.SortFunc(all, func(a, b hostview.Summary) int { return compareNames(a, b.Hostname) })
	out := hostview.Page{Items: []hostview.Summary{}}
	for _, h := range all {
		if h.Hostname <= q.Continue || !strings.Contains(h.Hostname, q.Text) || q.Problems && !hasFinding[h.Hostname] ||
			q.Cluster != "" && !slices.Contains(h.Clusters, q.Cluster) {
			continue
		}
		if n := len(out.Items); n >= max(1, q.Limit) {
			out.Continue = out.Items[n-1].Hostname
			break
		}
		h.DNS = i.DNS.Describe(h.Hostname)
		h.DNS.Findings = h.DNS.Findings[:min(1, len(h.DNS.Findings))]
		out.Items = append(out.Items, h)
	}
	return out, nil
}

func (i Inspector) prune(ctx context.Context, q hostview.Prune) (hostview.Prune, error) {
	unused, err := i.DNS.Prune(nil)
	if err != nil || group.IsDryRun(ctx) {
		return hostview.Prune{Hostnames: append([]string{}, unused...)}, err
	}
	confirmed := slices.Sorted(slices.Values(q.Hostnames))
	for _, name := range unused {
		if _, found := slices.BinarySearch(confirmed, name); !found {
			return hostview.Prune{}, errors.New("nothing was deleted, because the request does not name " + name +
				", which is unused too: run fleetgate host prune again")
		}
	}
	_, err = i.DNS.Prune(unused)
	return hostview.Prune{Hostnames: append([]string{}, unused...)}, err
}

// DescribePrune describes the deletion of unused records for the history.
func DescribePrune(q hostview.Prune) admin.Action {
	const maxListed, maxNoteBytes = 5, 1400
	note := "deleted the DNS records of unused hostnames"
	if len(q.Hostnames) > 0 {
		note += ": " + strings.Join(q.Hostnames[:min(len(q.Hostnames), maxListed)], ", ")
	}
	note = strings.ToValidUTF8(note[:min(len(note), maxNoteBytes)], "")
	if more := len(q.Hostnames) - maxListed; more > 0 {
		note += fmt.Sprintf(" and %d more", more)
	}
	return admin.Action{Kind: "Installation", Note: note}
}

// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// operation is the store.Action.Operation of the history entries about DNS records. The name of such an action is a
// space-separated list of the hostnames that had the same change at about the same time.
const operation = "dns"

// A recordChange says what has happened to the addresses of one Gateway, and why.
type recordChange struct{ cluster, text string }

// noteChanges queues the history entries for a hostname that has just been written and evaluated.
func (p *Publisher) noteChanges(h *host, before, after *endpoint.Object) {
	was, is := cmp.Or(before, &endpoint.Object{}).Gateways, cmp.Or(after, &endpoint.Object{}).Gateways
	var all []recordChange
	for fleet, addresses := range is {
		if !slices.Equal(was[fleet], addresses) {
			all = append(all, recordChange{clusterOf(fleet), fmt.Sprintf("DNS has %s of Gateway %s: %s",
				hostnames.ListSome(addresses), fleet, p.table.whyPublished(fleet, was[fleet] != nil))})
		}
	}
	for fleet, addresses := range was {
		if is[fleet] == nil {
			why := cmp.Or(h.verdicts[fleet], p.settings.checkHostname(fleet, h.name)).message
			all = append(all, recordChange{clusterOf(fleet), fmt.Sprintf("DNS no longer has %s of Gateway %s: %s",
				hostnames.ListSome(addresses), fleet, cmp.Or(why, "it has no route for the hostname"))})
		}
	}
	if all == nil && !sameRecords(before, after) {
		all = []recordChange{{text: "DNS keeps its addresses, but follows a partial drain or a setting"}}
	}
	if p.unrecorded == nil {
		p.unrecorded = map[recordChange][]string{}
	}
	for _, c := range all {
		p.unrecorded[c] = append(p.unrecorded[c], h.name)
	}
}

func (t *table) whyPublished(fleet string, wasPublished bool) string {
	switch g := t.gateway(fleet); {
	case wasPublished:
		return "these are now its addresses that answer"
	case g.standby || g.drainedPercent == 100:
		return "the other Gateways do not serve all requests"
	}
	return "it serves the hostname"
}

// takeHistory returns the entries that have been queued.
func (p *Publisher) takeHistory(now time.Time) (out []store.ActionCommand) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c, names := range p.unrecorded {
		out = append(out, store.ActionCommand{Time: now.Unix(), By: "fleetgate", Cluster: c.cluster, Note: c.text,
			Action: store.Action{ID: rand.Text(), Operation: operation, Kind: api.KindHostname,
				Name: strings.Join(names, " ")}})
	}
	p.unrecorded = nil
	return out
}

// RecordChanges adds the changes of DNS records to the history until ctx is done. It also logs them, because a deposed
// leader loses the entries of its last second.
func (p *Publisher) RecordChanges(ctx context.Context,
	propose func(context.Context, store.Command) (store.Result, error)) {
	for p.settings.Enabled() && loop.Pause(ctx, time.Second) {
		for _, entry := range p.takeHistory(time.Now()) {
			p.log.Info(entry.Note, "hostnames", entry.Action.Name)
			if _, err := propose(ctx, store.Command{Action: &entry}); err != nil && ctx.Err() == nil {
				p.log.Warn("a change of DNS is not in the history", "err", err)
			}
		}
	}
}

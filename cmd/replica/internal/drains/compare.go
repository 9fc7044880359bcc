// SPDX-License-Identifier: Apache-2.0

package drains

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/translate/record"
)

// checkDestinations returns an error if a drain would send clients to a Gateway that does worse than the cluster. It
// also says which destinations it cannot judge.
func (c Calls) checkDestinations(ctx context.Context, cluster string) (unknown []string, _ error) {
	destinations := c.Destinations(cluster)
	if records := c.DNS(cluster); destinations == nil && records.Enabled && records.Problem == "" {
		return nil, fmt.Errorf("cannot tell where the clients of %s would go (%s): try again, or add --force", cluster,
			dnsPendingReason(dns.Progress{}, 0))
	}
	reports := c.Failures(ctx, c.Pipeline.FleetNames())
	unknown = c.silentDestinations(destinations, reports)
	worse := c.failingBackends(cluster, destinations, reports)
	for hostname, d := range destinations {
		if d.Worse != "" {
			worse[hostname] = d.Worse
		}
	}
	names := slices.Sorted(maps.Keys(worse))
	if len(names) == 0 {
		return unknown, nil
	}
	others := ""
	if len(names) > 1 {
		others = ". They also do worse for " + hostnames.ListSome(names[1:])
	}
	return nil, fmt.Errorf("%s is not drained, because the other clusters do worse for %s: %s%s. Mend that, or add "+
		"--force, which moves clients even to Gateways without its access checks", cluster, names[0], worse[names[0]], others)
}

// silentDestinations names the destinations that have agents, but none that has answered.
func (c Calls) silentDestinations(in map[string]dns.Destination,
	reports map[string][]traffic.ProviderFailure) (out []string) {
	fleets := map[string]bool{}
	for _, d := range in {
		for _, fleet := range d.Fleets {
			fleets[fleet] = true
		}
	}
	for _, fleet := range slices.Sorted(maps.Keys(fleets)) {
		_, answered := reports[fleet]
		if pods, _ := c.Store.Fleet(fleet); pods.Provisioned && !answered {
			out = append(out, "the agents of Gateway "+fleet+" have not said whether its backends fail")
		}
	}
	return out
}

// failingBackends describes, by hostname, a backend that fails more requests at a destination than in the cluster. If
// Fleetgate does not publish a hostname, each undrained Gateway with a route for it is a destination.
func (c Calls) failingBackends(cluster string, in map[string]dns.Destination,
	byFleet map[string][]traffic.ProviderFailure) map[string]string {
	reports, out := maps.Clone(byFleet), map[string]string{}
	errorsAt := func(fleet string) map[traffic.Key]traffic.Count {
		pods, _ := c.Store.Fleet(fleet)
		return traffic.ErrorsByBackend(byFleet[fleet], len(pods.Proxies))
	}
	own, answers := map[traffic.Key]traffic.Count{}, false
	for fleet, all := range reports {
		if of, _, _ := record.SplitName(fleet); of == cluster {
			for key, n := range errorsAt(fleet) {
				own[key] = own[key].Plus(n)
			}
			answers = true
			delete(reports, fleet)
		} else if entry, _ := c.Store.Cluster(of); entry.Drained == 100 || len(all) == 0 {
			delete(reports, fleet)
		}
	}
	if !answers || len(reports) == 0 { // No destination does worse than a lost cluster.
		return out
	}
	served := c.reader().OffersIn(cluster, func(string) bool { return true })
	served["*"] = served[""]
	for _, fleet := range slices.Sorted(maps.Keys(reports)) {
		theirs := errorsAt(fleet)
		isWorse := func(k traffic.Key) bool { return theirs[k].FailsMoreThan(own[k].Share()) }
		for key, names := range hostnames.Users(c.Pipeline.Assembled(), fleet, isWorse) {
			kind, namespace, name := key.Backend()
			for _, hostname := range names {
				if d, published := in[hostname]; slices.Contains(d.Fleets, fleet) || !published && served[hostname] != nil {
					out[hostname] = fmt.Sprintf("at Gateway %s, %s %s/%s %s, and here %.0f%%", fleet, kind, namespace,
						name, theirs[key].Describe(), 100*own[key].Share())
				}
			}
		}
	}
	return out
}

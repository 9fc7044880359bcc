// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/translate/address"
)

const typeA, typeAAAA, typeCNAME = "A", "AAAA", "CNAME"

// recordType returns the DNS record type for an address that usableAddresses has returned.
func recordType(target string) string {
	switch {
	case strings.Contains(target, ":"):
		return typeAAAA
	case !strings.ContainsFunc(target, func(r rune) bool { return r != '.' && (r < '0' || r > '9') }):
		return typeA
	}
	return typeCNAME
}

// usableAddresses returns the addresses to which clients may be sent, in canonical form, sorted by type and value.
func usableAddresses(addresses []string) (out []string) {
	for _, a := range addresses {
		ip, err := netip.ParseAddr(a)
		switch name := canonicalName(a); {
		case address.ReservedHost(a) != "":
		case err == nil && ip.Zone() == "":
			out = append(out, ip.Unmap().String())
		case isValidDNSName(name) && recordType(name) == typeCNAME:
			out = append(out, name)
		}
	}
	slices.SortFunc(out, func(a, b string) int {
		return cmp.Or(cmp.Compare(recordType(a), recordType(b)), cmp.Compare(a, b))
	})
	return slices.Compact(out)
}

// renderDNSEndpoint builds the DNSEndpoint for a hostname. gateways holds the addresses to publish, by fleet.
func (t *table) renderDNSEndpoint(hostname string, gateways map[string][]string) *endpoint.Object {
	out, regions := &endpoint.Object{Hostname: hostname, Gateways: gateways}, t.regionsOfAll(gateways)
	for _, fleet := range slices.Sorted(maps.Keys(gateways)) {
		for _, target := range gateways[fleet] {
			r := endpoint.Record{Name: hostname, Type: recordType(target), TTL: int64(t.ttl.Seconds())}
			if t.weighted {
				set, policy := route53Routing(fleet, regions[fleet], t.gateway(fleet).drainedPercent)
				r.Set, r.Properties = set, []endpoint.Property{policy}
			}
			out.Records = withTarget(out.Records, r, target)
		}
	}
	avoidMixedAliases(out.Records)
	return out
}

// withTarget adds a target to the DNS record in the list that has the same type and set identifier as the given record.
// If the list has no such record, the given record is appended first.
func withTarget(all []endpoint.Record, r endpoint.Record, target string) []endpoint.Record {
	i := slices.IndexFunc(all, func(o endpoint.Record) bool { return o.Type == r.Type && o.Set == r.Set })
	if i < 0 {
		i, all = len(all), append(all, r)
	}
	if have := all[i].Targets; len(have) == 0 || r.Type != typeCNAME && !slices.Contains(have, target) {
		all[i].Targets = append(have, target)
	}
	return all
}

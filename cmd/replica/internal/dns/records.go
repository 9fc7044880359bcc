// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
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

// renderDNSEndpoint builds the DNSEndpoint for a hostname. gateways holds the addresses to publish, by fleet. The
// function drained returns the percentage by which a fleet is drained.
func (s *Settings) renderDNSEndpoint(hostname string, gateways map[string][]string,
	drained func(string) int) *endpoint.Object {
	out := &endpoint.Object{Hostname: hostname, Gateways: gateways}
	for _, fleet := range slices.Sorted(maps.Keys(gateways)) {
		for _, target := range gateways[fleet] {
			r := endpoint.Record{Name: hostname, Type: recordType(target), TTL: int64(s.ttl.Seconds())}
			if s.weighted {
				// Give a fully drained fleet the full weight, not zero: such a fleet is published only if clients still
				// need it.
				weight := cmp.Or(100-drained(fleet), 100)
				r.Set = route53SetIdentifier(fleet)
				r.Properties = []endpoint.Property{{Name: "aws/weight", Value: strconv.Itoa(weight)}}
			}
			out.Records = withTarget(out.Records, r, target)
		}
	}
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

// route53SetIdentifier returns the Route 53 set identifier of a fleet's weighted records: the fleet's name, shortened
// if it exceeds the limit of 128 characters.
func route53SetIdentifier(fleet string) string {
	if len(fleet) <= 128 {
		return fleet
	}
	return fmt.Sprintf("%s-%x", fleet[:63], sha256.Sum256([]byte(fleet)))
}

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

// typeOf returns the type of record for a result of usable.
func typeOf(target string) string {
	switch {
	case strings.Contains(target, ":"):
		return typeAAAA
	case strings.Trim(target, "0123456789.") == "":
		return typeA
	}
	return typeCNAME
}

// usable returns the addresses to which clients may be sent, in canonical form, sorted by type and value.
func usable(addresses []string) (out []string) {
	for _, a := range addresses {
		ip, err := netip.ParseAddr(a)
		switch name := canonical(a); {
		case address.ReservedHost(a) != "":
		case err == nil && ip.Zone() == "":
			out = append(out, ip.Unmap().String())
		case validName(name) && typeOf(name) == typeCNAME:
			out = append(out, name)
		}
	}
	slices.SortFunc(out, func(a, b string) int { return cmp.Or(cmp.Compare(typeOf(a), typeOf(b)), cmp.Compare(a, b)) })
	return slices.Compact(out)
}

// render returns the object for the addresses of a hostname. drained returns the percentage of a fleet's drain.
func (s *Settings) render(hostname string, gateways map[string][]string, drained func(string) int) *endpoint.Object {
	out := &endpoint.Object{Hostname: hostname, Gateways: gateways}
	for _, fleet := range slices.Sorted(maps.Keys(gateways)) {
		for _, target := range gateways[fleet] {
			r := endpoint.Record{Name: hostname, Type: typeOf(target), TTL: int64(s.ttl.Seconds())}
			if s.weighted {
				weight := cmp.Or(100-drained(fleet), 100) // A drained fleet is here only because it is needed.
				r.Set = setIdentifier(fleet)
				r.Properties = []endpoint.Property{{Name: "aws/weight", Value: strconv.Itoa(weight)}}
			}
			out.Records = withTarget(out.Records, r, target)
		}
	}
	return out
}

// withTarget adds a target to the record that has the type and the set of r.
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

// setIdentifier shortens the name of a fleet to the 128 characters that Route 53 allows.
func setIdentifier(fleet string) string {
	if len(fleet) <= 128 {
		return fleet
	}
	return fmt.Sprintf("%s-%x", fleet[:63], sha256.Sum256([]byte(fleet)))
}

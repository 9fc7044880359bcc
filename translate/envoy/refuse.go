package envoy

import (
	"net/netip"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"go4.org/netipx"
)

// To restrict an L4 route by client address, a second filter chain matches the denied clients and closes their
// connections. The forwarding chain never changes, so no connection is drained. A network RBAC filter is not enough: it
// decides at the client's first byte, when a backend that speaks first has already sent data to the client.

// Refused is a set of denied client addresses.
type Refused struct{ set netipx.IPSetBuilder }

// addressSpaceHalves covers all addresses with ranges of prefix length 1. They replace 0.0.0.0/0 and ::/0, because
// Envoy would treat a chain with such a range as a duplicate of a chain without ranges.
var addressSpaceHalves = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/1"), netip.MustParsePrefix("128.0.0.0/1"),
	netip.MustParsePrefix("::/1"), netip.MustParsePrefix("8000::/1")}

// Add adds the addresses that are in deny, and the addresses that are not in allow. An empty allow list allows all
// addresses.
func (r *Refused) Add(allow, deny []netip.Prefix) {
	var more netipx.IPSetBuilder
	for _, p := range allow {
		more.AddPrefix(p)
	}
	if len(allow) > 0 {
		more.Complement()
	}
	for _, p := range deny {
		more.AddPrefix(p)
	}
	set, _ := more.IPSet() // This fails only for invalid prefixes.
	r.set.AddSet(set)
}

// MapIPv4 makes the set treat each IPv4-mapped address like its plain IPv4 form. Call it after the last Add.
func (r *Refused) MapIPv4() {
	r.set.RemovePrefix(ipv4MappedRange)
	set, _ := r.set.IPSet() // This fails only for invalid prefixes.
	for _, p := range withMapped(set.Prefixes()) {
		r.set.AddPrefix(p)
	}
}

// Chain returns the filter chain that closes the connections of the denied clients. For these clients, it takes
// precedence over a chain with the same server names. Chain returns nil if no client is denied.
func (r *Refused) Chain(name string, serverNames []string) *listenerv3.FilterChain {
	set, _ := r.set.IPSet()
	var ranges []netip.Prefix
	for _, p := range set.Prefixes() {
		if p.Bits() > 0 {
			ranges = append(ranges, p)
		} else {
			ranges = append(ranges, slices.DeleteFunc(slices.Clone(addressSpaceHalves), func(h netip.Prefix) bool {
				return !p.Overlaps(h)
			})...)
		}
	}
	if len(ranges) == 0 {
		return nil
	}
	return &listenerv3.FilterChain{Name: name, // Without filters, Envoy closes a connection at once.
		FilterChainMatch: &listenerv3.FilterChainMatch{ServerNames: serverNames, SourcePrefixRanges: cidrs(ranges)}}
}

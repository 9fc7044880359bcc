package envoy

import (
	"net/netip"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"go4.org/netipx"
)

// Streams are restricted by address with a second filter chain, which takes the refused clients. The chain that
// forwards never changes, so no connection is drained. A network RBAC filter would not do: it decides at the client's
// first byte, after a backend that speaks first has already been heard.

// Refused is a set of client addresses.
type Refused struct{ set netipx.IPSetBuilder }

// halves are all addresses. Envoy takes a range of length 0 for a duplicate of a chain without ranges.
var halves = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/1"), netip.MustParsePrefix("128.0.0.0/1"),
	netip.MustParsePrefix("::/1"), netip.MustParsePrefix("8000::/1")}

// Add adds the addresses that are denied, and those that are not allowed. An empty allow allows all.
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
	set, _ := more.IPSet() // it fails only for invalid prefixes
	r.set.AddSet(set)
}

// MapIPv4 gives each address that is mapped from IPv4 the fate of its plain form. Call it after the last Add.
func (r *Refused) MapIPv4() {
	r.set.RemovePrefix(allMapped)
	set, _ := r.set.IPSet() // it fails only for invalid prefixes
	for _, p := range withMapped(set.Prefixes()) {
		r.set.AddPrefix(p)
	}
}

// Chain returns the filter chain that closes the connections of the refused clients, in place of a chain with the same
// server names. It returns nil if no client is refused.
func (r *Refused) Chain(name string, serverNames []string) *listenerv3.FilterChain {
	set, _ := r.set.IPSet()
	var ranges []netip.Prefix
	for _, p := range set.Prefixes() {
		if p.Bits() > 0 {
			ranges = append(ranges, p)
		} else {
			ranges = append(ranges, slices.DeleteFunc(slices.Clone(halves), func(h netip.Prefix) bool {
				return !p.Overlaps(h)
			})...)
		}
	}
	if len(ranges) == 0 {
		return nil
	}
	return &listenerv3.FilterChain{Name: name, // without filters, Envoy closes a connection at once
		FilterChainMatch: &listenerv3.FilterChainMatch{ServerNames: serverNames, SourcePrefixRanges: cidrs(ranges)}}
}

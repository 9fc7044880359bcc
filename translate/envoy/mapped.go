package envoy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
)

// A load balancer with a dual-stack socket may write an IPv4 client into a PROXY header as ::ffff:192.0.2.1. Envoy
// keeps that form. No IPv4 range then covers the address, and all IPv4 clients appear to share one IPv6 network.

// ipv4MappedRange is the IPv6 range of IPv4-mapped addresses.
var ipv4MappedRange = netip.MustParsePrefix("::ffff:0.0.0.0/96")

// withMapped returns ranges, followed by the IPv4-mapped form of each IPv4 range.
func withMapped(ranges []netip.Prefix) []netip.Prefix {
	out := slices.Clone(ranges)
	for _, r := range ranges {
		if r.Addr().Is4() {
			out = append(out, netip.PrefixFrom(netip.AddrFrom16(r.Addr().As16()), ipv4MappedRange.Bits()+r.Bits()))
		}
	}
	return out
}

// unmapPeer returns a mutation that writes an IPv4-mapped peer address into X-Forwarded-For as plain IPv4, once for
// each trusted hop, so that Envoy takes it as the client's address. That header is the only way to give Envoy a
// different address. The mutation does nothing if a proxy has already sent the header.
func unmapPeer(hops uint32) *mutationv3.HeaderMutation {
	entries := strings.Join(slices.Repeat([]string{`\1`}, int(max(hops, 1))), ",")
	return addIfAbsent(&corev3.HeaderValue{Key: forwardedForHeader, Value: fmt.Sprintf(
		`%%CEL(source.address.startsWith('[::ffff:') ? re.extract(source.address, r':([.\d]+)\]', r'%s') : '')%%`,
		entries)})
}

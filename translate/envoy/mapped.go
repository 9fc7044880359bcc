package envoy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
)

// A balancer with one socket for both families may write an IPv4 client into a PROXY header as ::ffff:192.0.2.1. Envoy
// keeps that form, which no range of IPv4 covers, and in which all such clients share one network of IPv6.

// allMapped is the range of IPv6 that IPv4 is mapped to.
var allMapped = netip.MustParsePrefix("::ffff:0.0.0.0/96")

// withMapped returns ranges, followed by the mapped form of those of IPv4.
func withMapped(ranges []netip.Prefix) []netip.Prefix {
	out := slices.Clone(ranges)
	for _, r := range ranges {
		if r.Addr().Is4() {
			out = append(out, netip.PrefixFrom(netip.AddrFrom16(r.Addr().As16()), allMapped.Bits()+r.Bits()))
		}
	}
	return out
}

// unmapPeer returns the mutation that names a mapped peer in X-Forwarded-For, in its plain form and once for each
// trusted hop, unless a proxy has sent that header. Envoy can take a client's address from nowhere else.
func unmapPeer(hops uint32) *mutationv3.HeaderMutation {
	entries := strings.Join(slices.Repeat([]string{`\1`}, int(max(hops, 1))), ",")
	return addIfAbsent(&corev3.HeaderValue{Key: forwardedFor, Value: fmt.Sprintf(
		`%%CEL(source.address.startsWith('[::ffff:') ? re.extract(source.address, r':([.\d]+)\]', r'%s') : '')%%`,
		entries)})
}

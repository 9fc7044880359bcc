// SPDX-License-Identifier: Apache-2.0

package compiled

import (
	"iter"
	"net/netip"

	"google.golang.org/protobuf/encoding/protowire"
)

// addressPath has the field numbers that lead from a ClusterLoadAssignment to the addresses of its endpoints:
// endpoints, lb_endpoints, endpoint, address, socket_address and address.
var addressPath = []protowire.Number{2, 2, 1, 1, 1, 2}

// Addresses iterates over the IP addresses in a marshalled load assignment.
func Addresses(assignment []byte) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) { yieldAddresses(assignment, addressPath, yield) }
}

func yieldAddresses(message []byte, path []protowire.Number, yield func(netip.Addr) bool) bool {
	if len(path) == 0 {
		address, err := netip.ParseAddr(string(message))
		return err != nil || yield(address.Unmap())
	}
	for number, field := range fields(message) {
		if number == path[0] && !yieldAddresses(content(field), path[1:], yield) {
			return false
		}
	}
	return true
}

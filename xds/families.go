package xds

import (
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"
)

// Only a proxy knows whether it has IPv6, and an Envoy on a kernel without it rejects every listener on "::". So the
// listeners of a fleet bind 0.0.0.0, and are widened to both families on their way to a proxy that asks for it.
//
// A new address drains a listener's connections. So, as with the forms of listeners (forms.go), a proxy keeps what it
// has for as long as it runs, and the versions that it reports show what that is.

// Families are the address families of a host. The zero value means that they are unknown.
type Families struct{ IPv4, IPv6 bool }

func (f Families) onlyIPv6() bool { return f.IPv6 && !f.IPv4 }

const (
	// ipv6Header is the header by which a proxy asks for listeners of both families.
	ipv6Header = "fleetgate-ipv6"
	// widenedVersion is the prefix of the versions of listeners that such a proxy is served.
	widenedVersion = "ipv6-"
)

// Field numbers of Resource, Any, Listener, Address and SocketAddress.
const (
	resourceBody, anyValue, listenerAddress, addressSocket = 2, 2, 2, 1
	socketHost, socketIPv4Compat                           = 2, 6
)

func hasIPv6(g grpc.ServerStream) bool {
	return len(metadata.ValueFromIncomingContext(g.Context(), ipv6Header)) > 0
}

// chooseFamilies decides whether a client is served widened listeners. It replaces the versions that the client
// reported by those under which the fleet knows them.
func (s *stream) chooseFamilies(reported []nameVersion) {
	s.widened = len(reported) == 0 && hasIPv6(s.grpc)
	for i, nv := range reported {
		if version, ok := strings.CutPrefix(nv.version, widenedVersion); ok {
			reported[i].version, s.widened = version, true
		}
	}
}

// bothFamilies is a Listener with the host "::" and ipv4_compat, with which Envoy accepts IPv4 clients too, and shows
// their plain addresses. Protobuf merges concatenated messages, so appending it keeps a listener's port and protocol.
var bothFamilies = appendString(nil, listenerAddress, string(appendString(nil, addressSocket, string(slices.Concat(
	appendString(nil, socketHost, "::"),
	protowire.AppendVarint(protowire.AppendTag(nil, socketIPv4Compat, protowire.VarintType), 1))))))

// nested returns the field at a path of field numbers in a marshalled message, or "" if there is none.
func nested(message string, path ...protowire.Number) string {
	for _, number := range path {
		found := ""
		_ = fields(message, func(n protowire.Number, v string) error { // Envoy rejects a malformed listener anyway
			if n == number {
				found = v
			}
			return nil
		})
		message = found
	}
	return message
}

package xds

import (
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"
)

// Only the proxy knows whether its host has IPv6, and without IPv6 in the kernel, Envoy rejects every listener on "::".
// So a fleet's listeners bind 0.0.0.0, and are converted to dual-stack when they are sent to a proxy that asks for it.
//
// Changing a listener's address drains its connections, so a running proxy never switches between IPv4-only and
// dual-stack listeners. When it reconnects, the listener versions that it reports show which of the two it has.
// forms.go uses the same approach.

// Families are the address families of a host. The zero value means that they are unknown.
type Families struct{ IPv4, IPv6 bool }

func (f Families) onlyIPv6() bool { return f.IPv6 && !f.IPv4 }

const (
	// ipv6Header is the header by which a proxy asks for dual-stack listeners.
	ipv6Header = "fleetgate-ipv6"
	// dualStackVersionPrefix is the version prefix of the listeners that are served to a proxy with ipv6Header.
	dualStackVersionPrefix = "ipv6-"
)

// Protobuf field numbers in Resource, Any, Listener, Address and SocketAddress.
const (
	resourceBodyField, anyValueField, listenerAddressField, addressSocketField = 2, 2, 2, 1
	socketHostField, socketIPv4CompatField                                     = 2, 6
)

func requestsDualStack(g grpc.ServerStream) bool {
	return len(metadata.ValueFromIncomingContext(g.Context(), ipv6Header)) > 0
}

// chooseFamilies decides whether a client is served dual-stack listeners. It removes dualStackVersionPrefix from the
// reported versions, so that they match the fleet's versions.
func (s *stream) chooseFamilies(reported []nameVersion) {
	s.dualStack = len(reported) == 0 && requestsDualStack(s.grpc)
	for i, nv := range reported {
		if version, ok := strings.CutPrefix(nv.version, dualStackVersionPrefix); ok {
			reported[i].version, s.dualStack = version, true
		}
	}
}

// dualStackPatch is a marshalled Listener that sets only the host "::" and ipv4_compat. With ipv4_compat, Envoy also
// accepts IPv4 clients, and shows their addresses in IPv4 form. Protobuf merges concatenated messages, so appending the
// patch to a listener keeps the listener's port and protocol.
var dualStackPatch = appendString(nil, listenerAddressField,
	string(appendString(nil, addressSocketField, string(slices.Concat(
		appendString(nil, socketHostField, "::"),
		protowire.AppendVarint(protowire.AppendTag(nil, socketIPv4CompatField, protowire.VarintType), 1))))))

// nestedField returns the field at a path of field numbers in a marshalled message, or "" if there is none.
func nestedField(message string, path ...protowire.Number) string {
	for _, number := range path {
		found := ""
		// Ignore the error, because Envoy rejects a malformed listener anyway.
		_ = fields(message, func(n protowire.Number, v string) error {
			if n == number {
				found = v
			}
			return nil
		})
		message = found
	}
	return message
}

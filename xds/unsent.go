// SPDX-License-Identifier: Apache-2.0

package xds

import (
	"strings"
	"syscall"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/format"
)

// Envoy closes a connection that ends with its response if the kernel accepts none of the remaining data for some
// seconds. Linux accepts more only when a third of its send buffer is free, which can take minutes with a slow client.
// With a limit on unsent data, Linux accepts more whenever the client has read some.
//
// Envoy replaces the sockets of a listener whose options change, which resets their queued connections. So a proxy gets
// the limit only when it starts, and only once every replica is sure to support the limit. The versions that the proxy
// reports show whether it has the limit, as in families.go.

const (
	// unsentHeader is the header by which a proxy says that its kernel can limit unsent data.
	unsentHeader = "fleetgate-limits-unsent"
	// unsentVersionPrefix is the version prefix of the listeners of a proxy that limits unsent data.
	unsentVersionPrefix = "unsent-"

	tcpUnsentLimit = 25 // TCP_NOTSENT_LOWAT of Linux
	maxUnsent      = 16 << 10
	// listenerKeepaliveField is the field number of tcp_keepalive in Listener. Only TCP listeners have that field.
	listenerKeepaliveField = 37
)

// unsentPatch is a marshalled Listener that only adds the socket option. Marshalling this constant cannot fail.
var unsentPatch, _ = proto.Marshal(&listenerv3.Listener{SocketOptions: []*corev3.SocketOption{{
	Level: syscall.IPPROTO_TCP, Name: tcpUnsentLimit, Value: &corev3.SocketOption_IntValue{IntValue: maxUnsent}}}})

func (k kernel) canLimitUnsent() bool { return k.linux && k.takes(tcpUnsentLimit, maxUnsent) }

// chooseUnsentLimit decides whether a client's listeners limit unsent data. It removes unsentVersionPrefix from the
// reported versions, so that they match the fleet's versions. The caller must not hold the fleet's lock.
func (s *stream) chooseUnsentLimit(reported []nameVersion) {
	level := s.srv.cfg.Level
	s.limitsUnsent = len(reported) == 0 && len(metadata.ValueFromIncomingContext(s.grpc.Context(), unsentHeader)) > 0 &&
		(level == nil || level() >= format.UnsentLimit)
	for i, nv := range reported {
		if version, ok := strings.CutPrefix(nv.version, unsentVersionPrefix); ok {
			reported[i].version, s.limitsUnsent = version, true
		}
	}
}

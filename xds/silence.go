// SPDX-License-Identifier: Apache-2.0

package xds

import "syscall"

// A lost node closes no connection, so every connection that Envoy opens must notice silence. The socket options here
// apply to all clusters that have none of their own, and override their tcp_keepalive. Clusters with the tcpKeepalive
// of a policy have their own: see translate/envoy/silence.go.

// These are options of Linux at the level IPPROTO_TCP.
const (
	tcpKeepIdle, tcpKeepInterval, tcpKeepCount = 4, 5, 6
	tcpLongestRetransmission                   = 44 // TCP_RTO_MAX_MS, since Linux 6.15
)

// countPendingRequests is the runtime key by which the default load balancer also counts the requests that wait for a
// connection. Otherwise a lost pod looks idle, and gets more than its share.
const countPendingRequests = "envoy.reloadable_features.least_request_lb_count_pending_requests"

// silenceOptions returns the socket options that close a connection whose peer no longer answers. Keepalive does that
// after 11 s, but only while all data is acknowledged. Otherwise Linux gives up after 15 retransmissions, which take
// 15 s if they are at most a second apart, and 15 minutes before Linux 6.15.
//
// TCP_USER_TIMEOUT is not a substitute on those kernels. It also closes the connection of a peer that acknowledges but
// has a full receive window, such as a database that waits for a lock.
func (k kernel) silenceOptions() []any {
	option := func(name, value int) object {
		return object{"level": syscall.IPPROTO_TCP, "name": name, "int_value": value,
			"type": object{"stream": object{}}} // Envoy would also set it for UDP.
	}
	if !k.linux {
		return []any{}
	}
	out := []any{option(tcpKeepIdle, 5), option(tcpKeepInterval, 2), option(tcpKeepCount, 3)}
	if k.takes(tcpLongestRetransmission, 1000) {
		out = append(out, option(tcpLongestRetransmission, 1000))
	}
	return out
}

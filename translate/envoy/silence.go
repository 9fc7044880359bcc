// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
)

// These are options at the level IPPROTO_TCP. Every system has the first, and only Linux the second. Envoy fails every
// connection for which it cannot set an option.
const tcpNoDelay, tcpUserTimeout = 1, 18

// ownKeepalive returns the socket options of a cluster with the tcpKeepalive of a policy. The options of the bootstrap
// (xds/silence.go) would override that keepalive, unless the cluster has any of its own. So it gets one that Envoy
// sets anyway.
func ownKeepalive() *corev3.BindConfig { return tcpOption(tcpNoDelay, 1) }

// stallLimit returns the socket options that close a connection whose peer takes no data for a time, or nil if the
// system has none. That also cuts off a peer which is only busy, so it suits no cluster that a client waits for.
func stallLimit(system string, limit time.Duration) *corev3.BindConfig {
	if system != "linux" {
		return nil
	}
	return tcpOption(tcpUserTimeout, limit.Milliseconds())
}

func tcpOption(name, value int64) *corev3.BindConfig {
	return &corev3.BindConfig{SocketOptions: []*corev3.SocketOption{{Level: 6, Name: name,
		Value: &corev3.SocketOption_IntValue{IntValue: value},
		Type:  &corev3.SocketOption_SocketType{Stream: &corev3.SocketOption_SocketType_Stream{}}}}}
}

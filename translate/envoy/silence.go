// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
)

// These are socket options at the level IPPROTO_TCP. Every system has the first, and only Linux has the second. Envoy
// fails every connection for which it cannot set an option.
const tcpNoDelay, tcpUserTimeout = 1, 18

// ownKeepalive returns the socket options of a cluster whose policy sets tcpKeepalive. The bootstrap's options
// (xds/silence.go) would override that keepalive unless the cluster has options of its own. So the cluster gets
// TCP_NODELAY, which Envoy sets anyway.
func ownKeepalive() *corev3.BindConfig { return tcpOption(tcpNoDelay, 1) }

// stallLimit returns the socket options that close a connection whose peer accepts no data for the given time, or nil
// if the system has no such option. This also cuts off a peer that is merely busy, so do not use it for a cluster that
// a client waits for.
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

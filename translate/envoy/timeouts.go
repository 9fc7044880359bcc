package envoy

import (
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// ClientTimeouts limits how long HTTP clients may take. A nil field means the default, and 0 means no limit.
type ClientTimeouts struct {
	Idle, RequestHeaders, Request, StreamIdle, MaxConnectionAge *time.Duration
}

// configure replaces a connection manager's default timeouts with those that are set.
func (t *ClientTimeouts) configure(m *hcmv3.HttpConnectionManager) {
	if t == nil {
		return
	}
	set := func(field **durationpb.Duration, d *time.Duration) {
		if d != nil {
			*field = durationpb.New(*d)
		}
	}
	set(&m.CommonHttpProtocolOptions.IdleTimeout, t.Idle)
	set(&m.RequestHeadersTimeout, t.RequestHeaders)
	set(&m.RequestTimeout, t.Request)
	set(&m.StreamIdleTimeout, t.StreamIdle)
	if age := t.MaxConnectionAge; age != nil && *age > 0 {
		set(&m.CommonHttpProtocolOptions.MaxConnectionDuration, age)
		// Announce the close in the next response, instead of closing a connection that the client may be about to
		// reuse.
		m.Http1SafeMaxConnectionDuration = true
	}
}

// ClientKeepalive configures TCP keepalive for client connections. A zero field means the default.
type ClientKeepalive struct {
	IdleSeconds, IntervalSeconds, Probes uint32
}

// Configure replaces the defaults in the keepalive of a Listener.
func (k *ClientKeepalive) Configure(out *corev3.TcpKeepalive) {
	if k == nil {
		return
	}
	set := func(field **wrapperspb.UInt32Value, n uint32) {
		if n > 0 {
			*field = wrapperspb.UInt32(n)
		}
	}
	set(&out.KeepaliveTime, k.IdleSeconds)
	set(&out.KeepaliveInterval, k.IntervalSeconds)
	set(&out.KeepaliveProbes, k.Probes)
}

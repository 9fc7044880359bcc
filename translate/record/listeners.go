package record

import "time"

// ConditionHTTP3 tells whether an HTTPS listener is served over HTTP/3. It is present only if the fleet enables HTTP/3.
const ConditionHTTP3 = "fleetgate.io/HTTP3"

// HTTP3 enables a QUIC listener next to each HTTPS port.
type HTTP3 struct {
	Advertised map[int32]int32 `json:",omitempty"` // ports that clients see, if they differ from the listener's port
	// BypassProxies serves HTTP/3 even if Edge.TrustedHops is set. TrustedHops then applies only to TCP.
	BypassProxies bool `json:",omitempty" level:"8"`
}

// TLS restricts the TLS handshakes of clients. Empty fields use their defaults.
type TLS struct {
	MinVersion, MaxVersion string   `json:",omitempty"` // such as "1.3"
	CipherSuites, Curves   []string `json:",omitempty"`
}

// ForwardCertificate configures how validated client certificates are forwarded to backends.
type ForwardCertificate struct {
	Details []string `json:",omitempty"` // Subject, URI, DNS, Cert, Chain
}

// ClientTimeouts holds the timeouts for HTTP clients. Nil means the default, and zero means no limit.
type ClientTimeouts struct {
	Idle, RequestHeaders, Request, StreamIdle, MaxConnectionAge *time.Duration `json:",omitempty"`
}

// ClientKeepalive configures TCP keepalive for client connections. Zero means the default.
type ClientKeepalive struct {
	IdleSeconds, IntervalSeconds, Probes uint32 `json:",omitempty"`
}

package record

import "time"

// ConditionHTTP3 says of an HTTPS listener whether it is served over HTTP/3, if its fleet asks for that.
const ConditionHTTP3 = "fleetgate.io/HTTP3"

// HTTP3 asks for a QUIC listener beside each HTTPS port.
type HTTP3 struct {
	Advertised map[int32]int32 `json:",omitempty"` // the ports that clients see, where they differ from the listeners'
	// BypassProxies serves it despite Edge.TrustedHops, which then applies only to TCP.
	BypassProxies bool `json:",omitempty" level:"8"`
}

// TLS restricts the handshakes of clients. Empty fields have their defaults.
type TLS struct {
	MinVersion, MaxVersion string   `json:",omitempty"` // such as "1.3"
	CipherSuites, Curves   []string `json:",omitempty"`
}

// ForwardCertificate passes the validated certificates of clients on to backends.
type ForwardCertificate struct {
	Details []string `json:",omitempty"` // Subject, URI, DNS, Cert, Chain
}

// ClientTimeouts limit how long HTTP clients may take. nil = the default, 0 = no limit.
type ClientTimeouts struct {
	Idle, RequestHeaders, Request, StreamIdle, MaxConnectionAge *time.Duration `json:",omitempty"`
}

// ClientKeepalive is the TCP keepalive of clients' connections. 0 = the default.
type ClientKeepalive struct {
	IdleSeconds, IntervalSeconds, Probes uint32 `json:",omitempty"`
}

package record

// RateLimitService is where proxies reach the service that counts requests for global rate limits.
type RateLimitService struct {
	Host  string // a name or an IP address; with TLS, a name
	Port  uint16
	TLS   bool   `json:",omitempty"`
	Trust []byte `json:",omitempty"` // PEM, nil = the authorities of the proxy's system
}

package record

// RateLimitService is the address of the service that counts requests for global rate limits.
type RateLimitService struct {
	Host  string // a hostname or an IP address; if TLS is set, it must be a hostname
	Port  uint16
	TLS   bool   `json:",omitempty"`
	Trust []byte `json:",omitempty"` // CA certificates in PEM; nil means the proxy's system CAs
}

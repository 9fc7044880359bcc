package peer

import (
	"context"
	"net"
)

// Network is how replicas find and reach each other. A simulation implements it in memory.
type Network interface {
	// Listen listens on host:port. If the address is in use, it returns syscall.EADDRINUSE.
	Listen(address string) (net.Listener, error)
	// Dial connects to host:port.
	Dial(ctx context.Context, address string) (net.Conn, error)
	// LookupHost resolves a host name to its addresses.
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// TCP implements Network with the operating system's TCP stack and resolver.
type TCP struct{}

// Listen implements Network.
func (TCP) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

// Dial implements Network.
func (TCP) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// LookupHost implements Network.
func (TCP) LookupHost(ctx context.Context, host string) ([]string, error) {
	return net.DefaultResolver.LookupHost(ctx, host)
}

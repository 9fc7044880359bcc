// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

// balancer forwards TCP connections to its servers in turn, as a Service does. It knows nothing of their health.
type balancer struct {
	host     *machine.Host
	port     uint16
	listener net.Listener
	servers  []string

	mu     sync.Mutex
	turn   int
	pinned map[netip.Addr]string // the server for a client; "" = any
	open   map[net.Conn]string   // the server of each client's connection
}

func newBalancer(host *machine.Host, servers ...string) (b *balancer, err error) {
	b = &balancer{host: host, servers: servers, pinned: map[netip.Addr]string{}, open: map[net.Conn]string{}}
	if b.listener, b.port, err = host.Listen(); err != nil {
		return nil, err
	}
	go func() {
		for {
			c, err := b.listener.Accept()
			if err != nil {
				return
			}
			go b.forward(c)
		}
	}()
	return b, nil
}

func (b *balancer) address() string { return b.host.At(b.port) }

func clientOf(c net.Conn) netip.Addr { return c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap() }

func (b *balancer) forward(client net.Conn) {
	defer b.forget(client)
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	server, err := b.host.Dial(ctx, "tcp", b.choose(client))
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}

func (b *balancer) choose(client net.Conn) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.turn++
	if b.open[client] = b.pinned[clientOf(client)]; b.open[client] == "" {
		b.open[client] = b.servers[b.turn%len(b.servers)]
	}
	return b.open[client]
}

func (b *balancer) forget(client net.Conn) {
	_ = client.Close()
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.open, client)
}

// pin closes the connections of a client, and sends its next ones to a server; "" = any.
func (b *balancer) pin(client netip.Addr, server string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pinned[client] = server
	for c := range b.open {
		if clientOf(c) == client {
			_ = c.Close()
		}
	}
}

// connected reports whether a client has a connection to a server.
func (b *balancer) connected(client netip.Addr, server string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for c, to := range b.open {
		if clientOf(c) == client && to == server {
			return true
		}
	}
	return false
}

func (b *balancer) close() {
	_ = b.listener.Close()
	b.mu.Lock()
	defer b.mu.Unlock()
	for c := range b.open {
		_ = c.Close()
	}
}

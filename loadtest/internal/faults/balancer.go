// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"context"
	"io"
	"net"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

// balancer forwards TCP connections to its servers in round-robin order, like a Service. It does no health checks.
type balancer struct {
	host     *machine.Host
	port     uint16
	listener net.Listener
	servers  []string

	mu      sync.Mutex
	counter int
	clients map[net.Conn]bool // the open client connections
}

func newBalancer(host *machine.Host, servers ...string) (b *balancer, err error) {
	b = &balancer{host: host, servers: servers, clients: map[net.Conn]bool{}}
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

func (b *balancer) address() string { return b.host.Addr(b.port) }

func (b *balancer) forward(client net.Conn) {
	defer b.closeClient(client)
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	server, err := b.host.Dial(ctx, "tcp", b.pickServer(client))
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}

func (b *balancer) pickServer(client net.Conn) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.counter++
	b.clients[client] = true
	return b.servers[b.counter%len(b.servers)]
}

func (b *balancer) closeClient(client net.Conn) {
	_ = client.Close()
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.clients, client)
}

func (b *balancer) close() {
	_ = b.listener.Close()
	b.mu.Lock()
	defer b.mu.Unlock()
	for c := range b.clients {
		_ = c.Close()
	}
}

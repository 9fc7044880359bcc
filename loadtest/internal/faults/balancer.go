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

// balancer forwards TCP connections to its servers in turn, as a Service does. It knows nothing of their health.
type balancer struct {
	host     *machine.Host
	port     uint16
	listener net.Listener
	servers  []string

	mu   sync.Mutex
	turn int
	open map[net.Conn]bool // the connections of clients
}

func newBalancer(host *machine.Host, servers ...string) (b *balancer, err error) {
	b = &balancer{host: host, servers: servers, open: map[net.Conn]bool{}}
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
	b.open[client] = true
	return b.servers[b.turn%len(b.servers)]
}

func (b *balancer) forget(client net.Conn) {
	_ = client.Close()
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.open, client)
}

func (b *balancer) close() {
	_ = b.listener.Close()
	b.mu.Lock()
	defer b.mu.Unlock()
	for c := range b.open {
		_ = c.Close()
	}
}

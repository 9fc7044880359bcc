// SPDX-License-Identifier: Apache-2.0

// Package probe finds out whether published addresses and their applications answer. The leader asks all voters to
// try, and believes only a majority of them.
package probe

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/translate/address"
)

const (
	connectTimeout = 2 * time.Second
	// closeTimeout is how long a connection must stay open. A load balancer without backends may accept a connection
	// and close it at once, whereas Envoy waits for the client.
	closeTimeout = 300 * time.Millisecond
	callTimeout  = connectTimeout + closeTimeout + time.Second
)

// Call asks a replica to connect to targets of the form HOST:PORT. The response says which of them have answered.
const Call call.Call[[]string, []bool] = "probe-addresses"

// Prober connects to addresses when the leader asks for it.
type Prober struct {
	Log     *slog.Logger
	Cluster string // the member cluster in which this replica runs, or "" for the home cluster

	// Tests set these fields, because they have only loopback addresses, and may be slow to close a connection.
	allowReserved bool
	closeTimeout  time.Duration
}

// Handle registers the handlers.
func (p Prober) Handle(m call.Mux) {
	Call.Handle(m, p.probeAll)
	requestsCall.Handle(m, p.requestAll)
	clusterCall.Handle(m, func(context.Context, call.Empty) (string, error) { return p.Cluster, nil })
}

func (p Prober) probeAll(ctx context.Context, targets []string) ([]bool, error) {
	if len(targets) > TargetsPerRound {
		return nil, errors.New("too many addresses to probe")
	}
	return atOnce(p.Log, targets, func(target string) bool { return p.answers(ctx, target) }), ctx.Err()
}

// atOnce calls f for all items concurrently, and returns the results in the order of the items.
func atOnce[T, R any](log *slog.Logger, items []T, f func(T) R) []R {
	out := make([]R, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { contain.Do(log, "probing an address", func() { out[i] = f(item) }) })
	}
	wg.Wait()
	return out
}

func (p Prober) dial(ctx context.Context, target string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: connectTimeout, Control: func(_, resolved string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(resolved)
		if err == nil && !p.allowReserved && address.Reserved(to.Addr()) != "" {
			return errors.New("a name resolves to a reserved address")
		}
		return err
	}}
	return dialer.DialContext(ctx, "tcp", target)
}

// answers reports whether a target accepts a connection and keeps it open. It sends nothing, so a probe reaches no
// route, and works with TLS and the PROXY protocol alike.
func (p Prober) answers(ctx context.Context, target string) bool {
	conn, err := p.dial(ctx, target)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }() // Nothing was written.
	if conn.SetReadDeadline(time.Now().Add(cmp.Or(p.closeTimeout, closeTimeout))) != nil {
		return false
	}
	_, err = conn.Read(make([]byte, 1))
	return err == nil || errors.Is(err, os.ErrDeadlineExceeded)
}

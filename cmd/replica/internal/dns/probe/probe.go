// SPDX-License-Identifier: Apache-2.0

// Package probe finds out whether published addresses answer. The leader asks all voters to connect to each address,
// and believes only a majority of them.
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
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/translate/address"
)

const (
	connectTimeout = 2 * time.Second
	// closeTimeout is how long a connection must stay open. A load balancer without backends may accept a connection
	// and close it at once, whereas Envoy waits for the client.
	closeTimeout = 300 * time.Millisecond
	callTimeout  = connectTimeout + closeTimeout + 500*time.Millisecond
)

// Call asks a replica to connect to targets of the form HOST:PORT. The response says which of them have answered.
const Call call.Call[[]string, []bool] = "probe-addresses"

// Prober connects to addresses when the leader asks for it.
type Prober struct {
	Log *slog.Logger

	// Tests set these fields, because they have only loopback addresses, and may be slow to close a connection.
	allowReserved bool
	closeTimeout  time.Duration
}

// Handle registers the handler.
func (p Prober) Handle(m call.Mux) { Call.Handle(m, p.probeAll) }

func (p Prober) probeAll(ctx context.Context, targets []string) ([]bool, error) {
	if len(targets) > TargetsPerRound {
		return nil, errors.New("too many addresses to probe")
	}
	answers := make([]bool, len(targets))
	var wg sync.WaitGroup
	for i, target := range targets {
		wg.Go(func() { contain.Do(p.Log, "probing an address", func() { answers[i] = p.answers(ctx, target) }) })
	}
	wg.Wait()
	return answers, ctx.Err()
}

// answers reports whether a target accepts a connection and keeps it open. It sends nothing, so a probe reaches no
// route, and works with TLS and the PROXY protocol alike.
func (p Prober) answers(ctx context.Context, target string) bool {
	dialer := net.Dialer{Timeout: connectTimeout, Control: func(_, resolved string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(resolved)
		if err == nil && !p.allowReserved && address.Reserved(to.Addr()) != "" {
			return errors.New("a name resolves to a reserved address")
		}
		return err
	}}
	conn, err := dialer.DialContext(ctx, "tcp", target)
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

// Group is the part of a *group.Group that AskVoters uses.
type Group interface {
	call.Caller
	Members() []group.Member
}

// AskVoters returns a Poll that asks the voters of a group.
func AskVoters(g Group, log *slog.Logger) Poll {
	return func(ctx context.Context, targets []string) (votes [][]bool) {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		var voters []string
		for _, m := range g.Members() {
			if m.Voter {
				voters = append(voters, m.ID)
			}
		}
		votes = make([][]bool, len(voters))
		var wg sync.WaitGroup
		for i, id := range voters {
			wg.Go(func() {
				contain.Do(log, "asking for probes", func() {
					if answers, err := Call.Ask(ctx, g, id, targets); err == nil && len(answers) == len(targets) {
						votes[i] = answers
					}
				})
			})
		}
		wg.Wait()
		return votes
	}
}

// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// gateAddress is where replicas listen for external-dns.
const gateAddress = ":18002"

// copyWait is how long a pass of external-dns waits until other clusters have the latest change. It then goes on, because
// a failover matters more than the chance that the leader's cluster is lost too.
const copyWait = 3 * time.Second

const mayPublishCall call.Call[string, call.Empty] = "external-dns-may-publish"

// Handle registers the leader's answer to a Gate.
func (k *Keeper) Handle(m call.Mux) {
	mayPublishCall.Handle(m, func(ctx context.Context, cluster string) (call.Empty, error) {
		return call.Empty{}, k.mayPublish(ctx, cluster)
	})
}

func (k *Keeper) mayPublish(ctx context.Context, cluster string) error {
	for began := time.Now(); ; {
		k.mu.Lock()
		t := k.term
		may := t != nil && t.isPublishing(cluster)
		isCopied := may && t.isCopied()
		k.mu.Unlock()
		if !may {
			return fmt.Errorf("the leader does not publish the DNSEndpoints of cluster %s", cluster)
		}
		if isCopied || time.Since(began) >= copyWait || !loop.Pause(ctx, endpoint.RoundInterval/4) {
			return t.Confirm(ctx)
		}
	}
}

// isCopied reports whether a majority of the copies has the latest version, so that the next leader would inherit it.
func (t *term) isCopied() bool {
	current := 0
	for _, c := range t.copies {
		if c.version() == t.version {
			current++
		}
	}
	return !t.outdated && 2*current > len(t.copies)
}

// A Gate is the first source of an external-dns (--source=connector), which connects to it before each pass. The Gate
// has no records. It answers only if the leader publishes from this cluster. Without an answer, external-dns exits
// before it reads the DNSEndpoints.
type Gate struct {
	Cluster func() string // Cluster returns the cluster in which this replica runs.
	Group   call.Caller
	Log     *slog.Logger
}

// Serve answers one connection at a time, until ctx is done.
func (g Gate) Serve(ctx context.Context) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", gateAddress)
	if err != nil {
		return fmt.Errorf("--dns-follow-leader: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := g.answer(ctx, conn); err != nil {
			g.Log.Info("external-dns may not change records", "reason", err)
		}
	}
}

func (g Gate) answer(ctx context.Context, conn net.Conn) error {
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, endpoint.RetryInterval)
	defer cancel()
	if _, err := mayPublishCall.AskLeader(ctx, g.Group, g.Cluster()); err != nil {
		return err
	}
	return errors.Join(conn.SetDeadline(time.Now().Add(endpoint.RetryInterval)),
		gob.NewEncoder(conn).Encode([]struct{ DNSName string }{}))
}

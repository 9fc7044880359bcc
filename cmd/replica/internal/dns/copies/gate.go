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
)

// GateAddress is where replicas listen for external-dns.
const GateAddress = ":18002"

const mayPublishCall call.Call[string, call.Empty] = "external-dns-may-publish"

// Handle registers the leader's answer to a Gate.
func (k *Keeper) Handle(m call.Mux) {
	mayPublishCall.Handle(m, func(ctx context.Context, cluster string) (call.Empty, error) {
		return call.Empty{}, k.mayPublish(ctx, cluster)
	})
}

func (k *Keeper) mayPublish(ctx context.Context, cluster string) error {
	k.mu.Lock()
	t := k.term
	may := t != nil && t.isPublishing(cluster)
	k.mu.Unlock()
	if !may {
		return fmt.Errorf("the leader does not publish the DNSEndpoints of cluster %s", cluster)
	}
	return t.Confirm(ctx)
}

// A Gate is the first source of an external-dns (--source=connector), which connects to it before each pass. The Gate
// has no records. It answers only if the leader publishes from this cluster. Without an answer, external-dns exits
// before it reads the DNSEndpoints.
type Gate struct {
	Cluster func() string // Cluster returns the one in which this replica runs.
	Group   call.Caller
	Log     *slog.Logger
}

// Serve answers one connection at a time, until ctx is done.
func (g Gate) Serve(ctx context.Context, l net.Listener) error {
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
	ctx, cancel := context.WithTimeout(ctx, retryInterval)
	defer cancel()
	if _, err := mayPublishCall.AskLeader(ctx, g.Group, g.Cluster()); err != nil {
		return err
	}
	return errors.Join(conn.SetDeadline(time.Now().Add(retryInterval)),
		gob.NewEncoder(conn).Encode([]struct{ DNSName string }{}))
}

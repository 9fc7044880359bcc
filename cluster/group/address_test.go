package group

import (
	"context"
	"log/slog"
	"net"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// nameless is a network on which no name resolves.
type nameless struct{ peer.TCP }

func (nameless) LookupHost(_ context.Context, host string) ([]string, error) {
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

// awaited is a log handler that reports one message.
type awaited struct {
	slog.Handler
	message string
	seen    func()
}

func (a awaited) Enabled(context.Context, slog.Level) bool { return true }

func (a awaited) Handle(_ context.Context, r slog.Record) error {
	if r.Message == a.message {
		a.seen()
	}
	return nil
}

func TestAddressOfAnotherReplicaIsLogged(t *testing.T) {
	t.Parallel()
	ns := nodes(t, 2)
	owner, misplaced := ns[0], ns[1]
	owner.cfg.Peers = nil
	owner.start()
	leader(t, owner)
	logged, seen := context.WithCancel(t.Context())
	defer seen()
	misplaced.cfg.Advertise, misplaced.cfg.Listen = owner.cfg.Advertise, freeport.Address(t)
	misplaced.cfg.Logger = slog.New(awaited{slog.DiscardHandler,
		"the advertised address of this replica leads to another one: give each replica its own", seen})
	misplaced.start()
	eventually(t, "a message about the address", func() bool { return logged.Err() != nil })
	if misplaced.Ready() == nil {
		t.Error("it is ready, although no peer can reach it")
	}
}

package replica

import (
	"context"
	"net/http"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/backup"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
)

// A role holds everything that differs between a member of the group and an edge replica. The replica calls the
// functions in the order in which they are grouped below.
type role struct {
	membership *session.Membership

	// These functions open the replica's keys and store.
	openKeys func(*keys.Config) (*keys.Keyring, error)
	// openStore sets replica.db, and returns records that include at least all secrets.
	openStore func(context.Context) ([]*store.Record, error)

	// These functions are needed to serve proxies. watch starts the monitor of the replica's health.
	newIssuer func(*seal.Key) (*serving.Issuer, error)
	watch     func() (m *standing.Monitor, stop func(), err error)
	// askOwner sends a request to the replica that owns a shard. It is nil on an edge replica, which has no peers to
	// ask.
	askOwner func(ctx context.Context, replica string, body []byte) ([]byte, error)
	// commitIndex returns a store index that includes everything that the group has committed so far.
	commitIndex func(context.Context) (uint64, error)

	// attach passes the final store and pipeline to the role's components.
	attach func()
	// route registers the role's HTTP handlers on the certificate port.
	route func(*http.ServeMux, *enroll.Server)

	// These fields serve the admin port. measure adds the role's metrics, and describe adds its details to a view.
	actions  string // the file of operators' actions that are not in the history yet, or ""
	readyz   http.HandlerFunc
	measure  func(*metrics.Replica)
	backup   func(context.Context, api.BackupRequest) (*backup.Backup, error)
	describe func(*api.View)

	// start starts the tasks of the role, and returns once the replica is up.
	start func(context.Context, loop.Starter) error
}

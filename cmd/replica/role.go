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

// A role holds everything that differs between a member of the Raft group and an edge replica. Its fields are listed in
// the order in which a starting replica uses them.
type role struct {
	membership *session.Membership

	// These functions open the replica's keys and store.
	openKeys func(*keys.Config) (*keys.Keyring, error)
	// openStore sets replica.db, and returns the stored records of all secrets. It may return other records too.
	openStore func(context.Context) ([]*store.Record, error)

	// newIssuer creates the issuer of certificates for traffic between member clusters.
	newIssuer func(*seal.Key) (*serving.Issuer, error)
	watch     func() (m *standing.Monitor, stop func(), err error)
	// askOwner sends a request to the replica that owns a shard. It is nil on an edge replica, which has no peers to
	// ask.
	askOwner func(ctx context.Context, replica string, body []byte) ([]byte, error)

	// attach passes the store and the pipeline to the role's components. It is called when startup has reached the
	// point after which neither the store nor the pipeline is replaced.
	attach func()
	// route registers the role's HTTP handlers on the certificate port.
	route func(*http.ServeMux, *enroll.Server)

	// The following fields supply the role's part of the admin API.
	actions  string // the file of operators' actions that are not in the history yet, or ""
	readyz   http.HandlerFunc
	measure  func(*metrics.Replica)
	backup   func(context.Context, api.BackupRequest) (*backup.Backup, error)
	describe func(*api.View)

	// start starts the tasks of the role, and returns once the replica is up.
	start func(context.Context, loop.Starter) error
}

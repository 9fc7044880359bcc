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

// A role lists all that differs between a member of the group and an edge replica. The functions are called in the
// order of their groups below.
type role struct {
	membership *session.Membership

	// These open the state.
	openKeys func(*keys.Config) (*keys.Keyring, error)
	// openStore sets replica.db, and returns at least the records of secrets.
	openStore func(context.Context) ([]*store.Record, error)

	// These serve proxies.
	newIssuer func(*seal.Key) (*serving.Issuer, error)
	watch     func() (m *standing.Monitor, stop func(), err error)
	// askOwner is nil if there is nobody to ask.
	askOwner func(ctx context.Context, replica string, body []byte) ([]byte, error)
	// commitIndex returns an index at which the store has all that the group has committed by now.
	commitIndex func(context.Context) (uint64, error)

	// attach gives the parts of the role the final store and pipeline.
	attach func()
	// route adds the routes of the role to the certificate port.
	route func(*http.ServeMux, *enroll.Server)

	// These answer on the admin port.
	actions  string // actions is the file of operators' actions that wait for the history, or "" if there is none.
	readyz   http.HandlerFunc
	measure  func(*metrics.Replica)
	backup   func(context.Context, api.BackupRequest) (*backup.Backup, error)
	describe func(*api.View)

	// start starts the tasks of the role, and returns once the replica is up.
	start func(context.Context, loop.Starter) error
}

// Package serving turns the committed records of a store into xDS resources, and serves them to proxies. It needs no
// leader, no quorum and no Kubernetes API, so a replica serves from its own disk before it has reached any other
// replica.
//
// # Design rules
//
// Not loaded is not absent. A replica joins the group before it has assembled its clusters. Code that needs a cluster
// requests it, or waits for it (load.go, cluster/store/part.go).
//
// A proxy never goes back in time. A proxy that reconnects keeps its configuration until the replica has caught up with
// the leader. If it has endpoints that the replica does not know, they are replaced only once the shard's owner
// confirms the replica's endpoints. That needs no quorum if the replica has the owner's entries. The owner first checks
// that it still receives its cluster's changes. If the owner does not answer for 30 s, or the replica cannot even call
// the leader, the log decides. Without a leader, only the endpoints that owners send ahead of the log decide. A new
// proxy gets everything that is committed, but may lack endpoints that a cut-off owner sent ahead of the log
// (xds/hold.go, confirm.go).
//
// Log entries that are waiting are assembled together, up to 2,048 changes, and reach a fleet as one update (steps.go,
// align.go).
package serving

import (
	"context"
	"log/slog"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// Config is the configuration of a Pipeline.
type Config struct {
	Store    *store.Store
	XDS      xds.Config // New sets Trial, Complete, Loaded, Confirm, Refer and KeepScopes
	Assembly assemble.Config
	Logger   *slog.Logger
	// Open decrypts a sealed secret.
	Open func(sealed, additional []byte) ([]byte, error)
	// AskOwner sends OwnerCall to a replica of the group, which may be this replica. It is nil if this replica is not
	// in a group.
	AskOwner func(ctx context.Context, replica string, body []byte) ([]byte, error)
	// Heard returns the last time at which a member cluster's changes are known to have reached this replica. It first
	// probes the cluster, and waits for the result until ctx ends. Nil means that changes always arrive.
	Heard func(ctx context.Context, cluster string) time.Time

	// The remaining fields may be nil. Touch, Selects and Changed are called while the pipeline holds its lock, so they
	// must not call the pipeline.
	Standing *standing.Monitor // Run starts it, and XDS.WaitCaughtUp defaults to it; nil = no proxy is redirected
	Issuer   *Issuer
	Check    func(*store.Record) error // returns an error if this replica must not start with a record
	Touch    func(keys []record.Key)   // called with the records whose objects may need a new status
	Selects  func(keys []record.Key)   // called with the records of XBackends whose selected pods may have changed
	Changed  func(assemble.Delta)      // called with the effects of each step
	// Stepped is called at the end of each step. It receives the step's events, its start time, and the index that each
	// changed fleet must ACK.
	Stepped func(events []store.Event, began time.Time, fleets map[string]uint64)
}

// New returns a Pipeline that serves proxies from the records on disk. Nothing may be applied to the store while New
// runs. New fails unless all the given records pass Config.Check.
func New(c Config, records []*store.Record) (*Pipeline, error) {
	p := &Pipeline{db: c.Store, decrypt: c.Open, issuer: c.Issuer, checkRecord: c.Check, markStatusStale: c.Touch,
		markXBackendsStale: c.Selects, onDelta: c.Changed, onStep: c.Stepped, log: c.Logger, assemblyConfig: c.Assembly,
		healthMonitor: c.Standing}
	c.XDS.Trial, c.XDS.Complete, c.XDS.Loaded = p.trialResource, p.fleetCompleted, p.loadQueue.prioritizeFleet
	c.XDS.KeepScopes, p.assemblyConfig.KeepsScopes = p.keepScopedRoutes, p.scopeUsers.has
	c.XDS.Level = c.Store.Level
	if c.Standing != nil {
		c.XDS.Refer, c.Standing.Served = p.referralFunc(c.Standing), p.indexForMonitor
		if c.XDS.WaitCaughtUp == nil {
			c.XDS.WaitCaughtUp, c.XDS.HoldRetry = p.catchUp, time.Second/2 // An attempt without a leader makes no call.
		}
	}
	if c.XDS.WaitCaughtUp != nil {
		c.XDS.WaitCaughtUp, c.XDS.Confirm = shareCatchUp(c.XDS.WaitCaughtUp), p.confirmFleet
		p.confirmState.callOwner, p.confirmState.waitCaughtUp = c.AskOwner, c.XDS.WaitCaughtUp
		p.confirmState.lastContact = c.Heard
	}
	if c.Standing != nil {
		if e, ok := c.Standing.Source.(standing.Edge); ok { // Endpoints in the copy still need the group's confirmation.
			c.XDS.WaitCaughtUp = p.orNewestCopy(e, c.XDS.WaitCaughtUp)
		}
	}
	p.server = xds.New(c.XDS)
	return p, p.initialize(records)
}

// Server returns the xDS server to which the pipeline passes its resources.
func (p *Pipeline) Server() *xds.Server { return p.server }

// Package serving turns the committed records of a store into xDS resources, and serves them to proxies. It needs no
// leader, no quorum and no Kubernetes API, so a replica serves from its own disk before it has reached any other.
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
	XDS      xds.Config // without Trial, Complete, Confirm, Refer and KeepScopes
	Assembly assemble.Config
	Logger   *slog.Logger
	// Open decrypts a sealed secret.
	Open func(sealed, additional []byte) ([]byte, error)
	// AskOwner sends OwnerCall to a replica of the group, which may be this one; nil = this replica is in no group.
	AskOwner func(ctx context.Context, replica string, body []byte) ([]byte, error)
	// Heard returns the last time at which the changes of a member cluster are known to have reached this replica. It
	// tries to make sure of that anew until ctx ends. nil = they always do.
	Heard func(ctx context.Context, cluster string) time.Time

	// The rest may be nil. Touch, Selects and Changed are called during a step, so they must not call the pipeline.
	Standing *standing.Monitor // Run runs it; without it, no proxy is sent to another replica
	Issuer   *Issuer
	Check    func(*store.Record) error // returns an error if this replica must not start with a record
	Touch    func(keys []record.Key)   // called with the records whose objects may need a new status
	Selects  func(keys []record.Key)   // called with the records of XBackends whose selected pods may have changed
	Changed  func(assemble.Delta)      // called with the effects of each step
	// Stepped is called at the end of a step too, with its events, the time at which it began, and the index that each
	// fleet which it changed has to ACK.
	Stepped func(events []store.Event, began time.Time, fleets map[string]uint64)
}

// New prepares to serve proxies from the records on disk. Nothing may be applied to the store meanwhile. records are
// those that must pass Config.Check first.
func New(c Config, records []*store.Record) (*Pipeline, error) {
	p := &Pipeline{db: c.Store, open: c.Open, issuer: c.Issuer, check: c.Check, touch: c.Touch, selects: c.Selects,
		changed: c.Changed, stepped: c.Stepped, log: c.Logger, config: c.Assembly, standing: c.Standing}
	c.XDS.Trial, c.XDS.Complete, c.XDS.Loaded = p.trial, p.completeFleet, p.loading.wantFleet
	c.XDS.KeepScopes, p.config.KeepsScopes = p.keepScopes, p.scopes.has
	if c.XDS.WaitCaughtUp != nil {
		c.XDS.WaitCaughtUp, c.XDS.Confirm = inRounds(c.XDS.WaitCaughtUp), p.confirm
		p.confirming.call, p.confirming.caughtUp, p.confirming.heard = c.AskOwner, c.XDS.WaitCaughtUp, c.Heard
	}
	if c.Standing != nil {
		c.XDS.Refer = p.referWith(c.Standing)
		c.Standing.Served = p.servedForAge
	}
	p.server = xds.New(c.XDS)
	return p, p.prepare(records)
}

// Server returns the xDS server to which the pipeline passes its resources.
func (p *Pipeline) Server() *xds.Server { return p.server }

package replica

import (
	"context"
	"log/slog"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// OwnerCall is the name of the call between replicas that Serving.AnswerAsOwner answers.
const OwnerCall = serving.OwnerCall

// Serving is the part of a replica that serves proxies from its store. It needs no leader, no quorum and no Kubernetes
// API. Package cluster/sim runs it without the rest of a replica.
type Serving struct {
	pipeline
	Server *xds.Server
}

// pipeline lists the methods of serving.Pipeline that other programs may use. They are described there.
type pipeline interface {
	Load()
	Run(ctx context.Context) error
	Await(ctx context.Context, index uint64) error
	AnswerAsOwner(shards []store.Shard, index uint64) ([]byte, error)
	TakeUncommitted(all []shard.EndpointUpdate)
	SentAhead(of store.Shard) []shard.EndpointUpdate

	Class(k record.Key) (assemble.ClassStatus, bool)
	Export(k record.Key) (assemble.ExportStatus, bool)
	Gateway(k record.Key) (assemble.GatewayStatus, bool)
	Infrastructure(k record.Key) (assemble.Infrastructure, bool)
	ListenerSet(k record.Key) (assemble.ListenerSetStatus, bool)
	Policy(k record.Key) (assemble.PolicyStatus, bool)
	Route(k record.Key) (assemble.RouteStatus, bool)
	Selection(k record.Key) (*assemble.Selection, bool)
}

// ServingConfig is the configuration of a Serving.
type ServingConfig struct {
	Store    *store.Store
	XDS      xds.Config // without Trial, Complete and Confirm
	Assembly assemble.Config
	Logger   *slog.Logger
	// Open decrypts a sealed secret.
	Open func(sealed, additional []byte) ([]byte, error)
	// AskOwner sends OwnerCall to a replica of the group, which may be this one; nil = this replica is in no group.
	AskOwner func(ctx context.Context, replica string) ([]byte, error)
	// Lookout lets this replica send proxies to others that are more current; nil = it keeps all. Group must then return
	// this replica's membership, or nil until that is open. With a Lookout, XDS.WaitCaughtUp may be nil.
	Lookout *group.Lookout
	Group   func() *group.Group
}

// NewServing prepares to serve proxies from the records on disk, before this replica is in contact with the others.
// It reads them from the store, so records may be nil. Nothing may be applied to the store meanwhile. Run loads each
// member cluster when a proxy needs it, unless Load has loaded all before.
func NewServing(c ServingConfig, records []*store.Record) (*Serving, error) {
	config := serving.Config{Store: c.Store, XDS: c.XDS, Assembly: c.Assembly, Logger: c.Logger, Open: c.Open}
	if c.AskOwner != nil {
		config.AskOwner = func(ctx context.Context, replica string, _ []byte) ([]byte, error) {
			return c.AskOwner(ctx, replica)
		}
	}
	if c.Lookout != nil {
		config.Standing = &standing.Monitor{Log: c.Logger,
			Source: &standing.Member{Store: c.Store, Lookout: c.Lookout, Group: c.Group}}
	}
	p, err := serving.New(config, records)
	return &Serving{p, p.Server()}, err
}

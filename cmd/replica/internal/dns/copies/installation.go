// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"context"
	"log/slog"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/writers"
)

// Installation finds the DNSEndpoints in the clusters of a group.
type Installation struct {
	Registry  *registry.Registry
	Namespace string  // Namespace is the namespace in the home cluster.
	Keeper    *Keeper // Keeper is nil unless DNS follows the leader.
	Log       *slog.Logger
}

// Connect returns the client of the DNSEndpoints from which external-dns publishes.
func (in Installation) Connect(ctx context.Context) (*endpoint.Client, error) {
	if in.Keeper == nil {
		return in.clientOf(in.Registry.HomeCluster())
	}
	if err := in.Keeper.AwaitOwn(ctx); err != nil {
		return nil, err
	}
	return in.clientOf(in.Registry.OwnCluster())
}

func (in Installation) clientOf(cluster string) (*endpoint.Client, error) {
	to, err := in.Registry.ConnectionTo(cluster)
	if err != nil {
		return nil, err
	}
	if cluster == in.Registry.HomeCluster() {
		return endpoint.NewClient(to, in.Namespace)
	}
	return endpoint.NewClient(to, registration.Namespace)
}

// Term describes a term in which this replica leads.
func (in Installation) Term(g *group.Group, term uint64) Config {
	return Config{Own: in.Registry.OwnCluster(), Home: in.Registry.HomeCluster(), Log: in.Log,
		Clusters: in.Registry.ClustersOfVoters,
		Connect:  func(cluster string) (Client, error) { return in.clientOf(cluster) },
		Confirm:  func(ctx context.Context) error { return writers.ConfirmLeaderInTerm(ctx, g, term) }}
}

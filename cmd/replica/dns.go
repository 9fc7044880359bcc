// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/copies"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/writers"
	"github.com/fleetgate/fleetgate/shard"
)

func setDNSFollowLeader(c *Config, v []string) (err error) {
	if c.dnsFollowLeader, err = strconv.ParseBool(v[0]); err != nil {
		return fmt.Errorf("%q is not true or false", v[0])
	}
	return nil
}

func (c *Config) dnsFollowsLeader() bool { return c.dnsFollowLeader && c.dns.Enabled() }

// dnsClient returns the client of the DNSEndpoints from which external-dns publishes.
func (r *replica) dnsClient(ctx context.Context) (dns.Client, error) {
	if !r.cfg.dnsFollowsLeader() {
		return r.dnsClientOf(r.registry.HomeCluster())
	}
	if err := r.dnsCopies.AwaitOwn(ctx); err != nil {
		return nil, err
	}
	return r.dnsClientOf(r.registry.OwnCluster())
}

func (r *replica) dnsClientOf(cluster string) (*endpoint.Client, error) {
	to, err := r.registry.ConnectionTo(cluster)
	if err != nil {
		return nil, err
	}
	if cluster == r.registry.HomeCluster() {
		return endpoint.NewClient(to, r.cfg.installedIn())
	}
	return endpoint.NewClient(to, registration.Namespace)
}

func (r *replica) dnsCopiesConfig(g *group.Group, term uint64) copies.Config {
	return copies.Config{Own: r.registry.OwnCluster(), Home: r.registry.HomeCluster(), Log: r.log,
		Clusters: r.registry.ClustersOfVoters,
		Connect:  func(cluster string) (copies.Client, error) { return r.dnsClientOf(cluster) },
		Confirm:  func(ctx context.Context) error { return writers.ConfirmLeaderInTerm(ctx, g, term) }}
}

func (r *replica) answerExternalDNS(ctx context.Context, g *group.Group) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", copies.GateAddress)
	if err != nil {
		return fmt.Errorf("--dns-follow-leader: %w", err)
	}
	return copies.Gate{Cluster: r.registry.OwnCluster, Group: g, Log: r.log}.Serve(ctx, l)
}

func (r *replica) dnsProblems() []shard.Problem {
	return slices.Concat(r.dnsCopies.Problems(), r.dns.Problems())
}

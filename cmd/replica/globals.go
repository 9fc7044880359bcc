package replica

import (
	"context"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/globals"
	"github.com/fleetgate/fleetgate/translate/record"
)

// globalsOf returns a new controller for global policies. It reads fields of r.statuses, so r.statuses must be fully
// set up first.
func globalsOf(r *replica) *globals.Controller {
	home := func() globals.Home {
		if named, err := globals.ParseHome(r.cfg.GlobalPoliciesFrom); err == nil {
			return named
		}
		return globals.Home{Cluster: r.registry.HomeCluster(), Namespace: r.cfg.installedIn()}
	}
	touch := func(keys []record.Key) {
		r.statuses.Touch(keys)
		r.writers.Forward(keys, nil)
	}
	count := func(ctx context.Context, policy string, fleets []string) traffic.PolicyCounts {
		return meterOf(r).PolicyCounts(ctx, policy, fleets)
	}
	firewallHealth := func(ctx context.Context, policy string, fleets []string) traffic.PolicyCounts {
		return meterOf(r).FirewallHealth(ctx, policy, fleets)
	}
	runsFleets := func(cluster, namespace string) bool {
		c := r.registry.Get(cluster)
		return c != nil && c.RunsFleets(namespace)
	}
	return &globals.Controller{Store: r.db, Pipeline: r.pipe, Home: home, RolloutOrder: r.cfg.RolloutOrder,
		Converged: r.statuses.State.Progress.ConvergedAmong, Count: count, ProxyReports: r.statuses.Acks.All,
		RunsFleets: runsFleets, Touch: touch, FirewallHealth: firewallHealth, FindingsChanged: r.statuses.News.Fire,
		Log: r.log}
}

func setGlobalPoliciesFrom(c *Config, v []string) error {
	c.GlobalPoliciesFrom = v[0]
	_, err := globals.ParseHome(v[0])
	return err
}

package replica

import (
	"context"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/fleets"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
)

// lead runs the leader's tasks until ctx is done, which is when this replica loses leadership.
func (r *replica) lead(ctx context.Context, s *session.Session, rotator *keys.Rotator) {
	r.log.Info("leading the group")
	s.BeginTerm() // The status writer asks which sessions are live, so this comes first.
	r.statuses.BeginTerm(s.Group.Term())
	ctx = s.Fence(ctx)
	progress, envoys := r.statuses.State.Progress, r.fleetManager(s)
	policies := r.statuses.State.Globals.NewTerm(s.Group.Propose, envoys.HasReports)
	var wg sync.WaitGroup
	run := func(what string, task func(context.Context)) { wg.Go(func() { contain.Keep(ctx, r.log, what, task) }) }
	run("assigning shards", s.Leader.Run)
	run("watching the progress of replicas", func(ctx context.Context) { progress.Watch(ctx, s.Leader) })
	run("rolling global policies out", policies.Run)
	run("maintaining pins and rollbacks", r.onceAssembled(s.Versions.Maintain))
	run("writing statuses", r.onceAssembled(func(ctx context.Context) { r.statuses.Write(ctx, s.Leader) }))
	run("provisioning fleets", r.onceAssembled(func(ctx context.Context) {
		r.keys.WithFleetBundle(ctx, envoys.Provision)
	}))
	run("publishing hostnames", r.onceAssembled(func(ctx context.Context) {
		if progress.AwaitReports(ctx, s.Leader) {
			r.dns.Lead(ctx, r.dnsClient)
		}
	}))
	run("recording crashes of Envoy", r.onceAssembled(func(ctx context.Context) {
		r.statuses.RecordCrashes(ctx, s.Group)
	}))
	run("rotating keys", r.onceAssembled(rotator.Lead))
	run("following certificates", r.followCertificates)
	run("selecting the pods of XBackends", r.onceAssembled(envoys.SelectPods))
	run("holding the installation", r.onceAssembled(r.uninstall.Lead))
	run("leading member clusters", r.onceAssembled(r.registry.Lead))
	run("removing former members", s.RemoveNonMembers)
	wg.Wait()
	r.statuses.EndTerm()
	r.log.Info("no longer leading")
}

func (r *replica) fleetManager(s *session.Session) *fleets.Manager {
	return &fleets.Manager{Image: r.cfg.FleetImage, PullSecrets: r.cfg.ProxyPullSecrets,
		RolloutOrder: r.cfg.RolloutOrder, ControllerNames: r.cfg.ControllerNames, Store: r.db, Pipeline: r.pipe,
		Registry: r.registry, Objects: s.Manager, Statuses: r.statuses, Propose: s.Group.Propose, Log: r.log,
		Reports:    r.membership.Reports,
		HasReports: func() bool { return r.statuses.State.Progress.HasReports(s.Leader) }}
}

func (r *replica) dnsClient() (dns.Client, error) {
	home, err := r.registry.HomeConnection()
	if err != nil {
		return nil, err
	}
	return endpoint.NewClient(home, r.cfg.installedIn())
}

// onceAssembled returns a task that begins when all that is in the store has been assembled. Until then, a new leader
// would write older statuses and fleets than its predecessor.
func (r *replica) onceAssembled(task func(context.Context)) func(context.Context) {
	return func(ctx context.Context) {
		if r.pipe.Await(ctx, r.db.Applied()) == nil {
			task(ctx)
		}
	}
}

package replica

import (
	"context"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/fleets"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/writers"
	"github.com/fleetgate/fleetgate/translate/format"
)

// lead runs the leader's tasks until ctx is done, which is when this replica loses leadership.
func (r *replica) lead(ctx context.Context, s *session.Session, rotator *keys.Rotator, envoys *fleets.Manager) {
	r.log.Info("leading the group")
	s.BeginTerm() // Call this first, because the status writer needs to know which replica sessions are live.
	term, progress := s.Group.Term(), r.statuses.State.Progress
	r.statuses.BeginTerm(term)
	ctx = writers.FenceLeader(ctx, s.Group, term)
	policies := r.statuses.State.Globals.NewTerm(s.Group.Propose, envoys.HasReports)
	onceAssembled := afterAssembly(r.pipe, r.db)
	var wg sync.WaitGroup
	run := func(what string, task func(context.Context)) { wg.Go(func() { contain.Keep(ctx, r.log, what, task) }) }
	run("assigning shards", s.Leader.Run)
	run("watching the progress of replicas", func(ctx context.Context) { progress.Watch(ctx, s.Leader) })
	run("rolling global policies out", policies.Run)
	run("maintaining pins and rollbacks", onceAssembled(s.Versions.Maintain))
	run("holding failing edits", onceAssembled(s.Versions.HoldFailingEdits))
	run("collecting the reports of replicas", func(ctx context.Context) { r.statuses.CollectReports(ctx, s.Leader) })
	run("directing the writers", func(ctx context.Context) { r.writers.Lead(ctx, term, writersLeaderConfig(r, s)) })
	run("timing changes", onceAssembled(func(ctx context.Context) {
		if r.statuses.AwaitReports(ctx) {
			r.statuses.Tracker.Run(ctx)
		}
	}))
	run("rolling Envoys out", envoys.LeadRollout)
	run("publishing hostnames", onceAssembled(func(ctx context.Context) {
		if r.statuses.AwaitReports(ctx) {
			connect := func() (endpoint.Store, error) { return dnsInstallation(r).Connect(ctx) }
			r.dns.Lead(ctx, connect, probe.GroupVoters{Group: s.Group, Home: r.registry.HomeCluster, Store: r.db,
				Log: r.log, AskAgents: meterOf(r).FreshFailures, RunningIndex: r.statuses.State.Progress.RunningIndex})
		}
	}))
	if r.cfg.dnsFollowsLeader() {
		run("keeping copies of the DNSEndpoints", onceAssembled(func(ctx context.Context) {
			r.dnsCopies.Lead(ctx, dnsInstallation(r).Term(s.Group, term))
		}))
	}
	run("recording changes of DNS", func(ctx context.Context) { r.dns.RecordChanges(ctx, s.Group.Propose) })
	run("recording crashes of Envoy", onceAssembled(func(ctx context.Context) {
		r.statuses.RecordCrashes(ctx, s.Group)
	}))
	run("watching identity providers", onceAssembled(func(ctx context.Context) {
		r.providers.State, r.providers.Suspect = r.pipe.Assembled, r.dns.Suspect
		r.providers.Envoys = func(fleet string) int {
			pods, _ := r.db.Fleet(fleet)
			return len(pods.Proxies)
		}
		r.providers.Run(ctx, func() map[string][]traffic.ProviderFailure {
			if r.db.Level() < format.NamedRefusals {
				return nil // An earlier agent would take the question for a costly one about rates.
			}
			meterOf(r).AskToReconnect(ctx, r.dns.Departed())
			return r.dns.WithoutProbes(meterOf(r).ProviderFailures(ctx, r.pipe.FleetNames()))
		}, r.statuses.News.Fire)
	}))
	run("rotating keys", onceAssembled(rotator.Lead))
	run("following certificates", r.trackCertificateExpiry)
	run("holding the installation", onceAssembled(r.uninstall.Lead))
	run("leading member clusters", onceAssembled(r.registry.RunLeaderTasks))
	run("removing former members", s.RemoveNonMembers)
	wg.Wait()
	r.statuses.EndTerm()
	r.log.Info("no longer leading")
}

func writersLeaderConfig(r *replica, s *session.Session) writers.LeaderConfig {
	return writers.LeaderConfig{Session: s.ID, Group: s.Group, Assignments: s.Leader.Writers, Applied: r.db.Applied,
		AwaitReports: r.statuses.AwaitReports, Subscribe: r.statuses.State.Progress.Subscribe, Verdicts: r.dns.Verdicts,
		ViewChanged: r.statuses.CountChange}
}

// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/fleets"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/writers"
	"github.com/fleetgate/fleetgate/translate/record"
)

// write starts the tasks that serve the member clusters for which the leader names this replica.
func (r *replica) write(start loop.Starter, w *writers.Local, envoys *fleets.Manager) {
	run := func(what string, task func(context.Context)) { start(what, loop.Infallible(task)) }
	run("following the leader", w.Follow)
	run("watching the proxies of written clusters", r.statuses.State.Progress.WatchMirror)
	run("reporting changes of views", func(ctx context.Context) { w.SendNews(ctx, r.statuses.Observed, &r.statuses.News) })
	run("writing statuses", func(ctx context.Context) { w.Each(ctx, r.statuses.Write) })
	run("provisioning fleets", func(ctx context.Context) { r.keys.WithFleetBundle(ctx, envoys.Provision) })
	run("selecting the pods of XBackends", envoys.SelectPods)
	run("checking written clusters", func(ctx context.Context) { r.registry.Write(ctx, w.While) })
}

func newWriter(r *replica, s *session.Session) *writers.Local {
	return writers.NewLocal(writers.LocalParts{Session: s.ID, Group: s.Group, Await: r.pipe.AwaitCluster, Log: r.log,
		Learn: func(u *writers.Update) { learn(r, u) }})
}

// learn passes what the leader has told this replica to the parts that need it.
func learn(r *replica, u *writers.Update) {
	if u.Proxies != nil {
		r.statuses.State.Progress.Mirror(u.Term, u.Proxies)
	}
	changed := r.dns.Mirror(u.Verdicts)
	r.statuses.Review(u.Review)
	if u.Full { // Updates may have been lost.
		r.dns.KeepMirror(func(cluster string) bool { return u.Named[cluster].Session != "" })
		for _, cluster := range changed {
			r.statuses.ReviewCluster(cluster)
		}
	}
	if u.Seq == 1 && len(r.statuses.Written()) > 0 { // The last leader may have allowed no finalizer.
		r.statuses.Touch(r.pipe.Assembled().Keys(record.KindClass))
	}
	r.statuses.NoteObserved()
}

func fleetManager(r *replica, s *session.Session, w *writers.Local) *fleets.Manager {
	return &fleets.Manager{Image: r.cfg.FleetImage, PullSecrets: r.cfg.ProxyPullSecrets,
		RolloutOrder: r.cfg.RolloutOrder, ControllerNames: r.cfg.ControllerNames, Store: r.db, Pipeline: r.pipe,
		Registry: r.registry, Objects: s.Manager, Statuses: r.statuses, Writer: w, Relay: s.Relay, Term: s.Group.Term,
		Reports: r.membership.Reports, Log: r.log,
		HasReports: func() bool { return r.statuses.State.Progress.HasReports(s.Leader) }}
}

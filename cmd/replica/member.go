package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/fleets"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/remote"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/translate"
)

// memberRole returns the role of a replica that takes part in the group.
func (r *replica) memberRole() role {
	m := session.NewMembership()
	return role{
		membership:  m,
		openKeys:    keys.Open,
		openStore:   r.openState,
		newIssuer:   serving.NewIssuer,
		watch:       func() (*standing.Monitor, func(), error) { return m.Watch(r.db, r.groupConfig()) },
		askOwner:    m.AskOwner,
		commitIndex: m.CommitIndex,
		attach: func() {
			r.keys.Parts = keys.Parts{Store: r.db, Pipeline: r.pipe, Peers: r.peers, Proxies: r.proxies}
			r.pods.InPods = fleets.Provisioned(r.db)
		},
		route: func(pages *http.ServeMux, pods *enroll.Server) {
			feeder := &remote.Feeder{Store: r.db, Keys: r.keys, KeysDir: r.cfg.KeysDir, Issuer: r.issuer,
				Standing: r.standing, Report: r.statuses.Acks.Local, Group: m.Group, Log: r.log}
			r.feed = feeder.Route(pages, pods)
		},
		actions:  DataDir(r.cfg.DataDir).actions(),
		readyz:   m.Readyz,
		measure:  m.Measure,
		describe: func(*api.View) {},
		start:    r.join,
	}
}

// openState opens the store of a member of the group, and returns all records. A damaged store is replaced by a copy of
// the group's.
func (r *replica) openState(ctx context.Context) ([]*store.Record, error) {
	if err := group.Restore(ctx, r.groupConfig()); err != nil {
		return nil, err
	}
	for config := r.groupConfig(); ; {
		if _, err := group.SetAside(ctx, config); err != nil {
			return nil, err
		}
		var records []*store.Record
		visit := func(rec *store.Record) { records = append(records, rec) }
		var err error
		r.db, err = store.Open(config.StoreDir, store.Options{Logger: r.log, Visit: visit})
		if err == nil && r.predatesKeys(ctx, config, records) {
			if err := r.awaitNewerState(ctx, config); err != nil {
				return nil, err
			}
			continue
		}
		if !errors.Is(err, store.ErrCorrupt) {
			return records, err
		}
		if err := r.awaitState(ctx, config, err); err != nil {
			return nil, err
		}
	}
}

// join joins the group and starts everything that depends on it.
func (r *replica) join(ctx context.Context, run loop.Starter) error {
	if r.cfg.HomeNamespace != "" {
		run("following the address of this replica", r.cfg.address(r.log).Follow)
	}
	run("following changes of the keys", r.keys.Follow)
	run("reconnecting proxies with old certificates", r.keys.ReconnectProxies)
	config := r.groupConfig()
	var err error
	if config.Marker, err = r.cfg.marker(); err != nil {
		return err
	}
	g, err := r.membership.Open(ctx, config)
	if errors.Is(err, group.ErrDamaged) {
		if err = group.AwaitReplacement(ctx, config, err); err == nil {
			err = errors.New("this replica's state is damaged: it restarts to fetch the group's state")
		} else if errors.Is(err, group.ErrAlone) {
			err = r.awaitOperator(ctx, err)
		}
	}
	if err != nil {
		return fmt.Errorf("joining the group (--data-dir, --advertise, --raft-listen): %w", err)
	}
	s := session.New(g, r.sessionParts())
	r.session, r.group, r.manager, r.leader, r.versions = s, g, s.Manager, s.Leader, s.Versions
	r.rotator = keys.NewRotator(r.keys, g, r.feed)
	r.fleets = &fleets.Manager{Image: r.cfg.FleetImage, PullSecrets: r.cfg.ProxyPullSecrets,
		RolloutOrder: r.cfg.RolloutOrder, ControllerNames: r.cfg.ControllerNames, Store: r.db, Pipeline: r.pipe,
		Registry: r.registry, Objects: s.Manager, Statuses: r.statuses, Propose: g.Propose, Log: r.log,
		Reports: r.membership.Reports, HasReports: func() bool { return r.statuses.State.Progress.HasReports(s.Leader) }}
	r.registrar = &remote.Registrar{Image: r.cfg.FleetImage, ProxyCA: r.cfg.ProxyCA, Reach: r.cfg.reach(),
		InstalledIn: r.cfg.installedIn(), VoterSettings: r.cfg.voterSettings(os.LookupEnv), Store: r.db,
		Registry: r.registry, Members: g.Members, Log: r.log}
	r.registry.Join(g, r.manager, r.pipe)
	r.handle()
	run("recording the actions of operators", r.journal.Run)
	run("following the shard table", func(ctx context.Context) error { r.manager.Run(ctx); return nil })
	run("broadcasting endpoints", s.Broadcaster.Run)
	run("aligning the indexes of fleets", func(ctx context.Context) error { return r.pipe.AlignWithLeader(ctx, g) })
	run("checking for deleted pods", r.pods.Run)
	run("sending heartbeats", func(ctx context.Context) error { s.SendHeartbeats(ctx); return nil })
	run("reporting proxies", func(ctx context.Context) error {
		r.statuses.Acks.Send(ctx, s.ID, g)
		return nil
	})
	run("following the registrations of member clusters", r.registry.FollowRegistrations)
	run("following member clusters", func(ctx context.Context) error {
		r.registry.Each(ctx, r.registry.KeepFollowing)
		return nil
	})
	if r.cfg.VoterIn != "" {
		run("serving the Envoys of this cluster",
			func(ctx context.Context) error { return r.cfg.voter().ServeOwnCluster(ctx, s) })
	}
	g.OnLeadership(r.lead)
	r.membership.Join(s)
	r.log.Info("replica is up", "session", s.ID, "xds", r.cfg.XDSListen, "admin", r.cfg.AdminListen)
	return nil
}

// sessionParts returns what the session needs of this replica.
func (r *replica) sessionParts() session.Parts {
	return session.Parts{Pod: r.cfg.Pod, FleetImage: r.cfg.FleetImage,
		Addresses: store.Replica{Raft: r.cfg.Advertise, XDS: r.cfg.XDSAdvertise, Admin: r.cfg.AdminAdvertise},
		Translate: translate.Config{ControllerNames: r.cfg.ControllerNames, Seal: r.keys.Key.Seal,
			Version:   r.keys.Key.Version,
			KeepSpecs: true, RateLimitServices: &r.cfg.RateLimits, Limits: r.cfg.Limits.ofNamespaces()},
		Store: r.db, Pipeline: r.pipe, Registry: r.registry, Acks: r.statuses.Acks, Standing: r.standing, Proxies: r.proxies,
		Feed: r.feed, Heard: r.statuses.News.Fire, Log: r.log}
}

// handle registers the handlers for calls of other replicas.
func (r *replica) handle() {
	r.session.Handle(r.group)
	r.statuses.Handle(r.group)
	r.registrar.Handle(r.group)
	r.handleClusters()
	r.rotator.Handle(r.group)
	r.group.HandleAction(finishCall, r.handleFinish)
	r.group.HandleAction("release", func(ctx context.Context, _ string, body []byte) ([]byte, error) {
		var q api.ReleaseRequest
		if err := json.Unmarshal(body, &q); err != nil {
			return nil, fmt.Errorf("decoding a request to release deletions: %w", err)
		}
		return json.Marshal(api.ReleaseAnswer{Released: r.session.Release(ctx, q)})
	})
	r.group.Handle(admin.ViewCall, r.views.Answer)
	r.group.HandleAction(admin.LogLevelCall, admin.ForPeers(r.logLevel.Apply))
	r.group.HandleAction(transferCall, admin.ForPeers(r.transfer))
}

// lead runs the leader's tasks until ctx is done, which is when this replica loses leadership.
func (r *replica) lead(ctx context.Context) {
	r.log.Info("leading the group")
	r.session.BeginTerm() // The status writer asks which sessions are live, so this comes first.
	r.statuses.BeginTerm(r.group.Term())
	ctx = r.session.Fence(ctx)
	var wg sync.WaitGroup
	run := func(what string, task func(context.Context)) { wg.Go(func() { contain.Keep(ctx, r.log, what, task) }) }
	run("assigning shards", r.leader.Run)
	run("watching the progress of replicas", func(ctx context.Context) { r.statuses.State.Progress.Watch(ctx, r.leader) })
	run("maintaining pins and rollbacks", r.versions.Maintain)
	run("writing statuses", r.onceAssembled(func(ctx context.Context) { r.statuses.Write(ctx, r.leader) }))
	run("provisioning fleets", r.onceAssembled(func(ctx context.Context) {
		r.keys.WithFleetBundle(ctx,
			r.fleets.Provision)
	}))
	run("recording crashes of Envoy", func(ctx context.Context) { r.statuses.RecordCrashes(ctx, r.group) })
	run("rotating keys", r.rotator.Lead)
	run("following certificates", r.followCertificates)
	run("selecting the pods of XBackends", r.onceAssembled(r.fleets.SelectPods))
	run("holding the installation", r.uninstall.Lead)
	run("leading member clusters", r.registry.Lead)
	run("removing former members", r.session.RemoveNonMembers)
	wg.Wait()
	r.statuses.EndTerm()
	r.log.Info("no longer leading")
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

func (r *replica) groupConfig() group.Config {
	cfg := group.Config{
		Dir: filepath.Join(r.cfg.DataDir, "raft"), StoreDir: filepath.Join(r.cfg.DataDir, "store"), Pod: r.cfg.Pod,
		Advertise: r.cfg.Advertise, Listen: r.cfg.RaftListen, Peers: r.cfg.Peers,
		Certs: r.peers, Logger: r.log, Heartbeat: r.cfg.HeartbeatTimeout, Fatal: r.stopFor,
		ScaledAway: r.uninstall.ScaledAway,
		Recovery:   r.cfg.howToRecover,
	}
	if r.keys != nil {
		cfg.Keys = r.keys.Fingerprints
	}
	if r.pipe != nil {
		cfg.Accepted = r.statuses.State.Progress.Accepted
	}
	if r.db != nil {
		cfg.Store = r.db
	}
	return cfg
}

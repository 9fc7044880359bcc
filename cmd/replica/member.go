package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/backup"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/copies"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/drains"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/fleets"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/hosts"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/operate"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/policies"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/remote"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// memberRole returns the role of a replica that takes part in the group.
func (r *replica) memberRole() role {
	m := session.NewMembership()
	return role{
		membership: m,
		openKeys:   keys.Open,
		openStore:  r.openState,
		newIssuer:  serving.NewIssuer,
		watch: func() (*standing.Monitor, func(), error) {
			return m.Watch(r.db, r.groupConfig(), r.cfg.voter().Cluster != "")
		},
		askOwner: m.AskOwner,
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
		backup: func(ctx context.Context, q api.BackupRequest) (*backup.Backup, error) {
			return operate.Backups{Store: r.db, Group: m.Group, Keys: r.cfg.keys(r.log).Shared}.Open(ctx, q)
		},
		start: r.join,
	}
}

// openState opens the store of a member of the group, and returns the records of secrets. A damaged store is replaced
// by a copy of the group's.
func (r *replica) openState(ctx context.Context) ([]*store.Record, error) {
	if err := group.Restore(ctx, r.groupConfig()); err != nil {
		return nil, err
	}
	for config := r.groupConfig(); ; {
		if _, err := group.SetAside(ctx, config); err != nil {
			return nil, err
		}
		db, records, err := openLazily(config.StoreDir, r.log)
		if err == nil {
			r.db = db
		}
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

// openLazily opens a store, and decodes only the records of secrets.
func openLazily(dir string, log *slog.Logger) (*store.Store, []*store.Record, error) {
	db, err := store.Open(dir, store.Options{Logger: log, Lazy: true})
	if err != nil {
		return nil, nil, err
	}
	secrets, err := db.List(record.KindSecret, "")
	if err != nil {
		return nil, nil, errors.Join(err, db.Close())
	}
	return db, secrets, nil
}

// join joins the group, and starts everything that a member runs.
func (r *replica) join(ctx context.Context, run loop.Starter) error {
	if r.cfg.HomeNamespace != "" {
		run("following the address of this replica", r.cfg.address(r.log).Follow)
	}
	run("following changes of the keys", r.keys.Follow)
	run("reconnecting proxies with old certificates", r.keys.ReconnectProxies)
	g, err := r.openGroup(ctx)
	if err != nil {
		return err
	}
	s, rotator := session.New(g, r.sessionParts()), keys.NewRotator(r.keys, g, r.feed)
	r.registry.Join(g, s.Manager, r.pipe)
	writer := newWriter(r, s)
	envoys := fleetManager(r, s, writer)
	r.registry.Needed, r.registry.Relay, r.registry.Writes = s.Needed, s.Relay, writer.Writes
	r.handle(g, s, rotator, envoys)
	run("recording the actions of operators", r.journal.Run)
	run("following the shard table", loop.Infallible(s.Manager.Run))
	run("broadcasting endpoints", s.Broadcaster.Run)
	run("aligning the indexes of fleets", func(ctx context.Context) error { return r.pipe.AlignWithLeader(ctx, g) })
	if r.cfg.VoterIn == "" { // The Envoys of other clusters cannot move to a voter.
		g.Handle(serving.ProxyCountCall, r.pipe.HandleProxyCount)
	}
	run("spreading proxies", func(ctx context.Context) error { return r.pipe.Spread(ctx, g) })
	run("checking for deleted pods", r.pods.Run)
	run("sending heartbeats", loop.Infallible(s.SendHeartbeats))
	run("reporting the weights of namespaces", loop.Infallible(s.SendWeights))
	run("reporting proxies", loop.Infallible(func(ctx context.Context) { r.statuses.Acks.Send(ctx, s.ID, g) }))
	run("following the registrations of member clusters", r.registry.FollowRegistrations)
	run("following member clusters", loop.Infallible(func(ctx context.Context) {
		r.registry.Each(ctx, r.registry.FollowWhileNeeded)
	}))
	run("following the home cluster's addresses in DNS", loop.Infallible(func(ctx context.Context) {
		remote.FollowHomeAddresses(ctx, g, r.feed)
	}))
	r.write(run, writer, envoys)
	if voter := r.cfg.voter(); voter.Cluster != "" {
		run("serving the Envoys of this cluster", func(ctx context.Context) error { return voter.ServeOwnCluster(ctx, s) })
	}
	if r.cfg.dnsFollowsLeader() {
		run("answering external-dns", copies.Gate{Cluster: r.registry.OwnCluster, Group: g, Log: r.log}.Serve)
	}
	g.OnLeadership(func(ctx context.Context) { r.lead(ctx, s, rotator, envoys) })
	r.membership.Join(s)
	r.log.Info("replica is up", "session", s.ID, "xds", r.cfg.XDSListen, "admin", r.cfg.AdminListen)
	return nil
}

// openGroup opens the group. If this replica's log is damaged, or does not continue its store, it returns an error once
// a restart can repair that.
func (r *replica) openGroup(ctx context.Context) (g *group.Group, err error) {
	config := r.groupConfig()
	if config.Marker, err = r.cfg.marker(); err != nil {
		return nil, err
	}
	g, err = r.membership.Open(ctx, config)
	if errors.Is(err, group.ErrDamaged) || errors.Is(err, store.ErrCorrupt) {
		if err = group.AwaitReplacement(ctx, config, err); err == nil {
			err = errors.New("this replica's state is damaged: it restarts to fetch the group's state")
		} else if errors.Is(err, group.ErrAlone) {
			err = r.awaitOperator(ctx, err)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("joining the group (--data-dir, --advertise, --raft-listen): %w", err)
	}
	return g, nil
}

// handle registers the handlers for calls of other replicas. Most wait until all clusters are loaded.
func (r *replica) handle(m call.Mux, s *session.Session, rotator *keys.Rotator, envoys *fleets.Manager) {
	g := s.Group
	registrar := &remote.Registrar{Image: r.cfg.FleetImage, ProxyCA: r.cfg.ProxyCA, Reach: r.cfg.reach(),
		InstalledIn: r.cfg.installedIn(), VoterSettings: r.cfg.voterSettings(os.LookupEnv), Store: r.db,
		Registry: r.registry, Members: g.Members, Peers: g, Published: r.dns.PublishedAddresses,
		DNSFollowsLeader: r.cfg.dnsFollowsLeader(), Log: r.log}
	meter, acks := meterOf(r), r.statuses.State.Progress
	draining := drains.Calls{Store: r.db, Pipeline: r.pipe, Set: r.registry.Drain, Converged: acks.Converged,
		Lagging: acks.Lagging, HasReports: func() bool { return acks.HasReports(s.Leader) }, Totals: meter.Totals,
		DNS: r.dns.Progress, Destinations: r.dns.Destinations, Observed: r.providers.Observed,
		Failures: func(ctx context.Context, fleets []string) map[string][]traffic.ProviderFailure {
			return r.dns.WithoutProbes(meter.FreshFailures(ctx, fleets))
		},
		Decrypt: func(sealed, additional []byte) ([]byte, error) { return r.keys.Key.Open(sealed, additional) }}
	calls := &operate.Calls{Group: g, Store: r.db, Registry: r.registry, Registrar: registrar, Release: s.Release,
		CheckRemoval: draining.CheckRemoval, Format: func() api.Format { return *r.view.Group().Format }, Log: r.log}
	s.Handle(m)
	r.writers.Handle(m)
	r.registry.Handle(m)
	envoys.Handle(m)
	r.view.Handle(m)
	r.dnsCopies.Handle(m)
	probe.Prober{Log: r.log, Cluster: r.cfg.VoterIn}.Handle(m)
	holdCall.Handle(m, func(ctx context.Context, _ call.Empty) (bool, error) { return r.uninstall.MayHold(ctx) })
	m = loadedMux{m, r.pipe}
	r.statuses.Handle(m)
	registrar.Handle(m)
	rotator.Handle(m)
	calls.Handle(m)
	r.operator.Handle(m)
	meter.Own.Handle(m)
	draining.Handle(m)
	hosts.Inspector{Survey: &r.survey, DNS: r.dns, Rates: meter.HostRates}.Handle(m)
	policies.Inspector{View: r.views.Read, Globals: r.statuses.State.Globals}.Handle(m)
	m.Handle(admin.ViewCall, r.views.Answer)
	m.HandleAction(admin.LogLevelCall, admin.ForPeers(r.logLevel.Apply))
}

// sessionParts returns what the session needs of this replica.
func (r *replica) sessionParts() session.Parts {
	return session.Parts{Pod: r.cfg.Pod, FleetImage: r.cfg.FleetImage,
		Addresses: store.Replica{Raft: r.cfg.Advertise, XDS: r.cfg.XDSAdvertise, Admin: r.cfg.AdminAdvertise},
		Translate: translate.Config{ControllerNames: r.cfg.ControllerNames, Seal: r.keys.Key.Seal,
			Version: r.keys.Key.Version, KeepSpecs: true, RateLimitServices: &r.cfg.RateLimits,
			Limits: r.cfg.Limits.ofNamespaces()},
		Store: r.db, Pipeline: r.pipe, Registry: r.registry, Acks: r.statuses.Acks, Standing: r.standing,
		Proxies: r.proxies, Feed: r.feed, Heard: r.statuses.News.Fire, Problems: r.dnsProblems, Log: r.log}
}

func (r *replica) groupConfig() group.Config {
	cfg := group.Config{
		Dir: filepath.Join(r.cfg.DataDir, "raft"), StoreDir: filepath.Join(r.cfg.DataDir, "store"), Pod: r.cfg.Pod,
		Advertise: r.cfg.Advertise, Listen: r.cfg.RaftListen, Peers: r.cfg.Peers,
		Certs: r.peers, Logger: r.log, Heartbeat: r.cfg.HeartbeatTimeout, Fatal: r.stopFor,
		ScaledAway: r.uninstall.ScaledAway,
		Recovery:   r.cfg.howToRecover,
		NoVote:     r.cfg.hasNoVote(),
	}
	if r.membership != nil {
		cfg.Waiting = r.membership.SetObstacle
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

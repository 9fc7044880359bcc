// Package replica implements `fleetgate serve`, one replica of the control plane. Run starts a replica, and participate
// stops it.
//
// Changes of member clusters arrive in package registry and are compiled by package shard. Package serving passes
// committed records to the proxies. Package converge collects their ACKs, which package status writes back to the
// member clusters on the leader. Package admin serves users and probes.
package replica

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/coming"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/fleets"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/survey"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/uninstall"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// replica is one running `fleetgate serve`.
type replica struct {
	coming coming.Finder

	cfg        Config
	log        *slog.Logger
	db         *store.Store
	keys       *keys.Keyring
	edgeKeys   *keys.Edge
	rotator    *keys.Rotator
	pipe       *serving.Pipeline
	issuer     *serving.Issuer // of certificates for traffic between clusters
	xds        *xds.Server
	standing   *standing.Monitor
	group      *group.Group
	membership *session.Membership
	session    *session.Session // nil until this replica has opened its group
	manager    *shard.Manager
	leader     *shard.Leader
	statuses   *statuses.Keeper
	versions   *converge.Versions      // nil until this replica has joined
	peers      *pki.Source             // certificates for connections between replicas
	proxies    *pki.Source             // certificates for serving proxies
	registry   *registry.Registry      // nil until the store is open
	installed  *installation.Lifecycle // this installation's Kubernetes objects; nil outside of a Pod
	uninstall  uninstall.Watcher
	metrics    *metrics.Metrics
	queues     fleets.Queues
	pods       *fleets.Pods
	fleets     *fleets.Manager
	departed   converge.Departed // proxies whose pods were deleted
	follower   *edge.Follower    // keeps an edge replica's store up to date; nil in all other replicas
	feed       *edge.Feed        // sends edge replicas their copy; nil = this replica issues no certificates

	logLevel  *admin.LogLevel
	journal   *admin.Journal
	inspector admin.Inspector
	views     admin.Views
	survey    survey.Survey

	ended     chan error // receives the reason why the group stops this replica; see stopFor
	fileSpecs fileSpecs
}

// Run runs a replica until ctx is done, then hands over leadership, drains the streams and stops.
func Run(ctx context.Context, cfg Config) error {
	level := admin.NewLogLevel(cfg.LogLevel)
	r := &replica{cfg: cfg, log: cfg.loggerAt(os.Stderr, level), logLevel: level, membership: session.NewMembership(),
		ended: make(chan error, 1), metrics: metrics.New()}
	if cfg.EdgeOf != "" {
		r.membership = session.NoMembership()
	}
	if err := r.cfg.closeFiles(); err != nil {
		return err
	}
	if err := r.cfg.locate(ctx); err != nil {
		return err
	}
	if r.cfg.HomeNamespace != "" {
		files := r.cfg.keys(r.log)
		if err := files.Obtain(ctx, files.Fetch); err != nil {
			return err
		}
	}
	if err := r.loadCertificates(); err != nil {
		return err
	}
	if err := r.openInstall(); err != nil {
		return err
	}
	at, err := listen("admin port", "--admin-listen", cfg.AdminListen)
	if err != nil {
		return err
	}
	defer func() { _ = at.Close() }()
	port, stopAdmin, err := r.serveAdmin(at)
	if err != nil {
		return err
	}
	defer stopAdmin()
	records, err := r.openStore(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = r.db.Close() }()
	if err := r.openRegistry(); err != nil {
		return err
	}
	stopXDS, err := r.serveXDS(ctx, records)
	if err != nil {
		return err
	}
	r.keys.Parts = keys.Parts{Store: r.db, Pipeline: r.pipe, Peers: r.peers, Proxies: r.proxies}
	r.pods = &fleets.Pods{Pipeline: r.pipe, Registry: r.registry, Departed: &r.departed,
		InPods: fleets.Provisioned(r.db), Log: r.log}
	if r.cfg.EdgeOf != "" {
		r.pods.InPods = func(string) bool { return true }
	}
	servesProxies.Store(true)
	setGCPercent()
	stopCertificates, err := r.serveCertificates()
	if err != nil {
		return err
	}
	defer stopCertificates()
	r.openAdmin(port)
	return r.participate(ctx, stopXDS)
}

// participate runs this replica until ctx is done or an error occurs that a retry cannot fix, and then shuts it down in
// order.
func (r *replica) participate(ctx context.Context, stopXDS func()) error {
	work, stopWork := context.WithCancel(context.WithoutCancel(ctx))
	defer stopWork()
	active, fail := context.WithCancelCause(ctx) // the first error stops this replica, even while it waits to join
	defer fail(nil)
	var running sync.WaitGroup
	run := func(what string, f func(context.Context) error) {
		running.Go(func() {
			contain.Keep(work, r.log, what, func(ctx context.Context) {
				if err := f(ctx); err != nil && work.Err() == nil {
					fail(fmt.Errorf("%s: %w", what, err))
				}
			})
		})
	}
	run("serving committed state", r.pipe.Run)
	run("looking for problems", r.survey.Run)
	run("renewing certificates for traffic between clusters", r.pipe.RenewTraffic)
	if r.cfg.HomeNamespace != "" {
		run("renewing own certificates", r.keys.RenewOwn)
	}
	if r.cfg.HomeNamespace != "" && r.cfg.EdgeOf == "" {
		run("following the address of this replica", r.followAddress)
	}
	if r.cfg.EdgeOf == "" {
		run("following changes of the keys", r.keys.Follow)
		run("reconnecting proxies with old certificates", r.keys.ReconnectProxies)
	}
	var err error
	if r.cfg.EdgeOf != "" {
		err = r.followGroup(run)
	} else if err = r.join(active, run); err == nil {
		r.membership.Join(r.session)
		r.log.Info("replica is up", "session", r.session.ID, "xds", r.cfg.XDSListen, "admin", r.cfg.AdminListen)
	}
	if err == nil {
		select {
		case <-active.Done():
		case err = <-r.ended:
		}
	}
	if ctx.Err() == nil && active.Err() != nil {
		err = context.Cause(active)
	}
	r.log.Info("stopping: handing over leadership, draining streams")
	if r.session != nil {
		r.session.AnnounceShutdown()
	}
	if r.group != nil {
		r.uninstall.Retire(r.group.Leave)
		err = errors.Join(err, r.group.Close())
	}
	r.uninstall.Leave()
	stopXDS()
	stopWork()
	running.Wait()
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// stopFor shuts this replica down in order, for a reason that package group reports. A hanging disk can block the
// shutdown, so the process exits after a minute.
func (r *replica) stopFor(reason error) {
	r.ended <- reason
	time.AfterFunc(time.Minute, func() {
		r.log.Error("this replica did not shut down within a minute, exiting", "err", reason)
		os.Exit(1)
	})
}

// loadCertificates loads both key pairs before anything is opened. A replica whose certificates no peer would accept
// does not start.
func (r *replica) loadCertificates() (err error) {
	if r.peers, err = pki.Load(r.cfg.PeerCert, r.cfg.PeerKey, r.cfg.PeerCA, x509.ExtKeyUsageClientAuth,
		x509.ExtKeyUsageServerAuth); err != nil {
		return fmt.Errorf("--peer-cert, --peer-key, --peer-ca: %w", err)
	}
	if r.proxies, err = pki.Load(r.cfg.ProxyCert, r.cfg.ProxyKey, r.cfg.ProxyCA,
		x509.ExtKeyUsageServerAuth); err != nil {
		return fmt.Errorf("--proxy-cert, --proxy-key, --proxy-ca: %w", err)
	}
	if err := pki.CheckSeparateAuthorities(r.peers, r.proxies); err != nil {
		return fmt.Errorf("--peer-ca and --proxy-ca: %w", err)
	}
	return nil
}

// listen opens a port of this replica.
func listen(what, flag, address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%s: another process listens at %s: stop it, or choose another port with %s", what,
			address, flag)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w: choose an address of this machine with %s", what, err, flag)
	}
	return l, nil
}

// openStore opens the route store and returns all records. A damaged store is replaced by a copy of the group's.
func (r *replica) openStore(ctx context.Context) ([]*store.Record, error) {
	open := keys.Open
	if r.cfg.EdgeOf != "" {
		open = keys.OpenOwn
	}
	var err error
	if r.keys, err = open(r.cfg.keys(r.log)); err != nil {
		return nil, err
	}
	r.statuses = statuses.New(r.cfg.ControllerNames, r.metrics, r.log)
	if r.cfg.EdgeOf != "" {
		return r.openCopy()
	}
	if err := group.Restore(ctx, r.groupConfig()); err != nil {
		return nil, err
	}
	for config := r.groupConfig(); ; {
		if _, err := group.SetAside(ctx, config); err != nil {
			return nil, err
		}
		var records []*store.Record
		visit := func(rec *store.Record) { records = append(records, rec) }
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

// serveXDS serves proxies from disk, before this replica is in contact with the others.
func (r *replica) serveXDS(ctx context.Context, records []*store.Record) (stop func(), err error) {
	if r.cfg.EdgeOf != "" {
		r.issuer, err = serving.OpenEdgeIssuer(r.cfg.DataDir, r.keys.Key)
	} else {
		r.issuer, err = serving.NewIssuer(r.keys.Key)
	}
	if err != nil {
		return nil, err
	}
	var stopMonitor func()
	if r.standing, stopMonitor, err = r.newMonitor(); err != nil {
		return nil, err
	}
	r.membership.Standing = r.standing
	askOwner := r.membership.AskOwner
	if r.cfg.EdgeOf != "" {
		askOwner = nil
	}
	r.queues = fleets.Queues{Registry: r.registry, Leading: r.statuses.Leading}
	touch := func(changed []record.Key) {
		r.statuses.Touch(changed)
		r.queues.TouchGateways(changed)
	}
	pipe, err := serving.New(serving.Config{Store: r.db, Logger: r.log, Standing: r.standing,
		XDS: xds.Config{Replica: r.cfg.Pod, Logger: r.log, Report: r.statuses.Acks.Local, Gate: !r.cfg.TestGateOff,
			WaitCaughtUp: r.catchUp, Refuse: r.departed.Refuse, Stays: r.isOnlyReplicaOf,
			MaxProxies:    r.cfg.Limits.Proxies,
			SystemVersion: func(index uint64) string { return fmt.Sprintf("1.%d", index) }},
		Assembly: assemble.Config{ControllerNames: r.cfg.ControllerNames, ListenAddress: r.cfg.ListenAddress,
			AccessLog: r.cfg.AccessLog, MaxCertificates: r.cfg.Limits.Certificates},
		Open: r.keys.Key.Open, AskOwner: askOwner, Heard: r.registry.Heard,
		Issuer: r.issuer, Check: r.keys.Checker(r.db), Touch: touch, Selects: r.queues.TouchSelections,
		Changed: r.survey.Observe, Stepped: r.statuses.Tracker.Assembled}, records)
	if err != nil {
		return nil, err
	}
	r.pipe, r.xds = pipe, pipe.Server()
	r.survey.Source = r.surveySource()
	r.statuses.Attach(r.db, pipe, r.registry)
	lis, err := listen("xDS port", "--xds-listen", r.cfg.XDSListen)
	if err != nil {
		return nil, err
	}
	sctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan error, 1)
	go func() { done <- r.xds.Serve(sctx, lis, r.proxies.ServerConfig("h2")) }()
	pipe.Load()
	return func() {
		dctx, stop := context.WithTimeout(context.Background(), 5*time.Second)
		defer stop()
		if err := r.xds.Drain(dctx); err != nil {
			r.log.Warn("not all streams were drained", "err", err)
		}
		cancel()
		if err := <-done; err != nil {
			r.log.Warn("the xDS server has stopped", "err", err)
		}
		stopMonitor()
	}, nil
}

// join joins the group and starts everything that depends on it.
func (r *replica) join(ctx context.Context, run func(string, func(context.Context) error)) error {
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
		run("serving the Envoys of this cluster", r.serveOwnCluster)
	}
	g.OnLeadership(r.lead)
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

// joined reports whether this replica takes part in the group.
func (r *replica) joined() bool { return r.membership.Session() != nil }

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

// handle registers the handlers for calls of other replicas.
func (r *replica) handle() {
	r.session.Handle(r.group)
	r.statuses.Handle(r.group)
	r.group.Handle(edgeCall, r.handleEdge)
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

// catchUp waits until this replica serves everything up to the leader's commit index. This is necessary if a proxy has
// newer configuration than this replica.
func (r *replica) catchUp(ctx context.Context, _ string) error {
	if r.follower != nil {
		if err := r.follower.CatchUp(ctx); err != nil {
			return err
		}
		return r.pipe.Await(ctx, r.db.Applied())
	}
	index, err := r.membership.CommitIndex(ctx)
	if err != nil {
		return err
	}
	return r.pipe.Await(ctx, index)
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

// onceAssembled returns a task that begins when all that is in the store has been assembled. Until then, a new leader
// would write older statuses and fleets than its predecessor.
func (r *replica) onceAssembled(task func(context.Context)) func(context.Context) {
	return func(ctx context.Context) {
		if r.pipe.Await(ctx, r.db.Applied()) == nil {
			task(ctx)
		}
	}
}

// Package replica implements `fleetgate serve`, one replica of the control plane. It only wires the parts below
// cmd/replica/internal, which own their state and do not import it.
//
// Run opens the parts in order, and participate stops them. Four lists say what runs: participate has the tasks of
// every replica, join those of a member of the group, write those of a cluster's writer, and lead those of the leader.
// What differs in an edge replica is its role.
//
// Changes of member clusters arrive in package registry and are compiled by package shard. Package serving passes
// committed records to the proxies. Package converge collects their ACKs, which package status writes back to the
// member clusters on their writers. Package admin serves users and probes.
package replica

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/copies"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/fleets"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/operate"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/providers"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/survey"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/uninstall"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/view"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/writers"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// replica is one running `fleetgate serve`. Run sets the fields in the order of their groups, before any task starts.
// What exists only after joining is not here, but in the session of membership.
type replica struct {
	cfg        Config
	log        *slog.Logger
	logLevel   *admin.LogLevel
	role       role
	membership *session.Membership
	metrics    *metrics.Metrics
	statuses   *statuses.Keeper
	dns        *dns.Publisher
	dnsCopies  copies.Keeper
	writers    writers.Leader
	survey     survey.Survey
	providers  providers.Monitor
	departed   converge.Departed // departed holds the proxies whose pods were deleted.
	ended      chan error        // ended receives the reason why the group stops this replica; see stopFor.

	peers     *pki.Source             // peers has the certificates for connections between replicas.
	proxies   *pki.Source             // proxies has the certificates for serving proxies.
	installed *installation.Lifecycle // installed is nil outside of the home cluster.
	uninstall uninstall.Watcher

	keys     *keys.Keyring
	db       *store.Store
	registry *registry.Registry

	// serveXDS sets these fields, and sets them again after it has served from a damaged store.
	issuer   *serving.Issuer // issuer issues the certificates for traffic between clusters.
	standing *standing.Monitor
	queues   fleets.Queues
	pipe     *serving.Pipeline
	xds      *xds.Server

	pods *fleets.Pods
	feed *edge.Feed // feed is nil unless this replica sends edge replicas their copy.

	// makeAdmin sets these fields.
	inspector admin.Inspector
	view      *view.Builder
	views     admin.Views
	operator  *operate.Operator
	restorer  *operate.Restorer
	journal   *admin.Journal
}

// newReplica returns a replica with the parts that need no file.
func newReplica(cfg Config, log *slog.Logger) *replica {
	r := &replica{cfg: cfg, log: log, ended: make(chan error, 1), metrics: metrics.New()}
	r.statuses = statuses.New(cfg.ControllerNames, r.metrics, log)
	decrypt := func(sealed, additional []byte) ([]byte, error) { return r.keys.Key.Open(sealed, additional) }
	r.dns = dns.New(cfg.dns, r.statuses, decrypt, log)
	r.statuses.Amend, r.dns.Forward = r.dns.AddConditions, r.writers.Forward
	if cfg.EdgeOf != "" {
		r.role = r.edgeRole()
	} else {
		r.role = r.memberRole()
	}
	r.membership = r.role.membership
	return r
}

// prepare makes the files of a replica private, finds its address, and obtains its keys.
func (c *Config) prepare(ctx context.Context, log *slog.Logger) error {
	if err := c.closeFiles(); err != nil {
		return err
	}
	if err := c.locate(ctx, log); err != nil || c.HomeNamespace == "" {
		return err
	}
	files := c.keys(log)
	return files.Obtain(ctx, files.Fetch)
}

// Run runs a replica until ctx is done, then hands over leadership, drains the streams and stops.
func Run(ctx context.Context, cfg Config) error {
	level := admin.NewLogLevel(cfg.LogLevel)
	log := cfg.loggerAt(os.Stderr, level)
	if err := cfg.prepare(ctx, log); err != nil {
		return err
	}
	r := newReplica(cfg, log)
	r.logLevel = level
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
	r.pods = &fleets.Pods{Pipeline: r.pipe, Registry: r.registry, Departed: &r.departed, Log: r.log}
	r.role.attach()
	stopCertificates, err := r.serveCertificates()
	if err != nil {
		return err
	}
	defer stopCertificates()
	r.makeAdmin()
	return r.participate(ctx, port, stopXDS)
}

// participate runs this replica until ctx is done or an error occurs that a retry cannot fix, and then shuts it down in
// order.
func (r *replica) participate(ctx context.Context, port *admin.Server, stopXDS func()) error {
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
	run("serving committed state", func(ctx context.Context) error {
		err := r.pipe.Run(ctx)
		if !errors.Is(err, store.ErrCorrupt) {
			return err
		}
		if g := r.membership.Group(); g != nil { // Its next start would not find the damage before it loads again.
			g.ReplaceState(err)
		} else if r.cfg.EdgeOf == "" && len(r.cfg.Peers) > 1 {
			return errors.Join(err, group.MarkDamaged(r.groupConfig().Dir, err))
		}
		return err
	})
	run("opening the admin port", func(ctx context.Context) error { return r.openOnceLoaded(ctx, port) })
	onceAssembled := afterAssembly(r.pipe, r.db)
	run("looking for problems", loop.Infallible(onceAssembled(func(ctx context.Context) { _ = r.survey.Run(ctx) })))
	run("renewing certificates for traffic between clusters", r.pipe.RenewTraffic)
	if r.cfg.HomeNamespace != "" {
		run("renewing own certificates", r.keys.RenewOwn)
	}
	err := r.role.start(active, run)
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
	if s := r.membership.Session(); s != nil {
		s.AnnounceShutdown()
		r.uninstall.Retire(s.Group.Leave)
		err = errors.Join(err, s.Group.Close())
	}
	// The proxies do not wait for a slow API server, nor does a replica that restarts by itself.
	stopXDS()
	if ctx.Err() != nil {
		r.uninstall.Leave()
	}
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
	for _, warning := range r.cfg.pemWarnings() {
		r.log.Warn(warning)
	}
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

// openStore opens the keys and the store, and returns the records that the keys must open.
func (r *replica) openStore(ctx context.Context) (_ []*store.Record, err error) {
	if r.keys, err = r.role.openKeys(r.cfg.keys(r.log)); err != nil {
		return nil, err
	}
	return r.role.openStore(ctx)
}

// serveXDS serves proxies from disk, before this replica is in contact with the others. Each waits until the pipeline
// has loaded its cluster.
func (r *replica) serveXDS(ctx context.Context, records []*store.Record) (stop func(), err error) {
	if r.issuer, err = r.role.newIssuer(r.keys.Key); err != nil {
		return nil, err
	}
	var stopMonitor func()
	if r.standing, stopMonitor, err = r.role.watch(); err != nil {
		return nil, err
	}
	r.membership.Standing = r.standing
	r.queues = fleets.Queues{Registry: r.registry, Leading: r.statuses.Leading}
	touch := func(changed []record.Key) {
		r.statuses.Touch(changed)
		r.dns.Touch(changed)
		r.queues.TouchGateways(changed)
	}
	observe := func(d assemble.Delta) {
		r.survey.Observe(d)
		r.dns.Touch(d.Backends)
	}
	pipe, err := serving.New(serving.Config{Store: r.db, Logger: r.log, Standing: r.standing,
		XDS: xds.Config{Replica: r.cfg.Pod, Logger: r.log, Report: r.statuses.Acks.Local, Gate: !r.cfg.TestGateOff,
			Refuse: r.departed.Refuse, Stays: r.cfg.voter().IsOnlyReplica(r.db),
			MaxProxies:    r.cfg.Limits.Proxies,
			SystemVersion: func(index uint64) string { return fmt.Sprintf("1.%d", index) }},
		Assembly: assemble.Config{ControllerNames: r.cfg.ControllerNames, ListenAddress: r.cfg.ListenAddress,
			AccessLog: r.cfg.AccessLog, MaxCertificates: r.cfg.Limits.Certificates},
		Open: r.keys.Key.Open, AskOwner: r.role.askOwner, Heard: r.registry.Heard,
		Issuer: r.issuer, Check: r.keys.Checker(r.db), Touch: touch, Selects: r.queues.TouchSelections,
		Changed: observe, Stepped: r.statuses.Tracker.Assembled}, records)
	if err != nil {
		return nil, err
	}
	r.pipe, r.xds = pipe, pipe.Server()
	r.survey.Source = r.surveySource()
	r.statuses.Attach(r.db, pipe, r.registry)
	r.statuses.State.Globals, r.statuses.State.Rollout = globalsOf(r), r.statuses.AskingLeader(r.membership)
	r.providers.DeadFirewall = r.statuses.State.Globals.DeadFirewall
	lis, err := listen("xDS port", "--xds-listen", r.cfg.XDSListen)
	if err != nil {
		return nil, err
	}
	sctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan error, 1)
	go func() { done <- r.xds.Serve(sctx, lis, r.proxies.ServerConfig("h2")) }()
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

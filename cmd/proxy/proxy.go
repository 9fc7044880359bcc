// Package proxy is the program that runs in the pods of a fleet. It keeps one Envoy running, and does what Envoy cannot
// do itself: it gets and renews a certificate, answers the kubelet's probes, resolves the names of backends, checks
// credentials, and drains Envoy before it stops. It also prepares Envoys that run elsewhere.
package proxy

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cmd/internal/agent"
	"github.com/fleetgate/fleetgate/cmd/internal/cgroup"
	"github.com/fleetgate/fleetgate/cmd/internal/crashlog"
	"github.com/fleetgate/fleetgate/cmd/supervisor"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/xds"
)

// Options are the settings of the program.
type Options struct {
	Cluster, Namespace, Gateway string // the Gateway whose fleet this is
	Pod                         string // name of this pod
	Zone, Node                  string // where it runs, "" = unknown

	XDS          []string // host:port addresses of the replicas
	Certificates string   // host:port at which replicas issue certificates
	ServerName   string   // DNS name in the replicas' certificates
	Authority    string   // PEM file with the authority that signs the replicas' certificates
	Token        string   // file with the pod's token
	StateDir     string   // directory that outlives this process

	Envoy        string // Envoy's binary
	Concurrency  int    // number of Envoy's worker threads
	Connections  int    // maximum number of concurrent client connections
	Collector    string // host:port of an OTLP/gRPC collector for access logs, "" = none
	HealthListen string // host:port of /ready, /live, /metrics and /stats/prometheus
	Admin        bool   // open Envoy's admin interface on adminPort

	DrainDelay   time.Duration // time in which Envoy is unready but serves, before its listeners drain
	DrainTimeout time.Duration // maximum time in which listeners drain
}

// pod is the running program.
type pod struct {
	Options
	poll time.Duration // interval at which the certificate and the authority are checked
	log  *slog.Logger
}

// Run runs Envoy until ctx ends or this process gets SIGTERM or SIGINT, and returns when Envoy has drained. A second
// signal ends the process at once.
func Run(ctx context.Context, o Options, log *slog.Logger) error {
	return (&pod{Options: o, poll: 30 * time.Second, log: log}).run(ctx)
}

// run returns when Envoy has drained after a signal.
func (p *pod) run(ctx context.Context) error {
	lis, err := net.Listen("tcp", p.HealthListen)
	if err != nil {
		return fmt.Errorf("health port: %w; free it, or choose another with --health-listen", err)
	}
	stopping, stop := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	context.AfterFunc(stopping, stop) // a second signal then has its default effect
	socket := filepath.Join(p.StateDir, adminSocket)
	w := &watch{cluster: p.Cluster, admin: adminClient(socket), ready: readiness{socket: socket}}
	server := &http.Server{Handler: w.handler(), ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second,
		IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10}
	go func() { _ = server.Serve(lis) }()
	defer func() { _ = server.Close() }()

	keeper := p.keeper()
	if err := keeper.Start(stopping); err != nil {
		if stopping.Err() != nil {
			return nil // the signal came before the start
		}
		return err
	}
	names, err := serveNames(p.log)
	if err != nil {
		return err
	}
	defer func() { _ = names.Close() }()
	checks, err := agent.Start(agent.Config{Dir: p.StateDir, Log: p.log, Admin: socket, AbsentClaims: &w.absent,
		Logins: &w.logins, Reconnect: func() { w.askToReconnect(reconnectTime, p.log) }})
	if err != nil {
		return err
	}
	defer func() { _ = checks.Close() }()
	bootstrap := p.bootstrap(keeper, socket, checks.Socket, names.LocalAddr().(*net.UDPAddr).Port)
	crashes, err := crashlog.Open(filepath.Join(p.StateDir, "crashes.json"))
	if err != nil {
		return err
	}
	defer func() { _ = crashes.Close() }()
	child, err := p.prepare(bootstrap, crashes)
	if err != nil {
		return err
	}
	child.Env = append(child.Env, checks.Environment()...)
	if p.Admin {
		admin, err := serveAdmin(socket)
		if err != nil {
			return err
		}
		defer func() { _ = admin.Close() }()
	}
	work, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	go keeper.Run(work)
	go checks.Follow(work, bootstrap)
	sup := supervisor.New(func(format string, args ...any) { p.log.Warn(fmt.Sprintf(format, args...)) },
		func(map[string]int) {})
	sup.Keep(work, child)
	<-stopping.Done()
	_ = crashes.Close() // a kill during the drain is no crash
	p.log.Info("draining", "delay", p.DrainDelay.String(), "timeout", p.DrainTimeout.String())
	w.drain(p.DrainDelay, p.DrainTimeout, p.log)
	sup.Stop(child)
	return nil
}

func (p *pod) keeper() *enroll.Renewer {
	return &enroll.Renewer{Dir: filepath.Join(p.StateDir, "identity"), Log: p.log, Now: time.Now, Poll: p.poll,
		Client: &enroll.Client{Address: p.Certificates, ServerName: p.ServerName, Cluster: p.Cluster,
			Authority: p.Authority, Token: p.Token}}
}

func (p *pod) bootstrap(k *enroll.Renewer, socket, agentSocket string, nameServer int) xds.BootstrapConfig {
	families, err := ownFamilies()
	if err != nil { // as in a sandbox without netlink
		p.log.Warn("listeners will accept only IPv4", "err", err)
	}
	return xds.BootstrapConfig{
		NameServer: nameServer, Families: families, Zone: p.Zone, Node: p.Node, SameKernel: true,
		ProxyID: p.Pod, FleetCluster: xds.Identity{Cluster: p.Cluster, Namespace: p.Namespace,
			Gateway: p.Gateway}.Fleet(), XDSAddresses: p.XDS,
		AdminPath: socket, CertFile: k.CertFile(), KeyFile: k.KeyFile(), CAFile: k.TrustFile(), SecretsDir: k.Dir,
		ServerName: p.ServerName,
		Collector:  p.Collector, CollectorCluster: envoy.CollectorCluster,
		Connections: p.Connections, Memory: cgroup.MemoryLimit(cgroup.Own),
		Agent: agentSocket, AgentCluster: agent.Cluster,
	}
}

// prepare writes Envoy's configuration files, and returns its process.
func (p *pod) prepare(c xds.BootstrapConfig, crashes *crashlog.Log) (*supervisor.Process, error) {
	files, err := xds.SecretFiles(c)
	if err != nil {
		return nil, err
	}
	for name, content := range files {
		if err := atomicfile.WriteUnsynced(filepath.Join(c.SecretsDir, name), content, 0o644); err != nil {
			return nil, err
		}
	}
	file := filepath.Join(p.StateDir, crashlog.BootstrapFile)
	_ = os.Remove(c.AdminPath) // left by a killed Envoy
	child := &supervisor.Process{Name: "envoy", Path: p.Envoy, Dir: p.StateDir, Env: os.Environ(), Args: []string{
		"-c", file, "--disable-hot-restart", "--concurrency", fmt.Sprint(p.Concurrency), "--log-level", "warning",
		"--component-log-level", "misc:error", // else it warns of a new field once for each tenant
		"--drain-time-s", fmt.Sprint(max(1, int(p.DrainTimeout/time.Second))), "--drain-strategy", "immediate",
	}}
	return child, crashes.Supervise(child, c, func(err error) { p.log.Warn("cannot report a crash", "err", err) })
}

package replica

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/operate"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/view"
)

// serveAdmin starts the server of the admin port, which has no endpoints until openOnceLoaded.
func (r *replica) serveAdmin(at net.Listener) (port *admin.Server, stop func(), err error) {
	users, secure, err := r.protectAdmin()
	if err != nil {
		return nil, nil, err
	}
	port = admin.NewServer(users, r.log)
	port.Obstacle = r.membership.Obstacle
	server := &http.Server{Handler: port, TLSConfig: secure, ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout: time.Minute, MaxHeaderBytes: 64 << 10,
		ErrorLog: slog.NewLogLogger(r.log.Handler(), slog.LevelDebug)}
	if secure != nil { // it limits the TLS handshake too, for which the kubelet's probes wait this long on a slow node
		server.ReadHeaderTimeout = 30 * time.Second
	}
	limitConnections(server)
	go func() {
		if secure == nil {
			_ = server.Serve(at)
		} else {
			_ = server.ServeTLS(at, "", "")
		}
	}()
	return port, func() { _ = server.Close() }, nil
}

// protectAdmin returns the users of the home cluster and the TLS settings of the admin port, or neither outside of
// Kubernetes.
func (r *replica) protectAdmin() (admin.Users, *tls.Config, error) {
	if r.cfg.HomeNamespace == "" {
		return nil, nil, nil
	}
	to, err := kubeclient.InCluster()
	if err != nil {
		return nil, nil, err
	}
	users, err := installation.NewAuthorizer(to, r.cfg.Pod)
	if err != nil {
		return nil, nil, err
	}
	return users, r.peers.PublicServerConfig("h2", "http/1.1"), nil
}

// makeAdmin creates the parts that answer on the admin port.
func (r *replica) makeAdmin() {
	r.metrics.Watch(r.measureReplica, r.measureGroup)
	r.inspector = admin.Inspector{Store: r.db, Serving: r.pipe, Liveness: statuses.Liveness(r.membership),
		Open: r.keys.Key.Open}
	r.view = &view.Builder{Pod: r.cfg.Pod, ControllerNames: r.cfg.ControllerNames, Store: r.db, Pipeline: r.pipe,
		Registry: r.registry, Membership: r.membership, Statuses: r.statuses, Survey: &r.survey,
		Rollouts: r.queues.Rollouts, Describe: r.role.describe, Log: r.log}
	r.views = admin.Views{Compose: r.view.Compose, Following: r.membership.Following, Proxies: r.xds.Proxies,
		Changes: func() (served, news <-chan struct{}) { return r.pipe.NextStep(), r.statuses.News.Wait() }}
	r.makeOperator()
	r.journal = admin.OpenJournal(r.role.actions, r.db, r.membership.Require, r.log)
}

// makeOperator creates the parts that answer the requests of operators.
func (r *replica) makeOperator() {
	r.operator = &operate.Operator{Store: r.db, Pipeline: r.pipe, Registry: r.registry, Membership: r.membership,
		TouchFleet: r.statuses.TouchFleet}
	r.operator.Planner.Live, r.operator.Planner.Elsewhere = r.liveState, r.operator.PlanElsewhere
	r.restorer = &operate.Restorer{AtHome: r.cfg.atHome(), Key: r.keys.Key, Config: r.groupConfig,
		Marker: r.cfg.marker, Request: DataDir(r.cfg.DataDir).RequestRestore, Log: r.log}
}

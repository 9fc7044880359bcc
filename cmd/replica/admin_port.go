package replica

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/translate/record"
)

// serveAdmin starts the server of the admin port, which has no endpoints until openAdmin.
func (r *replica) serveAdmin(at net.Listener) (port *admin.Server, stop func(), err error) {
	users, secure, err := r.protectAdmin()
	if err != nil {
		return nil, nil, err
	}
	port = admin.NewServer(users, r.log)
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

// openAdmin registers the endpoints of the admin port, once the replica's state is loaded.
func (r *replica) openAdmin(port *admin.Server) {
	r.metrics.Watch(r.measureReplica, r.measureGroup)
	r.inspector = admin.Inspector{Store: r.db, Serving: r.pipe, Liveness: statuses.Liveness(r.membership)}
	r.views = admin.Views{Compose: r.view, Following: r.membership.Following, Proxies: r.xds.Proxies,
		Changes: func() (served, news <-chan struct{}) { return r.pipe.NextStep(), r.statuses.News.Wait() }}
	r.journal = admin.OpenJournal(r.role.actions, r.db, r.membership.Require, r.log)
	port.Open(r.adminTable(), r.journal)
}

// changeTimeout limits the wait for a change of an operator.
const changeTimeout = 5 * time.Second

// committing returns change as the function of an endpoint.
func committing[Q any](r *replica, change func(context.Context, Q) error) func(context.Context, Q) (admin.None, error) {
	return func(ctx context.Context, q Q) (admin.None, error) {
		return admin.None{}, r.accept(ctx, func(ctx context.Context) error { return change(ctx, q) })
	}
}

// accept calls a function that proposes what an operator wants, and gives its error an HTTP status.
func (r *replica) accept(ctx context.Context, change func(context.Context) error) error {
	if _, err := r.membership.Require(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	switch err := change(ctx); {
	case errors.As(err, new(unknownName)):
		return admin.Errorf(http.StatusConflict, "%w", err)
	case err != nil:
		return admin.Errorf(http.StatusServiceUnavailable, "%s (%w)", r.membership.NoLeader(), err)
	}
	return nil
}

// setFleet sets which proxies count for a Gateway in a directory of manifests; `fleetgate dev` calls it. It does not
// accept fleets that the leader provisions.
func (r *replica) setFleet(ctx context.Context, f api.FleetRequest) (none admin.None, err error) {
	if f.Name == "" || len(f.Name) > 1<<10 { // names of clusters, namespaces and Gateways are much shorter
		return none, admin.Errorf(http.StatusBadRequest,
			`the body must be {"name": "cluster/namespace/gateway", "proxies": ["..."]}`)
	}
	cluster, namespace, name := record.SplitName(f.Name)
	if c := r.registry.Get(cluster); c == nil || len(c.Dirs) == 0 {
		return none, admin.Errorf(http.StatusForbidden, "%q is not a Gateway in a directory of manifests: the proxies "+
			"of other Gateways are determined from their pods", f.Name)
	}
	return none, r.accept(ctx, func(ctx context.Context) error {
		if group.IsDryRun(ctx) {
			return nil
		}
		_, err := r.group.Propose(ctx, store.Command{Fleet: &store.Fleet{Name: f.Name, Proxies: f.Proxies}})
		if err == nil {
			r.statuses.TouchFleet(cluster, namespace, name)
		}
		return err
	})
}

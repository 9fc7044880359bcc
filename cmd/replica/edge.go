package replica

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/operate"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/remote"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
)

// edgeRole returns the role of an edge replica.
func (r *replica) edgeRole() role {
	c := &r.cfg
	e := &remote.Edge{Pod: c.Pod, Cluster: c.Clusters[0].Name, DataDir: c.DataDir, Group: c.EdgeOf, GroupCA: c.GroupCA,
		GroupToken: c.GroupToken, PeerCA: c.PeerCA, ProxyCA: c.ProxyCA, ProxyCAKey: c.ProxyCAKey, XDS: c.FleetXDS,
		Certificates: c.FleetCertificates, XDSListen: c.XDSListen, InPod: c.HomeNamespace != "", Home: c.home, Log: r.log}
	return role{
		membership: session.NoMembership(),
		openKeys:   keys.OpenOwn,
		openStore: func(context.Context) (records []*store.Record, err error) {
			r.db, records, err = e.Open(r.keys, r.statuses.Acks)
			return records, err
		},
		newIssuer: func(key *seal.Key) (*serving.Issuer, error) { return serving.OpenEdgeIssuer(c.DataDir, key) },
		watch:     func() (*standing.Monitor, func(), error) { return e.Monitor(), func() {}, nil },
		attach: func() {
			r.pipe.Load() // The copy holds one cluster, and its index can go back.
			e.Attach(r.pipe, r.registry)
			r.pods.InPods = func(string) bool { return true }
		},
		route:    func(pages *http.ServeMux, _ *enroll.Server) { e.Route(pages) },
		readyz:   e.Readyz,
		measure:  e.Measure,
		backup:   operate.NoBackup,
		describe: e.Describe,
		start: func(_ context.Context, run loop.Starter) error {
			run("checking for deleted pods", r.pods.Run)
			return e.Start(run)
		},
	}
}

// edgeProblems returns an error for each setting that an edge replica lacks.
func (c *Config) edgeProblems() []error {
	if c.EdgeOf == "" {
		return nil
	}
	var errs []error
	for name, value := range map[string]string{"group-ca": c.GroupCA, "proxy-ca-key": c.ProxyCAKey} {
		if value == "" {
			errs = append(errs, fmt.Errorf("--%s is missing: an edge replica needs it", name))
		}
	}
	if len(c.Clusters) != 1 || len(c.Clusters[0].Dirs) > 0 {
		errs = append(errs, errors.New("--edge-of: name exactly one --cluster, the one that this edge replica serves, "+
			"with its API server"))
	}
	return errs
}

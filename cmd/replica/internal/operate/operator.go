// Package operate carries out what operators ask of the group: draining, moving shards and leadership, rollbacks,
// backups, changes of member clusters, and the end of an upgrade. An Operator takes the requests on the admin port of
// any replica. Calls answers those that it passes on to the leader or to all replicas.
package operate

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/coming"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/planner"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/translate/record"
)

// An Operator answers the requests of operators that change the group. It exists from the start of a replica, and
// refuses them until the replica has joined.
type Operator struct {
	Store      *store.Store
	Pipeline   *serving.Pipeline
	Registry   *registry.Registry
	Membership *session.Membership
	Planner    planner.Handler
	// TouchFleet is called after the proxies that count for a Gateway have changed.
	TouchFleet func(cluster, namespace, name string)

	coming coming.Finder
}

// unknownName is the error for a request that names something that does not exist.
type unknownName struct{ error }

// changeTimeout limits the wait for a change of an operator.
const changeTimeout = 5 * time.Second

// accept calls a function that proposes what an operator wants, and gives its error an HTTP status.
func (o *Operator) accept(ctx context.Context, change func(context.Context, *session.Session) error) error {
	if _, err := o.Membership.Require(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	switch err := change(ctx, o.Membership.Session()); {
	case errors.As(err, new(unknownName)):
		return admin.Errorf(http.StatusConflict, "%w", err)
	case err != nil:
		return admin.Errorf(http.StatusServiceUnavailable, "%s (%w)", o.Membership.NoLeader(), err)
	}
	return nil
}

// SetFleet sets which proxies count for a Gateway in a directory of manifests; `fleetgate dev` calls it. It does not
// accept fleets that a writer provisions.
func (o *Operator) SetFleet(ctx context.Context, f api.FleetRequest) (none admin.None, err error) {
	if f.Name == "" || len(f.Name) > 1<<10 { // The names of clusters, namespaces and Gateways are much shorter.
		return none, admin.Errorf(http.StatusBadRequest,
			`the body must be {"name": "cluster/namespace/gateway", "proxies": ["..."]}`)
	}
	cluster, namespace, name := record.SplitName(f.Name)
	if c := o.Registry.Get(cluster); c == nil || len(c.Dirs) == 0 {
		return none, admin.Errorf(http.StatusForbidden, "%q is not a Gateway in a directory of manifests: the proxies "+
			"of other Gateways are determined from their pods", f.Name)
	}
	return none, o.accept(ctx, func(ctx context.Context, s *session.Session) error {
		if group.IsDryRun(ctx) {
			return nil
		}
		_, err := s.Group.Propose(ctx, store.Command{Fleet: &store.Fleet{Name: f.Name, Proxies: f.Proxies}})
		if err == nil {
			o.TouchFleet(cluster, namespace, name)
		}
		return err
	})
}

// ComingChanges returns what finishing the upgrade changes for the objects that this replica stores.
func (o *Operator) ComingChanges(context.Context) ([]api.ComingChange, error) {
	return o.coming.Find(o.Store, o.Pipeline.Assembled())
}

// Register passes a registration on to the leader. One that names no scope keeps the cluster's, like its
// other settings. That is decided here, because the leader cannot tell it from one for the whole cluster.
func (o *Operator) Register(ctx context.Context, q api.RegisterRequest) (api.ClusterAnswer, error) {
	if _, err := o.Membership.Require(); err != nil {
		return api.ClusterAnswer{}, err
	}
	var notes []string
	if known, _ := o.Store.Cluster(q.Cluster); !admin.Gives(ctx, "scope") && !known.Scope.Whole() {
		q.Scope = known.Scope
		notes = []string{"the request names no scope, so the cluster keeps its scope: " + known.Scope.String() +
			`; to use all of it, send "scope": {}, as this release's command line does`}
	}
	answer, err := ClusterCall[api.RegisterRequest]("register").OnLeader(o.Membership.Require)(ctx, q)
	answer.Notes = append(answer.Notes, notes...)
	return answer, err
}

// Package operate carries out operators' requests to the group: draining, moving shards and leadership, rollbacks,
// backups, changes of member clusters, and finishing an upgrade. An Operator receives the requests on the admin port of
// any replica. Calls handles the requests that the Operator forwards to the leader or to all replicas.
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
	"github.com/fleetgate/fleetgate/cmd/replica/internal/planner"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/upgradecheck"
	"github.com/fleetgate/fleetgate/translate/record"
)

// An Operator handles the operator requests that change the group. It exists as soon as a replica starts, but refuses
// requests until the replica has joined the group.
type Operator struct {
	Store      *store.Store
	Pipeline   *serving.Pipeline
	Registry   *registry.Registry
	Membership *session.Membership
	Planner    planner.Handler
	// TouchFleet is called after the list of a Gateway's expected proxies has changed.
	TouchFleet func(cluster, namespace, name string)

	upgradeChecks upgradecheck.Finder
}

// refusedError wraps the error for a request that cannot be carried out, usually because it names something that does
// not exist. It results in HTTP status 409.
type refusedError struct{ error }

// operatorChangeTimeout limits the wait for a change that an operator has requested.
const operatorChangeTimeout = 5 * time.Second

// runChange calls a function that proposes an operator's change to the Raft group. It checks that this replica has
// joined the group, applies operatorChangeTimeout, and adds an HTTP status to the function's error.
func (o *Operator) runChange(ctx context.Context, change func(context.Context, *session.Session) error) error {
	if _, err := o.Membership.RequireGroup(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, operatorChangeTimeout)
	defer cancel()
	switch err := change(ctx, o.Membership.Session()); {
	case errors.As(err, new(refusedError)):
		return admin.Errorf(http.StatusConflict, "%w", err)
	case err != nil:
		return admin.Errorf(http.StatusServiceUnavailable, "%s (%w)", o.Membership.ExplainNoLeader(), err)
	}
	return nil
}

// SetExpectedProxies sets the expected proxies of a Gateway in a directory of manifests; `fleetgate dev` calls it. It
// rejects fleets that Fleetgate provisions.
func (o *Operator) SetExpectedProxies(ctx context.Context, f api.FleetRequest) (none admin.None, err error) {
	if f.Name == "" || len(f.Name) > 1<<10 { // The names of clusters, namespaces and Gateways are much shorter.
		return none, admin.Errorf(http.StatusBadRequest,
			`the body must be {"name": "cluster/namespace/gateway", "proxies": ["..."]}`)
	}
	cluster, namespace, name := record.SplitName(f.Name)
	if c := o.Registry.Get(cluster); c == nil || len(c.Dirs) == 0 {
		return none, admin.Errorf(http.StatusForbidden, "%q is not a Gateway in a directory of manifests: the proxies "+
			"of other Gateways are determined from their pods", f.Name)
	}
	return none, o.runChange(ctx, func(ctx context.Context, s *session.Session) error {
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

// ComingChanges returns how finishing the upgrade would change the objects that this replica stores.
func (o *Operator) ComingChanges(context.Context) ([]api.ComingChange, error) {
	return o.upgradeChecks.Find(o.Store, o.Pipeline.Assembled())
}

// RegisterCluster forwards a cluster registration to the leader. If the request omits the scope, the cluster keeps its
// current scope, as with any other omitted setting. Register fills in the current scope before forwarding, because the
// leader cannot tell an omitted scope from an empty scope, which selects the whole cluster.
func (o *Operator) RegisterCluster(ctx context.Context, q api.RegisterRequest) (api.ClusterAnswer, error) {
	if _, err := o.Membership.RequireGroup(); err != nil {
		return api.ClusterAnswer{}, err
	}
	var notes []string
	if known, _ := o.Store.Cluster(q.Cluster); !admin.BodyHasField(ctx, "scope") && !known.Scope.Whole() {
		q.Scope = known.Scope
		notes = []string{"the request names no scope, so the cluster keeps its scope: " + known.Scope.String() +
			`; to use all of it, send "scope": {}, as this release's command line does`}
	}
	answer, err := ClusterCall[api.RegisterRequest]("register").ForwardToLeader(o.Membership.RequireGroup)(ctx, q)
	answer.Notes = append(answer.Notes, notes...)
	return answer, err
}

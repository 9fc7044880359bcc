package replica

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
)

// clusterCalls returns the leader's handlers for requests about member clusters, by the last element of the URL path.
// Only the leader can handle them, because it knows the configuration of all replicas.
func (r *replica) clusterCalls() map[string]func(context.Context, []byte) (api.ClusterAnswer, error) {
	return map[string]func(context.Context, []byte) (api.ClusterAnswer, error){
		"register": decoded(func(ctx context.Context, q api.RegisterRequest) (api.ClusterAnswer, error) {
			return r.registry.Register(ctx, q)
		}),
		"pause": decoded(func(ctx context.Context, q api.ClusterRequest) (api.ClusterAnswer, error) {
			return api.ClusterAnswer{}, r.registry.Pause(ctx, q.Cluster, true)
		}),
		"resume": decoded(func(ctx context.Context, q api.ClusterRequest) (api.ClusterAnswer, error) {
			return api.ClusterAnswer{}, r.registry.Pause(ctx, q.Cluster, false)
		}),
		"rotate": decoded(func(ctx context.Context, q api.ClusterRequest) (api.ClusterAnswer, error) {
			return api.ClusterAnswer{}, r.registry.Renew(ctx, q.Cluster)
		}),
		"check":  decoded(r.registry.Check),
		"losses": decoded(r.registry.Losses),
		"edge":   decoded(r.registrar.EdgeManifests),
		"voter":  decoded(r.registrar.VoterManifests),
		"remove": decoded(func(ctx context.Context, q api.ClusterRequest) (api.ClusterAnswer, error) {
			notes, err := r.registry.Remove(ctx, q.Cluster)
			return api.ClusterAnswer{Notes: notes}, err
		}),
	}
}

// requestRegistration passes a registration on to the leader. One that names no scope keeps the cluster's, like its
// other settings. That is decided here, because the leader cannot tell it from one for the whole cluster.
func (r *replica) requestRegistration(ctx context.Context, q api.RegisterRequest) (api.ClusterAnswer, error) {
	if _, err := r.membership.Require(); err != nil {
		return api.ClusterAnswer{}, err
	}
	var notes []string
	if known, _ := r.db.Cluster(q.Cluster); !admin.Gives(ctx, "scope") && !known.Scope.Whole() {
		q.Scope = known.Scope
		notes = []string{"the request names no scope, so the cluster keeps its scope: " + known.Scope.String() +
			`; to use all of it, send "scope": {}, as this release's command line does`}
	}
	answer, err := admin.OnLeader[api.RegisterRequest, api.ClusterAnswer](r.membership.Require,
		clusterCall("register"))(ctx, q)
	answer.Notes = append(answer.Notes, notes...)
	return answer, err
}

// decoded adapts a function to requests in JSON.
func decoded[Q any](f func(context.Context, Q) (api.ClusterAnswer, error)) func(context.Context,
	[]byte) (api.ClusterAnswer, error) {
	return func(ctx context.Context, body []byte) (api.ClusterAnswer, error) {
		var q Q
		if err := json.Unmarshal(body, &q); err != nil {
			return api.ClusterAnswer{}, errors.New("this version does not understand the request: use a fleetgate " +
				"command of the same version as the replicas")
		}
		return f(ctx, q)
	}
}

// clusterCall is the name of a call between replicas.
func clusterCall(action string) string { return action + "-cluster" }

// handleClusters registers the handlers of the leader for requests that reached another replica.
func (r *replica) handleClusters() {
	for action, do := range r.clusterCalls() {
		r.group.HandleAction(clusterCall(action), func(ctx context.Context, _ string, body []byte) ([]byte, error) {
			answer, err := do(ctx, body)
			if err != nil {
				return nil, err
			}
			return json.Marshal(answer)
		})
	}
}

package replica

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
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
		"edge":   decoded(r.edgeManifests),
		"voter":  decoded(r.voterManifests),
		"remove": decoded(func(ctx context.Context, q api.ClusterRequest) (api.ClusterAnswer, error) {
			notes, err := r.registry.Remove(ctx, q.Cluster)
			return api.ClusterAnswer{Notes: notes}, err
		}),
	}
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
		r.group.Handle(clusterCall(action), func(ctx context.Context, _ string, body []byte) ([]byte, error) {
			answer, err := do(ctx, body)
			if err != nil {
				return nil, err
			}
			return json.Marshal(answer)
		})
	}
}

// postCluster returns the handler of POST /v1/clusters/ACTION, which passes the request to the leader.
func (r *replica) postCluster(action string) http.HandlerFunc {
	return r.passToLeader(clusterCall(action))
}

// passToLeader returns a handler that passes a request, with its JSON if it is a POST, to a call of the leader.
func (r *replica) passToLeader(call string) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		var body json.RawMessage
		if req.Method == http.MethodPost && !readJSON(w, req, &body) {
			return
		}
		if r.follower != nil {
			http.Error(w, "this is an edge replica: use the context of the cluster where Fleetgate is installed",
				http.StatusConflict)
			return
		}
		if !r.joined() {
			http.Error(w, "this replica is not a member of the group yet", http.StatusServiceUnavailable)
			return
		}
		ctx, cancel := context.WithTimeout(req.Context(), time.Minute)
		defer cancel()
		answer, err := r.group.CallLeader(ctx, call, body)
		if errors.Is(err, group.ErrNoLeader) || errors.Is(err, group.ErrNotReached) {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(answer)
	}
}

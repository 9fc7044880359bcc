package operate

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
)

// ClusterCall returns the RPC for an action on a member cluster. The action is named by the last element of the admin
// request's URL path, such as "pause".
func ClusterCall[Q any](action string) call.Call[Q, api.ClusterAnswer] {
	return call.Call[Q, api.ClusterAnswer](action + "-cluster")
}

// registerClusterHandlers registers the handlers for requests about member clusters. These requests go only to the
// leader, because it knows the configuration of all replicas.
func (c *Calls) registerClusterHandlers(m call.Mux) {
	registerClusterHandler(m, "register", c.Registry.Register)
	registerClusterHandler(m, "pause", func(ctx context.Context, q api.ClusterRequest) (api.ClusterAnswer, error) {
		return api.ClusterAnswer{}, c.Registry.Pause(ctx, q.Cluster, true)
	})
	registerClusterHandler(m, "resume", c.Registry.Resume)
	registerClusterHandler(m, "rotate", func(ctx context.Context, q api.ClusterRequest) (api.ClusterAnswer, error) {
		return api.ClusterAnswer{}, c.Registry.RenewToken(ctx, q.Cluster)
	})
	registerClusterHandler(m, "label", c.Registry.ChangeLabels)
	registerClusterHandler(m, "check", c.Registry.Check)
	registerClusterHandler(m, "losses", c.Registry.Losses)
	registerClusterHandler(m, "edge", c.Registrar.EdgeManifests)
	registerClusterHandler(m, "voter", c.Registrar.VoterManifests)
	registerClusterHandler(m, "remove", func(ctx context.Context, q api.ClusterRemoveRequest) (api.ClusterAnswer, error) {
		if !q.Force && c.CheckRemoval != nil {
			if err := c.CheckRemoval(q.Cluster); err != nil {
				return api.ClusterAnswer{}, err
			}
		}
		notes, err := c.Registry.Remove(ctx, q.Cluster)
		return api.ClusterAnswer{Notes: notes}, err
	})
}

// registerClusterHandler registers f as the handler for an action. It decodes the request itself, so that it can tell
// the operator what to do if decoding fails.
func registerClusterHandler[Q any](m call.Mux, action string, f func(context.Context, Q) (api.ClusterAnswer, error)) {
	ClusterCall[json.RawMessage](action).HandleAction(m,
		func(ctx context.Context, body json.RawMessage) (api.ClusterAnswer, error) {
			var q Q
			if err := json.Unmarshal(body, &q); err != nil {
				return api.ClusterAnswer{}, errors.New("this version does not understand the request: use a fleetgate " +
					"command of the same version as the replicas")
			}
			return f(ctx, q)
		})
}

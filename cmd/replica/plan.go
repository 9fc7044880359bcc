package replica

import (
	"net/http"

	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/planner"
	"github.com/fleetgate/fleetgate/translate/assemble"
)

func (r *replica) planEndpoint() admin.Endpoint {
	handler := admin.Raw("application/json", planner.Handler(r.liveState)).Answering(plan.Result{})
	return admin.Endpoint{Route: "POST /v1/plan", Needs: admin.Operate, Serial: true,
		About: "What a change would do, for [`fleetgate plan`](plan.md). It writes nothing, and is authorized as " +
			"`GET /v1/explain`. The body is the change in JSON, followed by the requests of a log.",
		Handler: r.inspector.CaughtUp(handler), Parameters: admin.Parameters{admin.IndexParameter}}
}

// liveState returns what a plan for a member cluster starts from.
func (r *replica) liveState(cluster string) (live planner.Live, err error) {
	source, read := r.registry.Source(cluster), false
	if s := r.membership.Session(); s != nil && source != nil {
		live.Objects, read = s.Manager.Objects(cluster)
	}
	if !read || !r.registry.IsFollowing(cluster) || !r.pipe.IsComplete(cluster) {
		return live, planner.Errorf(http.StatusServiceUnavailable,
			"this replica does not have the present objects of a cluster %q: see fleetgate status", cluster)
	}
	live.Compiler, live.Records = r.membership.Session().Manager.CompilerConfig(cluster), r.pipe.Assembled().Copy(cluster)
	live.Open, live.Home, live.Order = r.keys.Key.Open, r.statuses.State.Globals.Home(), r.cfg.RolloutOrder
	live.Everything = func() assemble.Records { return r.pipe.Assembled().Copy("") }
	if s, ok := source.(*kube.Source); ok {
		live.Read = s.Read
	}
	return live, nil
}

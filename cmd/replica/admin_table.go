package replica

import (
	"context"
	"net/http"
	"net/http/pprof"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/drains"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/operate"
)

// adminTable returns all endpoints of the admin port. After a change, run `make docs`.
func (r *replica) adminTable() []admin.Endpoint {
	return slices.Concat(r.processEndpoints(), r.readingEndpoints(), r.groupEndpoints(), r.clusterEndpoints(),
		r.consoleEndpoints())
}

// processEndpoints are about this process.
func (r *replica) processEndpoints() []admin.Endpoint {
	text := func(h http.HandlerFunc) admin.Handler { return admin.Raw("text/plain", h) }
	profile := func(h http.HandlerFunc) admin.Handler { return admin.Raw("application/octet-stream", h) }
	seconds := admin.Parameters{{Name: "seconds", Type: admin.Integer, About: "how long to record"}}
	return []admin.Endpoint{
		{Route: "GET /livez", Needs: admin.Probe, About: "200 while the process runs.", Handler: text(admin.Alive)},
		{Route: "GET /healthz", Needs: admin.Probe, About: "The same as `/livez`.", Handler: text(admin.Alive)},
		{Route: "GET /readyz", Needs: admin.Probe, Handler: text(r.role.readyz),
			About: "200 once it has caught up and has its vote, if any, else 503. It stays ready without a leader."},
		{Route: "GET /metrics", Needs: admin.View, About: "[Metrics](metrics.md) for Prometheus.",
			Handler: text(r.metrics.Handler().ServeHTTP)},
		{Route: "GET /v1/openapi.json", Needs: admin.View, About: "This API, described in OpenAPI 3.0.",
			Handler: admin.Get(func(context.Context) (admin.Object, error) {
				return admin.OpenAPI(r.adminTable()), nil
			})},
		{Route: "GET /debug/pprof/", Needs: admin.Operate, Handler: profile(pprof.Index),
			About: "The profiles of the Go runtime, for `go tool pprof`."},
		{Route: "GET /debug/pprof/profile", Needs: admin.Operate, About: "A CPU profile.", Parameters: seconds,
			Handler: profile(pprof.Profile)},
		{Route: "GET /debug/pprof/trace", Needs: admin.Operate, About: "An execution trace.", Parameters: seconds,
			Handler: profile(pprof.Trace)},
	}
}

// Parameters that several endpoints have.
var (
	inCluster   = admin.Parameter{Name: "cluster", About: "only this member cluster"}
	inNamespace = admin.Parameter{Name: "namespace", About: "only this namespace"}
	ofKind      = admin.Parameter{Name: "kind", About: "only this kind, such as HTTPRoute"}
	withName    = admin.Parameter{Name: "name", About: "only objects with this name"}
	nextPage    = admin.Parameter{Name: "continue", About: "the token of the next page"}
)

// readingEndpoints show what is stored and served.
func (r *replica) readingEndpoints() []admin.Endpoint {
	return []admin.Endpoint{
		{Route: "GET /v1/view", Needs: admin.View, Handler: r.views.Handler(),
			About: "All that the lists and `status` show. With `If-None-Match` and the last ETag, an unchanged " +
				"view is 304.",
			Parameters: admin.Parameters{
				{Name: "only", About: "none, gateways, listenersets, routes or policies"},
				inCluster, inNamespace, withName,
				{Name: "selector", About: "only objects whose labels match, as in kubectl"},
				{Name: "omitlive", Type: admin.Boolean, About: "only count the routes that are live"},
				{Name: "specs", Type: admin.Boolean, About: "add the hashes of specs"},
				{Name: "fresh", Type: admin.Boolean, About: "ask the clusters for newer versions; needs a name"},
				{Name: "limit", Type: admin.Integer, About: "the most objects on a page; default: all"}, nextPage}},
		{Route: "GET /v1/hash", Needs: admin.View, Handler: admin.Get(r.inspector.Hash),
			About: "The applied `index`, and a `hash` of this replica's store at that index."},
		{Route: "GET /v1/history", Needs: admin.Operate, About: "Changes and operators' actions, newest first.",
			Serial: true, Handler: admin.Paged(api.ParseHistoryQuery, r.inspector.History),
			Parameters: admin.Parameters{inCluster, inNamespace, ofKind, withName,
				{Name: "host", About: "only what may serve this host, and what that refers to"},
				{Name: "actions", Type: admin.Boolean, About: "only the actions of operators"},
				{Name: "since", Type: admin.Time, About: "only entries from this time on"},
				{Name: "limit", Type: admin.Integer, About: "the most entries on a page; at most and by default 5000"},
				nextPage}},
		{Route: "GET /v1/drift", Needs: admin.Operate, About: "What differs between member clusters.",
			Serial: true, Handler: r.inspector.CaughtUp(admin.Query(api.ParseHistoryQuery, r.inspector.Drift)),
			Parameters: admin.Parameters{inNamespace, ofKind, withName, admin.IndexParameter}},
		{Route: "GET /v1/config", Needs: admin.Operate, About: "The Envoy resources of a Gateway, without secrets.",
			Serial: true, Handler: r.inspector.CaughtUp(admin.Query(api.ParseConfigQuery, r.inspector.Config)),
			Parameters: admin.Parameters{
				{Name: "fleet", Required: true, About: "the Gateway, as CLUSTER/NAMESPACE/NAME"},
				{Name: "type", About: "only this type, such as `cluster`"},
				{Name: "name", About: "only resources whose name contains this"},
				{Name: "brief", Type: admin.Boolean, About: "leave out their content"},
				admin.IndexParameter}},
		r.planEndpoint(),
		{Route: "GET /v1/explain", Needs: admin.Operate, About: "Which route answers a request.",
			Serial: true, Handler: r.inspector.CaughtUp(admin.Query(api.ParseExplainQuery,
				r.survey.Explaining(r.inspector.Explain))),
			Parameters: admin.Parameters{
				{Name: "url", Required: true, About: "of the request"},
				{Name: "method", About: "of the request; default: GET"},
				{Name: "header", Type: admin.Strings, About: "of the request, as NAME: VALUE"},
				{Name: "from", About: "the client's IP address"},
				inCluster, inNamespace, {Name: "gateway", About: "only Gateways with this name"},
				admin.IndexParameter}},
	}
}

// groupEndpoints operate the group.
func (r *replica) groupEndpoints() []admin.Endpoint {
	route := []string{"cluster", "namespace", "kind", "name"}
	levels := admin.LogLevels{Own: r.logLevel, Pod: r.cfg.Pod, Member: r.membership.Require,
		Replicas: r.operator.ReplicaIDs}
	return []admin.Endpoint{
		{Route: "POST /v1/rollback", Needs: admin.Operate, Requires: route,
			About:   "Serves an earlier version of a route, or ends that.",
			Handler: admin.Change(r.operator.RollBack, admin.RecordedByTheStore)},
		{Route: "POST /v1/rollback/preview", Needs: admin.Operate, Requires: route,
			About:   "What a rollback would serve.",
			Handler: admin.Inquiry(r.operator.PreviewRollback)},
		{Route: "POST /v1/deletions/release", Needs: admin.Operate, Requires: []string{"cluster", "ids"},
			About:   "Confirms deletions that are held back.",
			Handler: admin.Change(r.operator.ConfirmDeletions, admin.Released)},
		{Route: "POST /v1/shards/place", Needs: admin.Operate, Requires: []string{"shard"},
			Handler: admin.Change(r.operator.Place, admin.Placed),
			About:   "Moves a shard to a replica, or lets the leader choose."},
		{Route: "POST /v1/replicas/drain", Needs: admin.Operate, Requires: []string{"replica", "drained"},
			Handler: admin.Change(r.operator.Drain, admin.Drained),
			About:   "Moves all shards away from a replica, or ends that."},
		{Route: "POST /v1/replicas/transfer", Needs: admin.Operate, Requires: []string{"replica"},
			About:   "Makes another replica the leader.",
			Handler: admin.Change(r.operator.Transfer, admin.Transferred)},
		{Route: "GET /v1/upgrade/changes", Needs: admin.View, Serial: true, Handler: admin.Get(r.operator.ComingChanges),
			About: "The objects that are answered differently once the upgrade is [finished](upgrade.md#finish)."},
		{Route: "POST /v1/upgrade/finish", Needs: admin.Operate, About: "Raises the [format level](formats.md).",
			Handler: admin.Change(operate.FinishCall.OnLeader(r.membership.Require),
				admin.Finished)},
		{Route: "POST /v1/fleets", Needs: admin.Operate, Requires: []string{"name"},
			Handler: admin.Change(r.operator.SetFleet, admin.FleetSet),
			About:   "Names the proxies of a Gateway in a directory of manifests, for `fleetgate dev`."},
		{Route: "GET /v1/log-level", Needs: admin.Operate, About: "The log level of each replica.",
			Handler: admin.Get(levels.List)},
		{Route: "POST /v1/log-level", Needs: admin.Operate, Requires: []string{"level"},
			About:   "Sets the log level of one replica, or of all.",
			Handler: admin.Change(levels.Set, admin.LogLevelSet)},
		{Route: "GET /v1/keys", Needs: admin.Operate, About: "The group's [keys](keys.md), and how far a rotation is.",
			Parameters: admin.Parameters{{Name: "index", Type: admin.Integer,
				About: "has no effect, because the leader answers"}},
			Handler: admin.Get(func(ctx context.Context) ([]api.Key, error) {
				return keys.ListCall.OnLeader(r.membership.Require)(ctx, call.Empty{})
			})},
		{Route: "POST /v1/keys/rotate", Needs: admin.Operate, Requires: []string{"name", "fingerprint"},
			About: "Begins the rotation of a key.",
			Handler: admin.Change(keys.RotateCall.OnLeader(r.membership.Require),
				admin.KeyRotated)},
		// A backup is a POST because a permission to read pages must not give the group's keys.
		{Route: "POST /v1/backup", Needs: admin.Operate, Serial: true,
			Handler: admin.Download(r.role.backup, admin.BackedUp),
			About:   "Returns the archive of a [backup](backup.md), with the group's keys."},
		{Route: "POST /v1/restore", Needs: admin.Operate,
			About:   "Gives a new installation the store of the archive in the body.",
			Handler: admin.Upload(r.restorer.Restore, admin.Restored, func() { r.stopFor(group.ErrRecover) })},
	}
}

// clusterEndpoints are about member clusters.
func (r *replica) clusterEndpoints() []admin.Endpoint {
	m := r.membership.Require
	return []admin.Endpoint{
		{Route: "POST /v1/clusters/register", Needs: admin.Operate, Requires: []string{"cluster"},
			About:   "Registers a member cluster, or changes its registration. Without `scope`, that stays as it is.",
			Handler: admin.Change(r.operator.Register, admin.Registered)},
		clusterChange(m, "pause", "Stops applying the changes of a member cluster.", admin.OnCluster("paused")),
		clusterChange(m, "resume", "Ends the pause of a member cluster.", admin.OnCluster("resumed")),
		{Route: "POST /v1/clusters/drain", Needs: admin.Operate, Requires: []string{"cluster", "percent"},
			About:   "[Drains](drain.md) a member cluster by a percentage; 0 ends that.",
			Handler: admin.Change(drains.DrainCall.OnLeader(m), admin.ClusterDrained)},
		{Route: "POST /v1/clusters/drain-progress", Needs: admin.Operate, Requires: []string{"cluster"},
			About:   "How many proxies have acknowledged a drain, and what they have sent to the cluster.",
			Handler: admin.Inquiry(drains.ProgressCall.OnLeader(m))},
		clusterChange(m, "label", "Sets and removes labels of a member cluster.", admin.ClusterLabelled),
		clusterChange(m, "rotate", "Replaces the token of a member cluster.", admin.OnCluster("replaced its token")),
		clusterChange(m, "remove", "Removes a member cluster and its Envoys.", admin.OnCluster("removed")),
		clusterChange(m, "edge", "Returns the manifests of edge replicas.", admin.EdgeRequested),
		clusterChange(m, "voter", "Returns the manifests of a voter.", admin.VoterRequested),
		clusterInquiry[api.ClusterRequest](m, "check", "Checks a member cluster."),
		clusterInquiry[api.LossesRequest](m, "losses", "What a removal or a new scope would end."),
	}
}

func clusterChange[Q any](m admin.Membership, action, about string, describe func(Q) admin.Action) admin.Endpoint {
	return admin.Endpoint{Route: "POST /v1/clusters/" + action, Needs: admin.Operate, About: about,
		Requires: []string{"cluster"},
		Handler:  admin.Change(operate.ClusterCall[Q](action).OnLeader(m), describe)}
}

func clusterInquiry[Q any](m admin.Membership, action, about string) admin.Endpoint {
	return admin.Endpoint{Route: "POST /v1/clusters/" + action, Needs: admin.Operate, About: about,
		Requires: []string{"cluster"},
		Handler:  admin.Inquiry(operate.ClusterCall[Q](action).OnLeader(m))}
}

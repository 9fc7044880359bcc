package replica

import (
	"context"
	"net/http"
	"net/http/pprof"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
	"github.com/fleetgate/fleetgate/cmd/internal/policyview"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/drains"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/hosts"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/operate"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/policies"
)

// adminTable returns all endpoints of the admin port. After changing an endpoint, run `make docs` to regenerate the API
// reference.
func (r *replica) adminTable() []admin.Endpoint {
	return slices.Concat(r.processEndpoints(), r.queryEndpoints(), r.groupEndpoints(), r.clusterEndpoints(),
		hostEndpoints(r.membership.RequireGroup), r.consoleEndpoints())
}

// processEndpoints returns the endpoints for this process: probes, metrics, profiles and the OpenAPI description.
func (r *replica) processEndpoints() []admin.Endpoint {
	text := func(h http.HandlerFunc) admin.Handler { return admin.Raw("text/plain", h) }
	profile := func(h http.HandlerFunc) admin.Handler { return admin.Raw("application/octet-stream", h) }
	seconds := admin.Parameters{{Name: "seconds", Type: admin.Integer, Doc: "how long to record"}}
	return []admin.Endpoint{
		{Route: "GET /livez", Role: admin.Probe, Doc: "200 while the process runs.", Handler: text(admin.ServeLiveness)},
		{Route: "GET /healthz", Role: admin.Probe, Doc: "The same as `/livez`.", Handler: text(admin.ServeLiveness)},
		{Route: "GET /readyz", Role: admin.Probe, Handler: text(r.role.readyz),
			Doc: "200 once it has caught up and has its vote, if any, else 503. It stays ready without a leader."},
		{Route: "GET /metrics", Role: admin.View, Doc: "[Metrics](metrics.md) for Prometheus.",
			Handler: text(r.metrics.Handler().ServeHTTP)},
		{Route: "GET /v1/openapi.json", Role: admin.View, Doc: "This API, described in OpenAPI 3.0.",
			Handler: admin.Get(func(context.Context) (admin.Object, error) {
				return admin.OpenAPI(r.adminTable()), nil
			})},
		{Route: "GET /debug/pprof/", Role: admin.Operate, Handler: profile(pprof.Index),
			Doc: "The profiles of the Go runtime, for `go tool pprof`."},
		{Route: "GET /debug/pprof/profile", Role: admin.Operate, Doc: "A CPU profile.", Parameters: seconds,
			Handler: profile(pprof.Profile)},
		{Route: "GET /debug/pprof/trace", Role: admin.Operate, Doc: "An execution trace.", Parameters: seconds,
			Handler: profile(pprof.Trace)},
	}
}

// These query parameters are shared by several endpoints.
var (
	clusterParam   = admin.Parameter{Name: "cluster", Doc: "only this member cluster"}
	namespaceParam = admin.Parameter{Name: "namespace", Doc: "only this namespace"}
	kindParam      = admin.Parameter{Name: "kind", Doc: "only this kind, such as HTTPRoute"}
	nameParam      = admin.Parameter{Name: "name", Doc: "only objects with this name"}
	continueParam  = admin.Parameter{Name: "continue", Doc: "the token of the next page"}
)

// queryEndpoints returns the read-only endpoints that show the stored and served configuration.
func (r *replica) queryEndpoints() []admin.Endpoint {
	return []admin.Endpoint{
		{Route: "GET /v1/view", Role: admin.View, Handler: r.views.Handler(),
			Doc: "All that the lists and `status` show. With `If-None-Match` and the last ETag, an unchanged " +
				"view is 304.",
			Parameters: admin.Parameters{
				{Name: "only", Doc: "none, gateways, listenersets, routes or policies"},
				clusterParam, namespaceParam, nameParam,
				{Name: "selector", Doc: "only objects whose labels match, as in kubectl"},
				{Name: "omitlive", Type: admin.Boolean, Doc: "only count the routes that are live"},
				{Name: "specs", Type: admin.Boolean, Doc: "add the hashes of specs"},
				{Name: "fresh", Type: admin.Boolean, Doc: "ask the clusters for newer versions; needs a name"},
				{Name: "limit", Type: admin.Integer, Doc: "the most objects on a page; default: all"}, continueParam}},
		{Route: "GET /v1/hash", Role: admin.View, Handler: admin.Get(r.inspector.Hash),
			Doc: "The applied `index`, and a `hash` of this replica's store at that index."},
		{Route: "GET /v1/history", Role: admin.Inspect, Doc: "Changes and operators' actions, newest first.",
			OneAtATime: true, Handler: admin.Paged(api.ParseHistoryQuery, r.inspector.History),
			Parameters: admin.Parameters{clusterParam, namespaceParam, kindParam, nameParam,
				{Name: "host", Doc: "only what may serve this host, and what that refers to"},
				{Name: "actions", Type: admin.Boolean, Doc: "only the actions of operators"},
				{Name: "since", Type: admin.Time, Doc: "only entries from this time on"},
				{Name: "limit", Type: admin.Integer, Doc: "the most entries on a page; at most and by default 5000"},
				continueParam}},
		{Route: "GET /v1/drift", Role: admin.Inspect, Doc: "What differs between member clusters.",
			OneAtATime: true, Handler: r.inspector.WaitForIndex(admin.Query(api.ParseHistoryQuery, r.inspector.Drift)),
			Parameters: admin.Parameters{namespaceParam, kindParam, nameParam, admin.IndexParameter}},
		{Route: "GET /v1/config", Role: admin.Operate, Doc: "The Envoy resources of a Gateway, without secrets.",
			OneAtATime: true, Handler: r.inspector.WaitForIndex(admin.Query(api.ParseConfigQuery, r.inspector.Config)),
			Parameters: admin.Parameters{
				{Name: "fleet", Required: true, Doc: "the Gateway, as CLUSTER/NAMESPACE/NAME"},
				{Name: "type", Doc: "only this type, such as `cluster`"},
				{Name: "name", Doc: "only resources whose name contains this"},
				{Name: "brief", Type: admin.Boolean, Doc: "leave out their content"},
				admin.IndexParameter}},
		{Route: "GET /v1/policy", Role: admin.Inspect, OneAtATime: true,
			Doc:     "A policy with its spec and conditions, where it is in force, and how many requests it has refused.",
			Handler: admin.Query(policyview.ParseQuery, policies.ShowCall.ForwardToLeader(r.membership.RequireGroup)),
			Parameters: admin.Parameters{
				{Name: "cluster", Required: true, Doc: "of the policy"},
				{Name: "kind", Required: true, Doc: "such as AccessPolicy"},
				{Name: "namespace", Required: true, Doc: "of the policy"},
				{Name: "name", Required: true, Doc: "of the policy"}}},
		r.planEndpoint(),
		{Route: "GET /v1/explain", Role: admin.Inspect, Doc: "Which route answers a request.",
			OneAtATime: true, Handler: r.inspector.WaitForIndex(admin.Query(api.ParseExplainQuery,
				r.survey.WrapExplainer(r.inspector.Explain))),
			Parameters: admin.Parameters{
				{Name: "url", Required: true, Doc: "of the request"},
				{Name: "method", Doc: "of the request; default: GET"},
				{Name: "header", Type: admin.Strings, Doc: "of the request, as NAME: VALUE"},
				{Name: "from", Doc: "the client's IP address"},
				clusterParam, namespaceParam, {Name: "gateway", Doc: "only Gateways with this name"},
				admin.IndexParameter}},
	}
}

// groupEndpoints returns the endpoints that administer the group of replicas.
func (r *replica) groupEndpoints() []admin.Endpoint {
	route := []string{"cluster", "namespace", "kind", "name"}
	levels := admin.LogLevels{Local: r.logLevel, Pod: r.cfg.Pod, Membership: r.membership.RequireGroup,
		Replicas: r.operator.ReplicaIDs}
	return []admin.Endpoint{
		{Route: "POST /v1/rollback", Role: admin.Operate, RequiredFields: route,
			Doc:     "Serves an earlier version of a route, or ends that.",
			Handler: admin.Mutation(r.operator.RollBack, admin.DescribeRollback)},
		{Route: "POST /v1/rollback/preview", Role: admin.Operate, RequiredFields: route,
			Doc:     "What a rollback would serve.",
			Handler: admin.ReadOnlyPost(r.operator.PreviewRollback)},
		{Route: "POST /v1/deletions/release", Role: admin.Operate, RequiredFields: []string{"cluster", "ids"},
			Doc:     "Confirms deletions that are held back.",
			Handler: admin.Mutation(r.operator.ConfirmDeletions, admin.DescribeDeletionRelease)},
		{Route: "POST /v1/shards/place", Role: admin.Operate, RequiredFields: []string{"shard"},
			Handler: admin.Mutation(r.operator.PlaceShard, admin.DescribeShardPlacement),
			Doc:     "Moves a shard to a replica, or lets the leader choose."},
		{Route: "POST /v1/replicas/drain", Role: admin.Operate, RequiredFields: []string{"replica", "drained"},
			Handler: admin.Mutation(r.operator.DrainReplica, admin.DescribeReplicaDrain),
			Doc:     "Moves all shards away from a replica, or ends that."},
		{Route: "POST /v1/replicas/transfer", Role: admin.Operate, RequiredFields: []string{"replica"},
			Doc:     "Makes another replica the leader.",
			Handler: admin.Mutation(r.operator.TransferLeadership, admin.DescribeLeaderTransfer)},
		{Route: "GET /v1/upgrade/changes", Role: admin.View, OneAtATime: true, Handler: admin.Get(r.operator.ComingChanges),
			Doc: "The objects that are answered differently once the upgrade is [finished](upgrade.md#finish)."},
		{Route: "POST /v1/upgrade/finish", Role: admin.Operate, Doc: "Raises the [format level](formats.md).",
			Handler: admin.Mutation(operate.FinishUpgradeCall.ForwardToLeader(r.membership.RequireGroup),
				admin.DescribeUpgradeFinish)},
		{Route: "POST /v1/fleets", Role: admin.Operate, RequiredFields: []string{"name"},
			Handler: admin.Mutation(r.operator.SetExpectedProxies, admin.DescribeFleetChange),
			Doc:     "Names the proxies of a Gateway in a directory of manifests, for `fleetgate dev`."},
		{Route: "GET /v1/log-level", Role: admin.Operate, Doc: "The log level of each replica.",
			Handler: admin.Get(levels.List)},
		{Route: "POST /v1/log-level", Role: admin.Operate, RequiredFields: []string{"level"},
			Doc:     "Sets the log level of one replica, or of all.",
			Handler: admin.Mutation(levels.Set, admin.DescribeLogLevel)},
		{Route: "GET /v1/keys", Role: admin.Operate, Doc: "The group's [keys](keys.md), and how far a rotation is.",
			Parameters: admin.Parameters{{Name: "index", Type: admin.Integer,
				Doc: "has no effect, because the leader answers"}},
			Handler: admin.Get(func(ctx context.Context) ([]api.Key, error) {
				return keys.ListCall.ForwardToLeader(r.membership.RequireGroup)(ctx, call.Empty{})
			})},
		{Route: "POST /v1/keys/rotate", Role: admin.Operate, RequiredFields: []string{"name", "fingerprint"},
			Doc: "Begins the rotation of a key.",
			Handler: admin.Mutation(keys.RotateCall.ForwardToLeader(r.membership.RequireGroup),
				admin.DescribeKeyRotation)},
		// Backup is a POST so that permission to GET pages does not give access to the group's keys.
		{Route: "POST /v1/backup", Role: admin.Operate, OneAtATime: true,
			Handler: admin.Download(r.role.backup, admin.DescribeBackup),
			Doc:     "Returns the archive of a [backup](backup.md), with the group's keys."},
		{Route: "POST /v1/restore", Role: admin.Operate,
			Doc:     "Gives a new installation the store of the archive in the body.",
			Handler: admin.Upload(r.restorer.Restore, admin.RestoreAction, func() { r.stopFor(group.ErrRecover) })},
	}
}

// clusterEndpoints returns the endpoints that manage member clusters.
func (r *replica) clusterEndpoints() []admin.Endpoint {
	m := r.membership.RequireGroup
	return []admin.Endpoint{
		{Route: "POST /v1/clusters/register", Role: admin.Operate, RequiredFields: []string{"cluster"},
			Doc:     "Registers a member cluster, or changes its registration. Without `scope`, that stays as it is.",
			Handler: admin.Mutation(r.operator.RegisterCluster, admin.DescribeRegistration)},
		clusterMutationEndpoint(m, "pause", "Stops applying the changes of a member cluster.",
			admin.DescribeClusterAction("paused")),
		clusterMutationEndpoint(m, "resume", "Ends the pause of a member cluster, or accepts its new UID.",
			admin.DescribeClusterResumption),
		{Route: "POST /v1/clusters/drain", Role: admin.Operate, RequiredFields: []string{"cluster", "percent"},
			Doc:     "[Drains](drain.md) a member cluster by a percentage; 0 ends that.",
			Handler: admin.Mutation(drains.DrainCall.ForwardToLeader(m), admin.DescribeClusterDrain)},
		{Route: "POST /v1/clusters/drain-progress", Role: admin.Operate, RequiredFields: []string{"cluster"},
			Doc:     "How many proxies have acknowledged a drain, and what they have sent to the cluster.",
			Handler: admin.ReadOnlyPost(drains.ProgressCall.ForwardToLeader(m))},
		clusterMutationEndpoint(m, "label", "Sets and removes labels of a member cluster.", admin.DescribeClusterLabels),
		clusterMutationEndpoint(m, "rotate", "Replaces the token of a member cluster.",
			admin.DescribeClusterAction("replaced its token")),
		clusterMutationEndpoint(m, "remove", "Removes a member cluster and its Envoys.", admin.DescribeClusterRemoval),
		clusterMutationEndpoint(m, "edge", "Returns the manifests of edge replicas.", admin.DescribeEdgeRequest),
		clusterMutationEndpoint(m, "voter", "Returns the manifests of a voter.", admin.DescribeVoterRequest),
		clusterQueryEndpoint[api.ClusterRequest](m, "check", "Checks a member cluster."),
		clusterQueryEndpoint[api.LossesRequest](m, "losses", "What a removal or a new scope would end."),
	}
}

// hostEndpoints returns the endpoints about hostnames.
func hostEndpoints(m admin.Membership) []admin.Endpoint {
	const maxPruneBytes = 16 << 20 // enough for 60,000 hostnames of the greatest length
	return []admin.Endpoint{
		{Route: "GET /v1/hosts", Role: admin.Inspect, OneAtATime: true,
			Doc:     "A page of the hostnames of all routes, by name, with their state in [DNS](dns.md).",
			Handler: admin.Query(hostview.ParseListQuery, hosts.ListCall.ForwardToLeader(m)),
			Parameters: admin.Parameters{{Name: "q", Doc: "only hostnames that contain this"}, clusterParam,
				{Name: "problems", Type: admin.Boolean, Doc: "only hostnames with a problem in DNS"},
				{Name: "limit", Type: admin.Integer, Doc: "the most hostnames on a page; at most and by default 1000"},
				continueParam}},
		{Route: "GET /v1/host", Role: admin.Inspect, OneAtATime: true,
			Doc:     "A [hostname](console.md#hostnames) with its Gateways, records and rates, and what differs.",
			Handler: admin.Query(hostview.ParseQuery, hosts.ShowCall.ForwardToLeader(m)),
			Parameters: admin.Parameters{
				{Name: "name", Required: true, Doc: "a hostname, a wildcard, or * for routes without a hostname"}}},
		{Route: "POST /v1/hosts/prune", Role: admin.Operate, MaxBodyBytes: maxPruneBytes,
			Doc:     "Deletes the records of unused hostnames at once. The body must name them all; a dry run lists them.",
			Handler: admin.Mutation(hosts.PruneCall.ForwardToLeader(m), hosts.DescribePrune)},
	}
}

func clusterMutationEndpoint[Q any](m admin.Membership, action, about string,
	describe func(Q) admin.Action) admin.Endpoint {
	return admin.Endpoint{Route: "POST /v1/clusters/" + action, Role: admin.Operate, Doc: about,
		RequiredFields: []string{"cluster"},
		Handler:        admin.Mutation(operate.ClusterCall[Q](action).ForwardToLeader(m), describe)}
}

func clusterQueryEndpoint[Q any](m admin.Membership, action, about string) admin.Endpoint {
	return admin.Endpoint{Route: "POST /v1/clusters/" + action, Role: admin.Operate, Doc: about,
		RequiredFields: []string{"cluster"},
		Handler:        admin.ReadOnlyPost(operate.ClusterCall[Q](action).ForwardToLeader(m))}
}

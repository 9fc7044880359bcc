package replica

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/console"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/rates"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/survey"
)

// consoleEndpoints returns the endpoint for the console's files, and the endpoints that only the console and `fleetgate
// route show` use.
func (r *replica) consoleEndpoints() []admin.Endpoint {
	subject := admin.Parameters{
		{Name: "cluster", Required: true, Doc: "of the object"},
		{Name: "kind", Required: true, Doc: "Gateway, or the kind of a route"},
		{Name: "namespace", Required: true, Doc: "of the object"},
		{Name: "name", Required: true, Doc: "of the object"}}
	meter := meterOf(r)
	return []admin.Endpoint{
		{Route: "GET " + console.Path, Role: admin.View, Doc: "The files of the [console](console.md).",
			Handler: admin.Raw("text/html", console.Files())},
		{Route: "GET /v1/overview", Role: admin.View, Handler: admin.Query(api.ParseOverviewQuery, r.survey.Overview),
			Doc:        "The worst findings, and a summary of each cluster and Gateway. Its size is bounded.",
			Parameters: admin.Parameters{clusterParam}},
		{Route: "GET /v1/search", Role: admin.View, Handler: admin.Query(api.ParseSearchQuery, r.survey.Search),
			Doc: "The routes and Gateways of all clusters with a hostname or a name.", OneAtATime: true,
			Parameters: admin.Parameters{{Name: "q", Required: true, Doc: "a hostname or a part; * is any text"}}},
		{Route: "GET /v1/graph", Role: admin.Inspect, Handler: admin.Query(api.ParseGraphQuery, r.survey.Graph),
			Doc:        "A Gateway or a route from the listeners to the pods, with policies, conditions and proxies.",
			Parameters: subject},
		{Route: "GET /v1/traffic", Role: admin.Inspect, Handler: admin.Query(api.ParseGraphQuery, meter.Traffic),
			Doc: "The [requests and errors](console.md#requests-and-errors) in a graph, since the " +
				"first such query.",
			Parameters: subject},
		{Route: "GET /v1/certificate", Role: admin.View, OneAtATime: true,
			Handler: admin.Query(api.ParseCertificateQuery, r.survey.Certificate),
			Doc:     "The certificate in a Secret, its problems, and the listeners that serve it.",
			Parameters: admin.Parameters{
				{Name: "cluster", Required: true, Doc: "of the Secret"},
				{Name: "namespace", Required: true, Doc: "of the Secret"},
				{Name: "name", Required: true, Doc: "of the Secret"}}},
	}
}

// surveySource returns the parts of this replica's state that the diagnostics in package survey read.
func (r *replica) surveySource() survey.Source {
	written := func(cluster string) member.Source {
		if !r.statuses.Writes(cluster) {
			return nil
		}
		return r.registry.Source(cluster)
	}
	source := survey.Source{State: r.pipe.Assembled, Record: r.db.Get, RequiredIndex: r.pipe.Due, Log: r.log,
		Decrypt: r.keys.Key.Open, Leads: r.statuses.Leading,
		WritesAnyCluster: func() bool { return len(r.statuses.WrittenClusters()) > 0 }, WrittenCluster: written,
		View: func(ctx context.Context, q api.Query) (api.View, error) { return r.views.Read(ctx, q) }}
	if r.cfg.EdgeOf == "" { // An edge replica does not know which domains may be published.
		source.DNSRefusal, source.Observed = r.dns.Refusal, r.providers.Observed
	}
	return source
}

// meterOf returns a Meter that collects request counts from the agent next to each Envoy, including the Envoys that are
// connected to other replicas.
func meterOf(r *replica) rates.Meter {
	edges := func(ctx context.Context, fleet string, question []byte) [][]byte {
		// Check the membership before reading r.feed. r.feed is set before the replica joins the Raft group, so reading
		// it afterwards is not a data race.
		if _, err := r.membership.RequireGroup(); err != nil || r.feed == nil {
			return nil
		}
		return r.feed.AskAgents(ctx, fleet, question)
	}
	own := rates.Agents{Ask: r.xds.AskAgents, AskEdges: edges}
	return rates.Meter{Graph: r.survey.Graph, Own: own, Member: r.membership.RequireGroup,
		Replicas: r.operator.ReplicaIDs, Log: r.log}
}

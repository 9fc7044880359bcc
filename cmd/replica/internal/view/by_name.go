package view

import (
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// `fleetgate wait -f` queries each of its objects by name. The functions below answer these queries without listing
// every object.

// candidateRouteKeys returns the sorted keys of the routes that a query may select. For a query by name, it returns one
// key for each cluster and route kind, whether or not such a route exists.
func (b *Builder) candidateRouteKeys(q api.Query) (out []record.Key) {
	if q.Namespace == "" || q.Name == "" {
		return b.Pipeline.Routes()
	}
	for _, cluster := range b.Pipeline.Clusters() {
		for _, kind := range []string{"GRPCRoute", "HTTPRoute", "TCPRoute", "TLSRoute", "UDPRoute"} {
			out = append(out, record.Key{Cluster: cluster, Namespace: q.Namespace, Kind: record.KindRoute,
				Name: record.Join(kind, q.Name)})
		}
	}
	return out
}

// listenerSetAndPolicyKeys returns the keys of the ListenerSets and policies that a query may select. For a query by
// name, the result may include keys of objects that do not exist.
func (b *Builder) listenerSetAndPolicyKeys(q api.Query) (out []record.Key) {
	switch {
	case q.Only != api.AllObjects && q.Only != api.ListenerSets && q.Only != api.Policies:
		return nil
	case q.Namespace == "" || q.Name == "":
		return b.Pipeline.AttachedObjects()
	}
	for _, cluster := range b.Pipeline.Clusters() {
		out = append(out, record.Key{Cluster: cluster, Namespace: q.Namespace, Kind: record.KindListenerSet, Name: q.Name})
		out = append(out, b.Pipeline.Assembled().PoliciesOf(cluster, q.Namespace)...)
	}
	return out
}

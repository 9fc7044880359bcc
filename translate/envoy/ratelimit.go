package envoy

import (
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	aggregatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/aggregate/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// RateLimitCluster is the name of the cluster of the service that counts requests for global rate limits.
const RateLimitCluster = "fleetgate_ratelimit"

// RateLimitService returns the cluster named RateLimitCluster. trust has the same meaning as BackendTLS.Trust. See also
// WithStableFront.
func RateLimitService(at Endpoint, tls bool, trust []byte) (_ *clusterv3.Cluster, err error) {
	u := upstream.Cluster{Name: RateLimitCluster, Role: upstream.RateLimiter, Protocol: upstream.HTTP2,
		Hostnames: LoadAssignment(RateLimitCluster, []Endpoint{at})}
	if tls {
		u.TLS, err = UpstreamTLS(BackendTLS{ServerName: strings.TrimSuffix(at.Address, "."), Trust: trust,
			Protocols: []string{"h2"}})
		if err != nil {
			return nil, err
		}
	}
	return clusterMessage(u)
}

// WithStableFront returns a renamed copy of a cluster, and an aggregate cluster that has the original name and points
// to the copy. When Envoy replaces a cluster, it resets the calls that filters are making to that cluster. Filters call
// the aggregate cluster, which never changes, so their calls survive.
//
// Sending calls through the forward-auth listener (resource.Asker) protects them too. The aggregate cluster is cheaper,
// because it adds no cost to a call, but it ignores the retries, hash policies and HTTP filters of the cluster behind
// it.
func WithStableFront(c *clusterv3.Cluster) []*clusterv3.Cluster {
	behind := proto.CloneOf(c)
	behind.Name += "_service"
	return []*clusterv3.Cluster{behind, aggregateCluster(c.Name, behind.Name)}
}

// aggregateCluster returns a cluster that uses the endpoints and connections of another.
func aggregateCluster(name string, behind ...string) *clusterv3.Cluster {
	return &clusterv3.Cluster{Name: name, LbPolicy: clusterv3.Cluster_CLUSTER_PROVIDED,
		ClusterDiscoveryType: &clusterv3.Cluster_ClusterType{ClusterType: &clusterv3.Cluster_CustomClusterType{
			Name:        "envoy.clusters.aggregate",
			TypedConfig: mustAny(&aggregatev3.ClusterConfig{Clusters: behind})}}}
}

package assemble

import (
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// rateLimitCluster returns the cluster of the Gateway's rate limit service, if it has one. No route waits for it:
// without it, global limits hold for each proxy.
func (g *gateway) rateLimitCluster() []resource.Resource {
	s := g.record.RateLimitService
	if s == nil {
		return nil
	}
	cluster, err := envoy.RateLimitService(envoy.Endpoint{Address: s.Host, Port: uint32(s.Port)}, s.TLS, s.Trust)
	if err != nil {
		return nil
	}
	bytes, err := envoy.Marshal(cluster)
	if err != nil {
		return nil
	}
	return []resource.Resource{{Type: resource.Cluster, Name: envoy.RateLimitCluster, Version: record.Hash(bytes),
		Bytes: [][]byte{bytes}, Index: g.live.Index, Parts: g.parts}}
}

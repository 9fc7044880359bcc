package assemble

import (
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// rateLimitCluster returns the Envoy clusters of the Gateway's rate limit service, if it has one. Routes are served
// without waiting for these clusters, because a proxy that lacks them enforces the global limits by itself.
func (g *gateway) rateLimitCluster() (out []resource.Resource) {
	s := g.record.RateLimitService
	if s == nil {
		return nil
	}
	cluster, err := envoy.RateLimitService(envoy.Endpoint{Address: s.Host, Port: uint32(s.Port)}, s.TLS, s.Trust)
	if err != nil {
		return nil
	}
	for _, c := range envoy.WithStableFront(cluster) {
		bytes, err := envoy.Marshal(c)
		if err != nil {
			return nil
		}
		out = append(out, resource.Resource{Type: resource.Cluster, Name: c.Name, Version: record.Hash(bytes),
			Bytes: [][]byte{bytes}, Index: g.live.Index, Parts: g.parts})
	}
	return out
}

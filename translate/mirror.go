package translate

import (
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// mirrorKey returns the backend to which copies of requests go.
func (v *view) mirrorKey(backend record.Key) record.Key {
	if v.c.cfg.Allows(format.Mirroring) {
		backend.Name = asMirror(nameOfBackend(backend))
	}
	return backend
}

// asMirror returns the name of a backend that receives only copies of requests: see envoy.ForMirror.
func asMirror(name backendref.Name) string {
	name.Mirror = true
	return name.String()
}

// mirrorNames returns the names that the backends of an object with one port have as mirrors.
func (v *view) mirrorNames(kind *backendref.Kind, object string) []string {
	if !v.c.cfg.Allows(format.Mirroring) {
		return nil
	}
	return []string{asMirror(backendName(kind, object, 0, consumerOwnRetry)),
		asMirror(backendName(kind, object, 0, consumerH2))}
}

// adaptToMirror changes the cluster of a backend if that is a mirror.
func adaptToMirror(k record.Key, c *clusterv3.Cluster, protocol envoy.Protocol) error {
	if !nameOfBackend(k).Mirror {
		return nil
	}
	return envoy.ForMirror(c, protocol)
}

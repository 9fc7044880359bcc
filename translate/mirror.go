package translate

import (
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/outlier"
	"github.com/fleetgate/fleetgate/translate/record"
)

// mirrorKey returns the key of the backend variant that receives mirrored requests.
func (v *view) mirrorKey(backend record.Key) record.Key {
	if v.c.cfg.Allows(format.Mirroring) {
		backend.Name = mirrorName(nameOfBackend(backend))
	}
	return backend
}

// mirrorName returns the name of the backend variant that receives only mirrored requests. See envoy.ForMirror.
func mirrorName(name backendref.Name) string {
	name.Mirror = true
	return name.String()
}

// mirrorNames returns the names of the mirror backends of an object that has a single port.
func (v *view) mirrorNames(kind *backendref.Kind, object string) []string {
	if !v.c.cfg.Allows(format.Mirroring) {
		return nil
	}
	return []string{mirrorName(backendName(kind, object, 0, consumerOwnRetry)),
		mirrorName(backendName(kind, object, 0, consumerH2))}
}

// adaptToUse adjusts the Envoy cluster of a backend to a server, a mirror or any other use. The cluster of
// backendref.RoleServer stays as releases made it.
func (v *view) adaptToUse(k record.Key, c *clusterv3.Cluster, protocol envoy.Protocol) error {
	name := nameOfBackend(k)
	if name.Role == backendref.RoleServer {
		return nil
	}
	if c.OutlierDetection == nil && v.c.cfg.Allows(format.DefaultEjection) {
		outlier.SetDefault(c)
	}
	if name.Mirror {
		return envoy.ForMirror(c, protocol)
	}
	return nil
}

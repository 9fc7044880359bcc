package translate

import (
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// mirrorKey returns the key of the backend variant that receives mirrored requests.
func (v *view) mirrorKey(backend record.Key) record.Key {
	if v.c.cfg.Allows(format.Mirroring) {
		backend.Name = mirrorName(nameOfBackend(backend))
	}
	return backend
}

// mirrorName returns the name of the backend variant that receives only mirrored requests. See envoy/mirror.go.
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

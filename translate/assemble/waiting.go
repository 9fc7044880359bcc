package assemble

import (
	"fmt"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// waitingFor returns the status message for a record that cannot be served until the record with the given key exists.
func waitingFor(k record.Key) string {
	kind, name := k.BackendObject()
	switch source := backendref.Named(kind).Endpoints; {
	case k.Kind == record.KindEndpoints && source == backendref.FromSlices:
		return fmt.Sprintf("waiting for the EndpointSlices of %s %s/%s, which the cluster's controller manager "+
			"creates", kind, k.Namespace, name)
	case k.Kind == record.KindEndpoints && source == backendref.FromSelector:
		return fmt.Sprintf("waiting for the EndpointSlices of %s %s/%s, which exist only where Fleetgate may "+
			"create a Service for it", kind, k.Namespace, name)
	}
	return fmt.Sprintf("waiting for the %s %s/%s to be compiled", k.Kind, k.Namespace, k.Name)
}

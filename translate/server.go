package translate

import (
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A server that Envoy itself calls, such as an authorization server, gets a separate backend. Assembly can then omit
// settings for the server that routes to the same Service keep. The backend's name holds the server's role in the
// position where a variant lists its policies, as in "auth/80/forward/own-retry". Every release that supports policies
// understands this name, so it needs no newer format level.

// resolveServer is like resolveBackend, but for an authorization server.
func resolveServer(v *view, from record.Object, ref gatewayv1.BackendObjectReference, role record.Role,
	grpc bool) (record.Key, *record.Problem) {
	consumer := consumerOwnRetry
	if grpc {
		consumer = consumerH2
	}
	k, problem := resolveBackend(v, from, ref, consumer)
	if problem == nil && v.c.cfg.Allows(format.Policies) {
		k.Name = withRole(nameOfBackend(k), role)
	}
	return k, problem
}

func withRole(name backendref.Name, role record.Role) string {
	name.Role = string(role)
	return name.String()
}

// serverNames returns the backend names that an object with a single port has when it is used as an authorization
// server.
func (v *view) serverNames(kind *backendref.Kind, object string) (out []string) {
	if !v.c.cfg.Allows(format.Policies) {
		return nil
	}
	for _, consumer := range []string{consumerOwnRetry, consumerH2} {
		name := backendName(kind, object, 0, consumer)
		out = append(out, withRole(name, record.RoleServer), withRole(name, record.RoleForward))
	}
	return out
}

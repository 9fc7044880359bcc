// SPDX-License-Identifier: Apache-2.0

package problems

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// AuthServer is an external authorization server, which Envoy asks whether to allow a request, together with the object
// that uses it.
type AuthServer struct {
	Backend record.Key
	UsedBy  api.Ref // an AccessPolicy, or an object with an ExternalAuth filter

	isFirewall bool
}

func newAuthServer(backend record.Key, usedBy record.Object) AuthServer {
	return AuthServer{Backend: backend, UsedBy: api.Ref{Cluster: backend.Cluster, Kind: usedBy.Kind,
		Namespace: usedBy.Namespace, Name: usedBy.Name}}
}

// PolicyAuthServers returns the authorization servers that the given AccessPolicies call.
func PolicyAuthServers(policies []record.Attached) (out []AuthServer) {
	for _, a := range policies {
		if a.Guard == nil || a.Guard.Reports { // No request depends on the server of a policy in Report mode.
			continue
		}
		hasFirewall := slices.ContainsFunc(a.Settings,
			func(s record.Setting) bool { return s.Field == record.FieldFirewall })
		for i, k := range a.Guard.Refs {
			if k.Kind == record.KindBackend {
				server := newAuthServer(k, a.Policy)
				server.isFirewall = hasFirewall && i == len(a.Guard.Refs)-1 // It is the last of a policy's checks.
				out = append(out, server)
			}
		}
	}
	return out
}

// AuthServersAmong returns the backends of a route that its ExternalAuth filters call as authorization servers.
func AuthServersAmong(backends []record.Key, route record.Object) (out []AuthServer) {
	for _, k := range backends {
		if k.Role() == record.RoleServer {
			out = append(out, newAuthServer(k, route))
		}
	}
	return out
}

// listenerAuthServers returns the authorization servers that a listener's filters call.
func listenerAuthServers(owner record.Object, l record.Listener) (out []AuthServer) {
	if l.Filters != nil {
		for _, f := range l.Filters.Run {
			out = append(out, newAuthServer(f.Backend, owner))
		}
	}
	return out
}

// forwardingListeners returns the Gateway or ListenerSet with the given key, and those of its listeners whose
// Programmed condition is not False.
func forwardingListeners(state *assemble.State, k record.Key) (owner record.Object, out []record.Listener) {
	kind, listeners, statuses, _, _ := listenersWithStatus(state, k)
	for _, l := range listeners {
		if slices.ContainsFunc(statuses, func(s gatewayv1.ListenerStatus) bool {
			return string(s.Name) == l.Name && !meta.IsStatusConditionFalse(s.Conditions, "Programmed")
		}) {
			out = append(out, l)
		}
	}
	return record.Object{Kind: kind, Namespace: k.Namespace, Name: k.Name}, out
}

// AuthServersOf returns the authorization servers that the policies and filters of a route, Gateway or ListenerSet
// call.
func AuthServersOf(state *assemble.State, k record.Key) (out []AuthServer) {
	served, _ := state.InEffect("", k)
	if route, ok := served.Value.(*record.Route); ok {
		return routeAuthServers(state, k, route)
	}
	owner, listeners := forwardingListeners(state, k)
	for _, l := range listeners {
		out = append(out, listenerAuthServers(owner, l)...)
	}
	// A ListenerSet's policies have no effect if none of its listeners forwards requests. A Gateway's policies have an
	// effect even then, because they also protect the ListenerSets attached to the Gateway.
	if listeners == nil && k.Kind == record.KindListenerSet {
		return nil
	}
	return append(PolicyAuthServers(record.PoliciesIn(served.Value)), out...)
}

func routeAuthServers(state *assemble.State, k record.Key, route *record.Route) []AuthServer {
	out := PolicyAuthServers(slices.DeleteFunc(slices.Clone(route.Policies), func(a record.Attached) bool {
		return len(a.Rules) == 0
	}))
	out = append(out, AuthServersAmong(state.BackendsOf(k), route.Object)...)
	if out == nil || len(state.Bindings(k)) == 0 || IsOverruled(state, k) {
		return nil
	}
	return out
}

// FilterAuthServers returns the authorization servers that the filters of a binding's listener call.
func FilterAuthServers(state *assemble.State, at assemble.Binding) []AuthServer {
	served, _ := state.InEffect("", *cmp.Or(at.Set, &at.Gateway))
	owner := record.AsGateway(served.Value)
	for _, l := range owner.Listeners {
		if l.Name == path.Base(at.Listener) {
			return listenerAuthServers(owner.Object, l)
		}
	}
	return nil
}

// AuthServersAt returns the authorization servers that check a request on a listener before it reaches a route, in the
// order in which they are called.
func AuthServersAt(state *assemble.State, at assemble.Binding) []AuthServer {
	return append(PolicyAuthServers(HostAccessPolicies(state, at)), FilterAuthServers(state, at)...)
}

// ListenerBindings returns a binding for each listener of a Gateway or ListenerSet that forwards requests.
func ListenerBindings(state *assemble.State, k record.Key) (out []assemble.Binding) {
	at := assemble.Binding{Gateway: k}
	if gateway, _, isSet := state.ParentOf(k); isSet {
		at.Gateway, at.Set = gateway, &k
	}
	_, listeners := forwardingListeners(state, k)
	for _, l := range listeners {
		at.Listener, at.Port, at.UDP, at.Hostname = l.Name, l.Port, l.Protocol == "UDP", l.Hostname
		out = append(out, at)
	}
	return out
}

// codeExternalAuthNoEndpoints is the finding code for an ExternalAuth filter's server that has no ready endpoint. In
// that case requests get 403 rather than 503.
const codeExternalAuthNoEndpoints = "FilterServerEmpty"

// NoEndpointsFinding returns the finding for an authorization server that has no ready endpoint. others is the number
// of objects besides s.UsedBy that use the server.
func (s AuthServer) NoEndpointsFinding(others int) *api.Finding {
	usedBy := fmt.Sprintf("%s %s/%s", s.UsedBy.Kind, s.UsedBy.Namespace, s.UsedBy.Name)
	code := ""
	if s.UsedBy.Kind != "AccessPolicy" {
		usedBy, code = "an ExternalAuth filter of "+usedBy, codeExternalAuthNoEndpoints
	}
	if others > 0 {
		usedBy += fmt.Sprintf(", and is needed by %d more", others)
	}
	what := "authorization server"
	if s.isFirewall {
		what = "firewall"
	}
	f := errorFinding(BackendRef(s.Backend), "NoEndpoints", fmt.Sprintf(
		"%s has no ready endpoint; it is the %s of %s: %s", explain.BackendOf(s.Backend), what, usedBy, checkPodsHint))
	f.Code = code
	return f
}

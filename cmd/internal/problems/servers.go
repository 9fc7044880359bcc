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

// Server is an authorization server that requests must pass.
type Server struct {
	Backend record.Key
	Asker   api.Ref // an AccessPolicy, or an object with an ExternalAuth filter
}

func serverOf(backend record.Key, asker record.Object) Server {
	return Server{backend, api.Ref{Cluster: backend.Cluster, Kind: asker.Kind, Namespace: asker.Namespace,
		Name: asker.Name}}
}

// ServersOfGuards returns the authorization servers of some policies.
func ServersOfGuards(guards []record.Attached) (out []Server) {
	for _, a := range guards {
		if a.Guard == nil {
			continue
		}
		for _, k := range a.Guard.Refs {
			if k.Kind == record.KindBackend {
				out = append(out, serverOf(k, a.Policy))
			}
		}
	}
	return out
}

// ServersAmong returns those backends of a route that its ExternalAuth filters ask.
func ServersAmong(backends []record.Key, route record.Object) (out []Server) {
	for _, k := range backends {
		if k.Role() == record.RoleServer {
			out = append(out, serverOf(k, route))
		}
	}
	return out
}

// serversOfListener returns the servers that the filters of a listener ask.
func serversOfListener(owner record.Object, l record.Listener) (out []Server) {
	if l.Filters != nil {
		for _, f := range l.Filters.Run {
			out = append(out, serverOf(f.Backend, owner))
		}
	}
	return out
}

// servedListeners returns the listeners of a Gateway or a ListenerSet that forward requests.
func servedListeners(state *assemble.State, k record.Key) (owner record.Object, out []record.Listener) {
	kind, listeners, statuses, _ := listenersOf(state, k)
	for _, l := range listeners {
		if slices.ContainsFunc(statuses, func(s gatewayv1.ListenerStatus) bool {
			return string(s.Name) == l.Name && !meta.IsStatusConditionFalse(s.Conditions, "Programmed")
		}) {
			out = append(out, l)
		}
	}
	return record.Object{Kind: kind, Namespace: k.Namespace, Name: k.Name}, out
}

// ServersOf returns the servers that the policies and filters of a route, a Gateway or a ListenerSet ask.
func ServersOf(state *assemble.State, k record.Key) (out []Server) {
	served, _ := state.InEffect("", k)
	if route, ok := served.Value.(*record.Route); ok {
		return serversOfRoute(state, k, route)
	}
	owner, listeners := servedListeners(state, k)
	for _, l := range listeners {
		out = append(out, serversOfListener(owner, l)...)
	}
	if listeners == nil && k.Kind == record.KindListenerSet { // a Gateway's policies also guard its ListenerSets
		return nil
	}
	return append(ServersOfGuards(record.PoliciesIn(served.Value)), out...)
}

func serversOfRoute(state *assemble.State, k record.Key, route *record.Route) []Server {
	out := ServersOfGuards(slices.DeleteFunc(slices.Clone(route.Policies), func(a record.Attached) bool {
		return len(a.Rules) == 0
	}))
	out = append(out, ServersAmong(state.BackendsOf(k), route.Object)...)
	if out == nil || len(state.Bindings(k)) == 0 || IsOverruled(state, k) {
		return nil
	}
	return out
}

// ServersOfFilters returns the servers that the filters of a listener ask.
func ServersOfFilters(state *assemble.State, at assemble.Binding) []Server {
	served, _ := state.InEffect("", *cmp.Or(at.Set, &at.Gateway))
	owner := record.AsGateway(served.Value)
	for _, l := range owner.Listeners {
		if l.Name == path.Base(at.Listener) {
			return serversOfListener(owner.Object, l)
		}
	}
	return nil
}

// ServersAt returns the servers that requests pass at a listener before they reach a route, in that order.
func ServersAt(state *assemble.State, at assemble.Binding) []Server {
	return append(ServersOfGuards(HostGuards(state, at)), ServersOfFilters(state, at)...)
}

// EntrancesOf returns a binding for each listener of a Gateway or a ListenerSet that forwards requests.
func EntrancesOf(state *assemble.State, k record.Key) (out []assemble.Binding) {
	at := assemble.Binding{Gateway: k}
	if gateway, _, isSet := state.ParentOf(k); isSet {
		at.Gateway, at.Set = gateway, &k
	}
	_, listeners := servedListeners(state, k)
	for _, l := range listeners {
		at.Listener, at.Port, at.UDP, at.Hostname = l.Name, l.Port, l.Protocol == "UDP", l.Hostname
		out = append(out, at)
	}
	return out
}

// codeFilterServerEmpty is the code of the finding about the server of a filter. Requests get 403 then, and not 503.
const codeFilterServerEmpty = "FilterServerEmpty"

// Empty returns the finding about a server that has no ready endpoint. others is the number of its other users.
func (s Server) Empty(others int) *api.Finding {
	asker := fmt.Sprintf("%s %s/%s", s.Asker.Kind, s.Asker.Namespace, s.Asker.Name)
	code := ""
	if s.Asker.Kind != "AccessPolicy" {
		asker, code = "an ExternalAuth filter of "+asker, codeFilterServerEmpty
	}
	if others > 0 {
		asker += fmt.Sprintf(", and is needed by %d more", others)
	}
	f := failure(BackendRef(s.Backend), "NoEndpoints", fmt.Sprintf(
		"%s has no ready endpoint; it is the authorization server of %s: %s", explain.BackendOf(s.Backend), asker,
		checkPods))
	f.Code = code
	return f
}

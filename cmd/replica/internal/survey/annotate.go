package survey

import (
	"cmp"
	"slices"
	"strings"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxHostnames bounds api.Parent.Hostnames: a route may be attached to the listeners of many tenants.
const maxHostnames = 16

// annotates reports whether the objects of a query get their failures. With OmitLive, the view lists the failures once.
func annotates(q api.Query) bool {
	return !q.OmitLive && q.Only != api.NoObjects
}

// Annotate adds to the objects of a view what their conditions do not show: their certificates, and what their requests
// get. Its cost depends only on the number of these objects.
func (s *Survey) Annotate(v *api.View, q api.Query) {
	if !annotates(q) {
		return
	}
	s.examining.Lock()
	defer s.examining.Unlock()
	s.examine()
	now := time.Now()
	for i, g := range v.Gateways {
		k := record.Key{Cluster: g.Cluster, Namespace: g.Namespace, Kind: record.KindGateway, Name: g.Name}
		v.Gateways[i].Failure = cmp.Or(s.annotateListeners(k, g.Listeners, now), s.ownerFailure(k))
	}
	for i, l := range v.ListenerSets {
		k := record.Key{Cluster: l.Cluster, Namespace: l.Namespace, Kind: record.KindListenerSet, Name: l.Name}
		v.ListenerSets[i].Failure = cmp.Or(s.annotateListeners(k, l.Listeners, now), s.ownerFailure(k))
	}
	for i := range v.Routes {
		s.annotateRoute(&v.Routes[i], now)
	}
	if len(v.Policies) > 0 {
		failures := s.policyFailure.get(s.revision, s.policyFailures)
		for i, p := range v.Policies {
			v.Policies[i].Failure = failures[api.Ref{Cluster: p.Cluster, Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}]
		}
	}
}

// ownerFailure returns why nobody gets past the logins of a listener of a Gateway or a ListenerSet, or nil. The caller
// holds s.examining.
func (s *Survey) ownerFailure(k record.Key) *api.Finding {
	if len(s.asking)+len(s.failing) == 0 {
		return nil
	}
	for _, at := range problems.EntrancesOf(s.state, k) {
		if f := cmp.Or(problems.OfGuards(s.state, k.Cluster, problems.HostGuards(s.state, at)),
			s.serverFailure(problems.ServersAt(s.state, at))); f != nil {
			return f
		}
	}
	return nil
}

// annotateGraph is Annotate for a graph.
func (s *Survey) annotateGraph(g *api.Graph) {
	s.examining.Lock()
	defer s.examining.Unlock()
	s.examine()
	now := time.Now()
	for i, gateway := range g.Gateways {
		own := keyOf(api.Ref{Cluster: gateway.Cluster, Kind: "Gateway", Namespace: gateway.Namespace, Name: gateway.Name})
		for j, l := range gateway.Listeners {
			k := own
			if parts := strings.Split(l.Name, "/"); len(parts) == 3 {
				k.Kind, k.Namespace, k.Name = record.KindListenerSet, parts[0], parts[1]
			}
			one := []api.Listener{{Name: shortName(l.Name)}}
			g.Gateways[i].Failure = cmp.Or(g.Gateways[i].Failure, s.annotateListeners(k, one, now))
			gateway.Listeners[j].Certificates = one[0].Certificates
		}
		g.Gateways[i].Failure = cmp.Or(g.Gateways[i].Failure, s.ownerFailure(own))
	}
	for i := range g.Routes {
		s.annotateRoute(&g.Routes[i].Route, now)
	}
}

// annotateListeners adds their certificates to the listeners of a Gateway or a ListenerSet, and returns their first
// failure. The caller holds s.examining.
func (s *Survey) annotateListeners(k record.Key, listeners []api.Listener, now time.Time) (failure *api.Finding) {
	s.refresh(k)
	for _, l := range s.listening[k].listeners {
		if i := slices.IndexFunc(listeners, func(o api.Listener) bool { return o.Name == l.Name }); i >= 0 {
			listeners[i].Certificates, failure = l.Describe(now), cmp.Or(failure, l.Failure(l.Hostname, now))
		}
	}
	return failure
}

// annotateRoute sets the failure of a route, and what its requests get at each parent. The caller holds s.examining.
func (s *Survey) annotateRoute(r *api.Route, now time.Time) {
	k := keyOf(api.Ref{Cluster: r.Cluster, Kind: r.Kind, Namespace: r.Namespace, Name: r.Name})
	status, _ := s.state.RouteStatus(k)
	bindings := s.state.Bindings(k)
	backend := s.routeFailure(k, bindings)
	for i, p := range r.Parents {
		if p.Controller != "" {
			continue
		}
		var listener *api.Finding
		behind := backend
		for _, at := range status.Parents {
			if statusview.Parent(at.Ref, k.Namespace, nil).Name() != p.Name() {
				continue
			}
			var hostnames []string
			hostnames, listener = s.entrance(k, status.Hostnames, at, bindings, now)
			if len(r.Hostnames) == 0 {
				r.Parents[i].Hostnames = hostnames
			}
			if backend != nil { // it may be that of another parent
				behind = s.routeFailure(k, bindingsAt(k, at.Ref, bindings))
			}
		}
		r.Parents[i].Requests = problems.Requests(r.Kind, p.Conditions, listener, behind)
		r.Failure = cmp.Or(r.Failure, listener)
	}
	r.Failure = cmp.Or(r.Failure, backend)
	if len(status.Parents) == 0 {
		r.Failure = s.parentFailure(k)
	}
}

// selects reports whether a parentRef names a listener of its parent.
func selects(ref gatewayv1.ParentReference, listener string, port int32) bool {
	return (ref.SectionName == nil || string(*ref.SectionName) == listener) && (ref.Port == nil || *ref.Port == port)
}

// bindingsAt returns those bindings of a route that it has through one of its parentRefs.
func bindingsAt(route record.Key, ref gatewayv1.ParentReference, all []assemble.Binding) []assemble.Binding {
	owner := parentKey(route, ref)
	return slices.DeleteFunc(slices.Clone(all), func(b assemble.Binding) bool {
		return *cmp.Or(b.Set, &b.Gateway) != owner || !selects(ref, shortName(b.Listener), b.Port)
	})
}

// entrance returns the hostnames under which a route is reached at a parent, nil = any, and the first failure of its
// listeners there. wanted are the hostnames in its spec.
func (s *Survey) entrance(route record.Key, wanted []string, p assemble.ParentStatus, bindings []assemble.Binding,
	now time.Time) (hostnames []string, failure *api.Finding) {
	if api.FindCondition(api.Conditions(p.Conditions), "Accepted").Status != "True" {
		return nil, nil
	}
	owner := parentKey(route, p.Ref)
	bound := map[string][]string{} // the hostnames of the route, by listener
	for _, b := range bindingsAt(route, p.Ref, bindings) {
		name := shortName(b.Listener)
		bound[name], hostnames = append(bound[name], b.Hostname), append(hostnames, b.Hostname)
	}
	s.refresh(owner)
	for _, l := range s.listening[owner].listeners {
		for _, host := range bound[l.Name] {
			failure = cmp.Or(failure, l.Invalid, l.Failure(host, now))
		}
		// Nothing is bound to a listener that is not served.
		if l.Invalid != nil && selects(p.Ref, l.Name, l.Port) && (len(bound) == 0 || l.Admits(refOf(route), wanted)) {
			failure, hostnames = cmp.Or(failure, l.Invalid), append(hostnames, l.Hostname)
		}
	}
	if slices.Contains(hostnames, "") {
		return nil, failure
	}
	return appendNew(nil, hostnames, maxHostnames), failure
}

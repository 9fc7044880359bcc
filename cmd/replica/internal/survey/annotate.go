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

// maxHostnamesPerParent limits the length of api.Parent.Hostnames, because a route may be attached to many listeners
// with different hostnames.
const maxHostnamesPerParent = 16

// wantsPerObjectFailures reports whether each object that the query returns should have its Failure field set. A query
// with OmitLive gets one list of failures for the whole view instead.
func wantsPerObjectFailures(q api.Query) bool {
	return !q.OmitLive && q.Only != api.NoObjects
}

// Annotate adds to each object of a view the information that its conditions do not show: its certificates, and whether
// requests to it succeed.
//
// The cost is proportional to the number of objects in the view. The exception is the first view that lists policies
// after the findings have changed: for that view, Annotate examines all authorization servers and failing routes.
func (s *Survey) Annotate(v *api.View, q api.Query) {
	if !wantsPerObjectFailures(q) {
		return
	}
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	s.examine()
	now := time.Now()
	for i, g := range v.Gateways {
		k := record.Key{Cluster: g.Cluster, Namespace: g.Namespace, Kind: record.KindGateway, Name: g.Name}
		v.Gateways[i].Failure = cmp.Or(s.annotateListeners(k, g.Listeners, now), s.listenerAuthFailure(k))
	}
	for i, l := range v.ListenerSets {
		k := record.Key{Cluster: l.Cluster, Namespace: l.Namespace, Kind: record.KindListenerSet, Name: l.Name}
		v.ListenerSets[i].Failure = cmp.Or(s.annotateListeners(k, l.Listeners, now), s.listenerAuthFailure(k))
	}
	for i := range v.Routes {
		s.annotateRoute(&v.Routes[i], now)
	}
	if len(v.Policies) > 0 {
		failures := s.policyFailureMap.get(s.revision, s.policyFailures)
		for i, p := range v.Policies {
			v.Policies[i].Failure = failures[api.Ref{Cluster: p.Cluster, Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}]
		}
	}
}

// listenerAuthFailure returns why authentication denies all requests on a listener of a Gateway or a ListenerSet, or
// nil. The caller holds s.examineMu.
func (s *Survey) listenerAuthFailure(k record.Key) *api.Finding {
	if len(s.authServerUsers)+len(s.ruleFailures) == 0 {
		return nil
	}
	for _, at := range problems.ListenerBindings(s.state, k) {
		if f := cmp.Or(problems.RemovedPasswordFinding(s.state, k.Cluster, problems.HostAccessPolicies(s.state, at)),
			s.authServerFailure(problems.AuthServersAt(s.state, at))); f != nil {
			return f
		}
	}
	return nil
}

// annotateGraph is like Annotate, but for the objects of a graph.
func (s *Survey) annotateGraph(g *api.Graph) {
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	s.examine()
	now := time.Now()
	for i, gateway := range g.Gateways {
		own := keyOf(api.Ref{Cluster: gateway.Cluster, Kind: "Gateway", Namespace: gateway.Namespace, Name: gateway.Name})
		for j, l := range gateway.Listeners {
			k := own
			if parts := strings.Split(l.Name, "/"); len(parts) == 3 {
				k.Kind, k.Namespace, k.Name = record.KindListenerSet, parts[0], parts[1]
			}
			one := []api.Listener{{Name: localListenerName(l.Name)}}
			g.Gateways[i].Failure = cmp.Or(g.Gateways[i].Failure, s.annotateListeners(k, one, now))
			gateway.Listeners[j].Certificates = one[0].Certificates
		}
		g.Gateways[i].Failure = cmp.Or(g.Gateways[i].Failure, s.listenerAuthFailure(own))
	}
	for i := range g.Routes {
		s.annotateRoute(&g.Routes[i].Route, now)
	}
}

// annotateListeners fills in the certificates of the listeners of a Gateway or a ListenerSet, and returns the first
// failure among the listeners. The caller holds s.examineMu.
func (s *Survey) annotateListeners(k record.Key, listeners []api.Listener, now time.Time) (failure *api.Finding) {
	s.examineIfChanged(k)
	for _, l := range s.listenerOwners[k].listeners {
		if i := slices.IndexFunc(listeners, func(o api.Listener) bool { return o.Name == l.Name }); i >= 0 {
			listeners[i].Certificates, failure = l.DescribeCertificates(now),
				cmp.Or(failure, l.FirstCertificateError(l.Hostname, now))
		}
	}
	return failure
}

// annotateRoute sets the Failure of a route and, for each of its parents, whether requests through that parent succeed.
// The caller holds s.examineMu.
func (s *Survey) annotateRoute(r *api.Route, now time.Time) {
	k := keyOf(api.Ref{Cluster: r.Cluster, Kind: r.Kind, Namespace: r.Namespace, Name: r.Name})
	status, _ := s.state.RouteStatus(k)
	bindings := s.state.Bindings(k)
	backend, unreported := s.routeFailure(k, bindings)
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
			hostnames, listener = s.hostnamesAndFailureAtParent(k, status.Hostnames, at, bindings, now)
			if len(r.Hostnames) == 0 {
				r.Parents[i].Hostnames = hostnames
			}
			if backend != nil { // The route may fail only through another parent, so check this one alone.
				behind, _ = s.routeFailure(k, bindingsForParent(k, at.Ref, bindings))
			}
		}
		r.Parents[i].Requests = problems.RequestOutcome(r.Kind, p.Conditions, listener, behind)
		r.Failure = cmp.Or(r.Failure, listener)
	}
	r.Failure = cmp.Or(r.Failure, unreported)
	if len(status.Parents) == 0 {
		r.Failure = s.parentFailure(k)
	}
}

// selectsListener reports whether the sectionName and port of a parentRef match a listener.
func selectsListener(ref gatewayv1.ParentReference, listener string, port int32) bool {
	return (ref.SectionName == nil || string(*ref.SectionName) == listener) && (ref.Port == nil || *ref.Port == port)
}

// bindingsForParent returns those bindings (attachments of a route to a listener) that result from the given parentRef.
func bindingsForParent(route record.Key, ref gatewayv1.ParentReference, all []assemble.Binding) []assemble.Binding {
	owner := parentKey(route, ref)
	return slices.DeleteFunc(slices.Clone(all), func(b assemble.Binding) bool {
		return *cmp.Or(b.Set, &b.Gateway) != owner || !selectsListener(ref, localListenerName(b.Listener), b.Port)
	})
}

// hostnamesAndFailureAtParent returns the hostnames under which a route is reachable through one parent; nil means any
// hostname. It also returns the first failure among the parent's listeners that the route uses. The second argument
// lists the hostnames in the route's spec. The caller holds s.examineMu.
func (s *Survey) hostnamesAndFailureAtParent(route record.Key, wanted []string, p assemble.ParentStatus,
	bindings []assemble.Binding,
	now time.Time) (hostnames []string, failure *api.Finding) {
	if api.FindCondition(api.Conditions(p.Conditions), "Accepted").Status != "True" {
		return nil, nil
	}
	owner := parentKey(route, p.Ref)
	bound := map[string][]string{} // the hostnames of the route, by listener
	for _, b := range bindingsForParent(route, p.Ref, bindings) {
		name := localListenerName(b.Listener)
		bound[name], hostnames = append(bound[name], b.Hostname), append(hostnames, b.Hostname)
	}
	s.examineIfChanged(owner)
	for _, l := range s.listenerOwners[owner].listeners {
		for _, host := range bound[l.Name] {
			failure = cmp.Or(failure, l.Invalid, l.FirstCertificateError(host, now))
		}
		// An invalid listener is not served and has no bindings, so match it against the parentRef.
		if l.Invalid != nil && selectsListener(p.Ref, l.Name, l.Port) &&
			(len(bound) == 0 || l.Admits(refOf(route), wanted)) {
			failure, hostnames = cmp.Or(failure, l.Invalid), append(hostnames, l.Hostname)
		}
	}
	if slices.Contains(hostnames, "") {
		return nil, failure
	}
	return appendUnique(nil, hostnames, maxHostnamesPerParent), failure
}

package survey

import (
	"cmp"
	"context"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Explainer returns, for a sample request, an explanation of how each Gateway would handle it.
type Explainer = func(context.Context, api.ExplainQuery) ([]api.Explanation, error)

// WrapExplainer returns an Explainer that calls the given Explainer, and then sets the Failure field of each
// explanation. That field reports failures that the proxies' configuration does not show: clients would reject the
// certificate, or authentication cannot succeed. The Explainer also notes which member clusters get the requests for
// an imported Service.
func (s *Survey) WrapExplainer(next Explainer) Explainer {
	return func(ctx context.Context, q api.ExplainQuery) ([]api.Explanation, error) {
		all, err := next(ctx, q)
		if err != nil {
			return all, err
		}
		s.examineMu.Lock()
		defer s.examineMu.Unlock()
		s.examine()
		for i, e := range all {
			all[i].Notes = slices.Concat(e.Notes, s.shareNotes(e))
			guards := s.accessPoliciesIn(e)
			all[i].Failure = cmp.Or(s.certificateFailure(e, q.URL),
				problems.RemovedPasswordFinding(s.state, e.Cluster, guards),
				s.authServerFailure(append(problems.PolicyAuthServers(guards), s.authFilterServers(e, q.URL)...)))
		}
		return all, nil
	}
}

// certificateFailure returns why a client that requests the given URL rejects the listener's certificate, or nil. The
// caller holds s.examineMu.
func (s *Survey) certificateFailure(e api.Explanation, u *url.URL) *api.Finding {
	if u.Scheme != "https" && u.Scheme != "tls" {
		return nil
	}
	host := hostOf(u)
	if _, err := netip.ParseAddr(host); err == nil { // Clients send no SNI for an IP address.
		host = ""
	}
	return s.listenerForTLSHandshake(e, portOf(u), host).FirstCertificateError(host, time.Now())
}

func hostOf(u *url.URL) string { return strings.TrimSuffix(strings.ToLower(u.Hostname()), ".") }

func portOf(u *url.URL) int {
	if n, err := strconv.Atoi(u.Port()); err == nil {
		return n
	} else if u.Scheme == "http" {
		return 80
	}
	return 443
}

// authFilterServers returns the authorization servers of the ExternalAuth filters that an explained request passes
// through. The caller holds s.examineMu.
func (s *Survey) authFilterServers(e api.Explanation, u *url.URL) (out []problems.AuthServer) {
	if !slices.Contains(e.Requires, explain.Authorization) {
		return nil
	}
	gateway := keyOf(api.Ref{Cluster: e.Cluster, Kind: "Gateway", Namespace: e.Namespace, Name: e.Gateway})
	var bindings []assemble.Binding
	if e.RouteRef != nil {
		bindings = s.state.Bindings(keyOf(*e.RouteRef))
	} else {
		bindings = problems.ListenerBindings(s.state, gateway)
	}
	for _, at := range bindings {
		if at.Gateway == gateway && int(at.Port) == portOf(u) && cmp.Or(e.Listener, at.Listener) == at.Listener &&
			(at.Hostname == "" || explain.MatchesDomain(at.Hostname, hostOf(u))) {
			out = append(out, problems.FilterAuthServers(s.state, at)...)
		}
	}
	if e.RouteRef == nil {
		return out
	}
	if route, _ := s.servedRoute("", keyOf(*e.RouteRef)); e.Rule < len(route.Rules) {
		out = append(out, problems.AuthServersAmong(ruleBackendKeys(route.Rules[e.Rule]), route.Object)...)
	}
	return out
}

// accessPoliciesIn returns the AccessPolicies that an explained request passes through, in order. The caller holds
// s.examineMu.
func (s *Survey) accessPoliciesIn(e api.Explanation) (out []record.Attached) {
	for _, p := range e.Policies {
		owner := keyOf(api.Ref{Cluster: e.Cluster, Kind: p.Owner.Kind, Namespace: p.Owner.Namespace, Name: p.Owner.Name})
		served, _ := s.state.InEffect("", owner)
		attached := record.PoliciesIn(served.Value)
		if i := slices.IndexFunc(attached, func(a record.Attached) bool {
			return a.Guard != nil && a.Policy.Kind == p.Kind && a.Policy.Namespace == p.Namespace &&
				a.Policy.Name == p.Name
		}); i >= 0 && p.ReplacedBy == "" {
			out = append(out, attached[i])
		}
	}
	return out
}

// listenerForTLSHandshake returns the listener whose certificates the Gateway presents for a host and port, or the zero
// value if there is none. The caller holds s.examineMu.
func (s *Survey) listenerForTLSHandshake(e api.Explanation, port int, host string) (best problems.Listener) {
	gateway := keyOf(api.Ref{Cluster: e.Cluster, Kind: "Gateway", Namespace: e.Namespace, Name: e.Gateway})
	specific := func(hostname string) int { // an exact hostname wins over a wildcard of the same length
		return 2*len(hostname) - strings.Count(hostname, "*")
	}
	for _, owner := range append(s.state.ListenerSetsOf(gateway), gateway) {
		for _, l := range s.listenerOwners[owner].listeners {
			id := l.Name
			if owner != gateway {
				id = record.Join(owner.Namespace, owner.Name, l.Name)
			}
			if l.Invalid == nil && int(l.Port) == port && (e.Listener == "" || e.Listener == id) &&
				(l.Hostname == "" || explain.MatchesDomain(l.Hostname, host)) &&
				(best.Name == "" || specific(l.Hostname) > specific(best.Hostname)) {
				best = l
			}
		}
	}
	return best
}

// localListenerName returns a listener's name without the "namespace/set/" prefix that the listeners of ListenerSets
// have.
func localListenerName(listener string) string {
	return listener[strings.LastIndexByte(listener, '/')+1:]
}

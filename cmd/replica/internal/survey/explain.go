package survey

import (
	"context"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Explainer says how Gateways answer a request.
type Explainer = func(context.Context, api.ExplainQuery) ([]api.Explanation, error)

// Explaining adds to the answers of an Explainer that clients refuse the certificate, which the proxies cannot tell.
func (s *Survey) Explaining(next Explainer) Explainer {
	return func(ctx context.Context, q api.ExplainQuery) ([]api.Explanation, error) {
		all, err := next(ctx, q)
		if err != nil || q.URL.Scheme != "https" && q.URL.Scheme != "tls" {
			return all, err
		}
		port, host := 443, strings.TrimSuffix(strings.ToLower(q.URL.Hostname()), ".")
		if n, err := strconv.Atoi(q.URL.Port()); err == nil {
			port = n
		}
		if _, err := netip.ParseAddr(host); err == nil { // a client sends no server name for an address
			host = ""
		}
		s.examining.Lock()
		defer s.examining.Unlock()
		s.examine()
		for i, e := range all {
			all[i].Failure = s.listenerFor(e, port, host).Failure(host, time.Now())
		}
		return all, nil
	}
}

// listenerFor returns the listener whose certificates the client of a host gets, or the zero value. The caller holds
// s.examining.
func (s *Survey) listenerFor(e api.Explanation, port int, host string) (best problems.Listener) {
	gateway := keyOf(api.Ref{Cluster: e.Cluster, Kind: "Gateway", Namespace: e.Namespace, Name: e.Gateway})
	specific := func(hostname string) int { // an exact hostname wins over a wildcard of the same length
		return 2*len(hostname) - strings.Count(hostname, "*")
	}
	for _, owner := range append(s.state.ListenerSetsOf(gateway), gateway) {
		for _, l := range s.listening[owner].listeners {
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

// shortName returns the name that a listener has in its Gateway or ListenerSet.
func shortName(listener string) string { return listener[strings.LastIndexByte(listener, '/')+1:] }

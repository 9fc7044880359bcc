package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"sync"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Explain reports how Gateways would handle a request. See api.Explanation.
func (r Inspector) Explain(ctx context.Context, q api.ExplainQuery) ([]api.Explanation, error) {
	state, probe := r.Serving.Assembled(), explain.Probe{URL: q.URL, Method: q.Method, Header: q.Header}
	probe.From, _ = netip.ParseAddr(q.From) // Ignore the error: probe.From stays zero if q.From is empty.
	var routed, listening, named []api.Explanation
	inDNS := sync.OnceValue(func() map[record.Key]bool { return gatewaysInDNS(state, hostOf(q.URL.Host)) })
	for _, k := range state.Gateways() {
		if cmp.Or(q.Cluster, k.Cluster) != k.Cluster || cmp.Or(q.Namespace, k.Namespace) != k.Namespace ||
			cmp.Or(q.Gateway, k.Name) != k.Name {
			continue
		}
		a, err := explain.Gateway(state, k, probe)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, fmt.Errorf("explaining the request: %s: %w", k, err)
		}
		e := api.Explanation{Cluster: k.Cluster, Namespace: k.Namespace, Gateway: k.Name, Listener: a.Listener,
			Hostname: a.Hostname, Route: a.Route, Answer: a.String(), Others: a.Others, Outcomes: a.Outcomes,
			Requires: a.Requires, Notes: a.Notes, Policies: a.Policies,
			Index: r.Serving.Due(record.FleetName(k.Cluster, k.Namespace, k.Name), a.Index)}
		if o := a.Object; a.Route != "" {
			e.RouteRef, e.Rule = &api.Ref{Cluster: k.Cluster, Kind: o.Kind, Namespace: o.Namespace, Name: o.Name}, a.Rule
		}
		switch {
		case a.Route != "":
			routed = append(routed, e)
		case hostnames.TakesPartInDNS(state, k) && inDNS()[k]:
			e.Notes = append(e.Notes, "this Gateway has other routes for the hostname, so DNS may send clients to it: "+
				"see fleetgate host show")
			routed = append(routed, e)
		case a.Listens:
			listening = append(listening, e)
		case q.Gateway != "":
			named = append(named, e)
		}
	}
	for _, found := range [][]api.Explanation{routed, listening, named} {
		if len(found) > 0 {
			return found, nil
		}
	}
	return []api.Explanation{}, nil
}

// gatewaysInDNS returns the Gateways that have a route for the name whose DNS record answers for a host.
func gatewaysInDNS(state *assemble.State, host string) map[record.Key]bool {
	byName := map[string]map[record.Key]bool{}
	for _, route := range hostnames.RoutesFor(state, func(name string) bool { return name == host }) {
		for _, at := range state.DNSHosts(route) {
			gateway := record.Key{Kind: record.KindGateway}
			gateway.Cluster, gateway.Namespace, gateway.Name = record.SplitName(at.Fleet)
			if byName[at.Name] == nil {
				byName[at.Name] = map[record.Key]bool{}
			}
			byName[at.Name][gateway] = true
		}
	}
	for name := range hostnames.Covering(host) {
		if byName[name] != nil {
			return byName[name]
		}
	}
	return nil
}

// hostOf returns the host of a Host header, in lower case and without a port.
func hostOf(header string) string {
	u := url.URL{Host: header}
	return strings.TrimSuffix(strings.ToLower(u.Hostname()), ".")
}

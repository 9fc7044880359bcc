// SPDX-License-Identifier: Apache-2.0

package hosts

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/rates"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Limits on the size of hostview.Details, and of a question to an agent.
const (
	maxGateways       = 300
	maxRoutes         = 100
	maxDifferences    = 50
	maxMeasuredRoutes = 200 // of one Gateway
)

// site is a Gateway that has routes for a hostname, or is in the hostname's records.
type site struct {
	key      record.Key
	fleet    string
	uses     map[string][]*hostnames.Use // by the hostname, and by the patterns that include it
	bindings []assemble.Binding          // the listeners on which the hostname has routes of its own
	offer    *hostnames.Offer
}

func (i Inspector) show(ctx context.Context, q hostview.Query) (hostview.Details, error) {
	out := hostview.Details{Hostname: q.Name, DNS: hostview.DNS{State: hostview.Unmanaged},
		Gateways: []hostview.Gateway{}, Differences: []hostview.Difference{}, Routes: []hostview.Route{}}
	hostname, routes, found := i.resolve(q.Name)
	if !found {
		return out, nil
	}
	v, err := i.Survey.View(ctx, api.Query{Only: api.Gateways, OmitLive: true})
	if err != nil {
		return out, err
	}
	out.Found, out.Hostname, out.DNS = true, cmp.Or(hostname, hostview.AnyHost), i.DNS.Describe(hostname)
	if hider := i.DNS.HiddenBy(q.Name); hider != "" && hostname != q.Name {
		out.DNS = hostview.DNS{State: hostview.NotPublished, Findings: []api.Finding{{Severity: api.SeverityWarning,
			Reason: "HidesWildcard", Subject: api.Ref{Kind: api.KindHostname, Name: hider}, Message: "the record of " +
				hider + " keeps the wildcard from answering for this name: add the name to the wildcard's route"}}}
	}
	state, placements := i.Survey.State(), i.DNS.Placements(hostname)
	reader := &hostnames.Reader{State: state, Certificates: problems.ServedCertificates(state, i.Survey.Decrypt),
		Now: time.Now(), Observed: i.Survey.Observed}
	sites := readSites(reader, hostname, routes, placements)
	out.Differences, out.MoreDifferences = differences(sites)
	sortFailingFirst(sites)
	sites, out.MoreGateways = truncate(sites, maxGateways)
	var parts []rates.HostParts
	for _, s := range sites {
		parts = append(parts, s.measuredParts(state, hostname))
	}
	for n, measured := range i.Rates(ctx, parts) {
		g := sites[n].describe(reader, v, hostname, measured)
		if placed, ok := placements[sites[n].fleet]; ok {
			g.Placement = placed
		} else {
			g.Reason, g.Message = i.whyNotPlaced(state, sites[n], hostname)
		}
		out.Gateways = append(out.Gateways, g)
	}
	out.Routes, out.MoreRoutes = i.describeRoutes(routes[hostname])
	return out, nil
}

// resolve returns the most specific hostname that includes a name and has routes or records, where "" stands for any
// hostname. It also returns the routes of that hostname, and of the patterns that include it.
func (i Inspector) resolve(name string) (hostname string, routes map[string][]record.Key, found bool) {
	if name == hostview.AnyHost {
		name = ""
	}
	routes = i.Survey.RoutesCovering(name)
	for hostname := range hostnames.Covering(name) {
		if len(routes[hostname]) > 0 || len(i.DNS.Describe(hostname).Targets) > 0 {
			return hostname, routes, true
		}
	}
	return "", nil, false
}

// readSites returns the Gateways that have routes for exactly the given hostname, or a placement, sorted.
func readSites(r *hostnames.Reader, hostname string, routes map[string][]record.Key,
	placements map[string]hostview.Placement) []*site {
	sites, clusters := map[string]*site{}, map[string]bool{}
	siteOf := func(fleet string) *site {
		if sites[fleet] == nil {
			k := record.Key{Kind: record.KindGateway}
			k.Cluster, k.Namespace, k.Name = record.SplitName(fleet)
			sites[fleet], clusters[k.Cluster] = &site{key: k, fleet: fleet, uses: map[string][]*hostnames.Use{}}, true
		}
		return sites[fleet]
	}
	for fleet := range placements {
		siteOf(fleet)
	}
	for name := range hostnames.Covering(hostname) { // The hostname itself comes first.
		wanted := func(at assemble.Binding) bool {
			fleet := record.FleetName(at.Gateway.Cluster, at.Gateway.Namespace, at.Gateway.Name)
			if at.Hostname == hostname && name == hostname && !slices.ContainsFunc(siteOf(fleet).bindings,
				func(b assemble.Binding) bool { return b.Listener == at.Listener }) {
				sites[fleet].bindings = append(sites[fleet].bindings, at)
			}
			return at.Hostname == name && sites[fleet] != nil
		}
		for _, k := range routes[name] {
			if name != hostname && !clusters[k.Cluster] {
				continue
			}
			for _, u := range r.Uses(k, wanted) {
				sites[u.Fleet].uses[name] = append(sites[u.Fleet].uses[name], u)
			}
		}
	}
	for _, s := range sites {
		s.offer = r.Offer(hostname, func(name string) []*hostnames.Use { return s.uses[name] })
		if failure := placements[s.fleet].ProbeFailure; failure != nil {
			s.offer = s.offer.FailingAll(failure)
		}
	}
	return slices.SortedFunc(maps.Values(sites), func(a, b *site) int { return a.key.Compare(b.key) })
}

func sortFailingFirst(sites []*site) {
	slices.SortStableFunc(sites, func(a, b *site) int { return min(1, b.offer.Failures()) - min(1, a.offer.Failures()) })
}

// describe returns a Gateway as if it were not in DNS, and without a reason for that.
func (s *site) describe(r *hostnames.Reader, v api.View, hostname string, measured hostview.Rates) hostview.Gateway {
	matches := len(s.offer.Answers())
	out := hostview.Gateway{Ref: api.Ref{Cluster: s.key.Cluster, Kind: "Gateway", Namespace: s.key.Namespace,
		Name: s.key.Name}, Matches: api.Count{Good: matches - s.offer.Failures(), Total: matches}, Rates: measured,
		Certificates: s.certificates(r, hostname), Policies: s.policies(r.State, hostname),
		Placement: hostview.Placement{Addresses: []hostview.Address{}}}
	for _, c := range v.Clusters {
		if c.Name == out.Cluster && c.Drain != nil {
			out.Drained = c.Drain.Percent
		}
	}
	out.Rates.Proxies.Total = measured.Proxies.Good
	for _, g := range v.Gateways {
		if g.Cluster != out.Cluster || g.Namespace != out.Namespace || g.Name != out.Name {
			continue
		}
		out.Rates.Proxies.Total = max(g.Proxies, measured.Proxies.Good)
		for _, a := range g.Addresses {
			out.Addresses = append(out.Addresses, hostview.Address{Address: a, Probe: probe.Unprobed.String()})
		}
	}
	return out
}

// whyNotPlaced says why the leader has not considered a Gateway for a hostname's records.
func (i Inspector) whyNotPlaced(state *assemble.State, s *site, hostname string) (reason, message string) {
	switch {
	case hostname == "":
		return hostview.Unmanaged, "routes without a hostname have no records"
	case !hostnames.TakesPartInDNS(state, s.key):
		return hostview.Unmanaged, `this Gateway lacks the annotation fleetgate.io/dns: "true"`
	}
	return i.DNS.WhyNotConsidered(s.fleet, hostname)
}

func (s *site) certificates(r *hostnames.Reader, hostname string) (out []api.Certificate) {
	for _, at := range s.bindings {
		for _, l := range r.Listeners(*cmp.Or(at.Set, &at.Gateway)) {
			if l.Name != path.Base(at.Listener) {
				continue
			}
			l.Hostname = hostname // The certificates must cover this name, whatever else the listener accepts.
			for _, c := range l.DescribeCertificates(r.Now) {
				if !slices.ContainsFunc(out, func(known api.Certificate) bool {
					return known.Secret == c.Secret && known.Problem == c.Problem
				}) {
					out = append(out, c)
				}
			}
		}
	}
	return out
}

func (s *site) policies(state *assemble.State, hostname string) (out []hostview.Policy) {
	all := slices.Clone(state.GlobalPolicies(s.key))
	for _, at := range s.bindings {
		all = append(all, state.HostPolicies(s.key, at.Port, at.UDP, hostname).Applied...)
	}
	routes, _ := truncate(s.uses[hostname], maxRoutes)
	for _, u := range routes {
		served, _ := state.InEffect(s.fleet, u.Route)
		for _, a := range record.PoliciesIn(served.Value) {
			if a.Guard != nil {
				all = append(all, assemble.Applied{Attached: a})
			}
		}
	}
	for _, a := range all {
		p := hostview.Policy{Ref: api.Ref{Kind: a.Policy.Kind, Namespace: a.Policy.Namespace, Name: a.Policy.Name},
			Global: a.Global, Reports: a.Guard != nil && !a.Enforces()}
		if !a.Global {
			p.Cluster = s.key.Cluster
		}
		if a.ReplacedBy == nil && !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	return out
}

// measuredParts returns what serves the HTTP requests for a hostname. If there are too many routes, it leaves out all
// routes and backends, because a sum over some of them would mislead.
func (s *site) measuredParts(state *assemble.State, hostname string) rates.HostParts {
	out := rates.HostParts{Fleet: s.fleet}
	for _, u := range s.uses[hostname] {
		if u.Answers[0].Kind == hostnames.Stream {
			continue
		}
		for _, a := range u.Answers {
			protocol := "HTTP"
			if a.TLS {
				protocol = "HTTPS"
			}
			out.Ports = append(out.Ports, traffic.PortKey(protocol, strconv.Itoa(int(a.Port))))
		}
		if len(s.uses[hostname]) > maxMeasuredRoutes {
			continue
		}
		out.Routes = append(out.Routes, traffic.RouteKey(translate.ObjectOf(u.Route)))
		for _, k := range state.BackendsOf(u.Route) {
			if k.Role() == "" {
				out.Backends = append(out.Backends, hostnames.TrafficKey(k))
			}
		}
	}
	slices.Sort(out.Ports)
	slices.Sort(out.Backends)
	out.Ports, out.Backends = slices.Compact(out.Ports), slices.Compact(out.Backends)
	return out
}

func (i Inspector) describeRoutes(keys []record.Key) (_ []hostview.Route, more int) {
	broken, others := []hostview.Route{}, []hostview.Route{}
	const maxExamined = 20 * maxRoutes
	keys, unexamined := truncate(keys, maxExamined)
	for _, k := range keys {
		if r := i.Survey.DescribeRoute(k); r.Finding != nil {
			broken = append(broken, r)
		} else {
			others = append(others, r)
		}
	}
	some, more := truncate(append(broken, others...), maxRoutes)
	return some, more + unexamined
}

// truncate returns the first n items of a list, and the number of the others.
func truncate[T any](all []T, n int) (some []T, more int) {
	n = min(n, len(all))
	return all[:n], len(all) - n
}

package planner

import (
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/accesslog"
	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate/explain"
)

// replay compares how the requests in an access log are handled before and after a change. A log names neither the
// Gateway nor the port, so each request is tried on the ports that serve its host.
type replay struct {
	*comparison
	ports              explain.Domains[port]
	hostsByUpstream    map[string][]string // for each upstream, the hosts whose routes lead to it after the change
	upstreamsByBackend map[explain.Backend][]string
}

// newReplay returns a replay for one Gateway, given as "namespace/name", or for all Gateways of the cluster if that
// argument is empty.
func newReplay(c *comparison, only string) (*replay, error) {
	r := &replay{comparison: c, ports: explain.Domains[port]{}, hostsByUpstream: map[string][]string{},
		upstreamsByBackend: map[explain.Backend][]string{}}
	places, found := map[virtualHost]bool{}, only == ""
	for _, gateway := range c.gateways() {
		if gateway.Cluster != c.result.Cluster && !c.changesGlobalPolicy || only != "" &&
			only != gateway.Namespace+"/"+gateway.Name {
			continue
		}
		found = true
		for _, s := range []snapshot{c.before, c.after} {
			sites, err := s.matchesByVirtualHost(gateway)
			if err != nil {
				return nil, err
			}
			for at, matches := range sites {
				if at.isHTTP() && (at.domain != "*" || len(matches) > 0) {
					places[at] = true
				}
				if s.State == c.after.State {
					r.indexHostsByUpstream(at, matches)
				}
			}
		}
	}
	if !found {
		return nil, Errorf(http.StatusBadRequest, "cluster %s has no Gateway %s", c.result.Cluster, only)
	}
	for _, at := range slices.SortedFunc(maps.Keys(places), virtualHost.compare) {
		r.ports[at.domain] = append(r.ports[at.domain], at.port)
	}
	return r, nil
}

// portProbe is a logged request on one port.
type portProbe struct {
	port
	probe explain.Probe
}

// portProbes returns one attempt for each port that may have received a logged request for host.
func (r *replay) portProbes(e accesslog.Entry, host string) (out []portProbe) {
	authority := url.URL{Host: host}
	name := strings.TrimSuffix(authority.Hostname(), ".")
	target, err := url.ParseRequestURI(e.Target)
	if err != nil {
		return nil
	}
	ports := r.ports.Covering(name)
	named := func(p port) bool { return strconv.Itoa(p.number) == authority.Port() }
	hasPort := slices.ContainsFunc(ports, named) // If no port matches, the logged port belongs to a load balancer.
	from, _ := netip.ParseAddr(e.Client)
	for i, p := range ports {
		if slices.Contains(ports[:i], p) || hasPort && !named(p) || e.Scheme != "" && e.Scheme != p.scheme {
			continue
		}
		u := p.url(strings.TrimSuffix(host, ":"+authority.Port()))
		u.Path, u.RawPath, u.RawQuery = target.Path, target.RawPath, target.RawQuery
		out = append(out, portProbe{p, explain.Probe{URL: u, Method: e.Method, From: from}})
	}
	return out
}

// displayRequest returns a logged request in a form that is safe to show, without its query.
func (r *replay) displayRequest(e accesslog.Entry, a portProbe) plan.Request {
	request := r.requestOf(a.port, a.probe)
	request.URL, request.Line = withoutQuery(request.URL), e.Line
	return request
}

// compareEntry compares how the request in one access log entry is handled before and after the change.
func (r *replay) compareEntry(e accesslog.Entry) error {
	e.Line = max(e.Line, 1)
	if e.Nginx.Status != 0 {
		return r.compareNginxEntry(e)
	}
	type traced struct {
		portProbe
		before, after explain.Answer
	}
	var all, same []traced // same holds the attempts that take the logged route before the change.
	for _, a := range r.portProbes(e, e.Host) {
		before, after, err := r.trace(a.port, a.probe)
		if err != nil {
			return err
		}
		all = append(all, traced{a, before, after})
		if nameOfRoute(before.Object) == e.Route {
			same = append(same, traced{a, before, after})
		}
	}
	switch {
	case len(all) == 0:
		r.result.Counts.Unserved += e.Count
		return nil
	case len(same) == 0:
		r.result.Counts.Diverted, same = r.result.Counts.Diverted+e.Count, all
	}
	r.result.Counts.Compared += e.Count
	listed := false
	for _, t := range same {
		before, after := r.before.newTrace(t.gateway, t.before, true), r.after.newTrace(t.gateway, t.after, true)
		if settings, differs := differences(before, after); differs {
			request := r.displayRequest(e, t.portProbe)
			r.addLostChecks(before, after, request)
			if !listed {
				was, is := displayAnswers(t.before, t.after, request, settings)
				r.addDifference(request, "", e.Count, was, is, settings)
				listed = true
			}
		}
	}
	return nil
}

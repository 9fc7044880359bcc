package planner

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cmd/internal/accesslog"
	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/explain"
)

// maxCandidateHosts limits how many hosts are tried for an ingress-nginx log line that names no host. If this many
// hosts lead to the line's backend, the line is counted as undecided.
const maxCandidateHosts = 32

// upstreamsOf returns the upstream names that ingress-nginx uses for a backend: one with the port number, and one with
// the port name.
func (r *replay) upstreamsOf(b explain.Backend) []string {
	b.Endpoints = 0
	if names, ok := r.upstreamsByBackend[b]; ok {
		return names
	}
	prefix, ref := b.Namespace+"-"+b.Name+"-", event.Ref{Kind: "Service", Namespace: b.Namespace, Name: b.Name}
	names := []string{prefix + strconv.Itoa(b.Port)}
	if s, ok := cmp.Or(r.manifestObjects[ref], r.liveObject(ref)).(*corev1.Service); ok {
		for _, p := range s.Spec.Ports {
			if int(p.Port) == b.Port && p.Name != "" {
				names = append(names, prefix+p.Name)
			}
		}
	}
	r.upstreamsByBackend[b] = names
	return names
}

// indexHostsByUpstream adds a virtual host's hostname to r.hostsByUpstream, under the ingress-nginx upstream name of
// each backend to which the given matches forward.
func (r *replay) indexHostsByUpstream(at virtualHost, matches []explain.Match) {
	for _, m := range matches {
		for _, b := range m.Backends() {
			for _, name := range r.upstreamsOf(b) {
				if known := r.hostsByUpstream[name]; len(known) < maxCandidateHosts &&
					!slices.Contains(known, sampleHost(at.domain)) {
					r.hostsByUpstream[name] = append(known, sampleHost(at.domain))
					slices.Sort(r.hostsByUpstream[name])
				}
			}
		}
	}
}

// verdict says whether Fleetgate would do what ingress-nginx did. If a request is tried on several ports, the verdict
// with the highest value is used.
type verdict int

const (
	disagrees verdict = iota
	undecided
	agrees
)

// verdictExample is a verdict together with the request that demonstrates it, and Fleetgate's handling of that request.
type verdictExample struct {
	verdict
	request plan.Request
	answer  explain.Answer
}

// compareNginxEntry compares how Fleetgate would handle a request after the change with what ingress-nginx logged. A
// log line without a host is tried with each host that leads to the line's backend. Such a line counts as undecided
// unless all hosts give the same verdict.
func (r *replay) compareNginxEntry(e accesslog.Entry) error {
	counts, hosts := &r.result.Counts, []string{e.Host}
	if e.Host == "" && len(r.hostsByUpstream[e.Nginx.Upstream]) > 0 {
		hosts = r.hostsByUpstream[e.Nginx.Upstream]
	}
	noBackend := e.Nginx.Upstream == "" || e.Nginx.Upstream == accesslog.DefaultUpstream
	if e.Host == "" && noBackend || len(hosts) >= maxCandidateHosts {
		counts.Undecided += e.Count
		return nil
	}
	var first verdictExample
	for i, host := range hosts {
		j, err := r.bestVerdict(e, host)
		if err != nil {
			return err
		}
		if i == 0 {
			first = j
		}
		if j.verdict == undecided || j.verdict != first.verdict {
			counts.Undecided += e.Count
			return nil
		}
	}
	counts.Compared += e.Count
	if e.Host != hosts[0] {
		counts.Inferred += e.Count
	}
	if first.verdict == disagrees {
		r.addNginxDifference(e, first)
	}
	return nil
}

func (r *replay) addNginxDifference(e accesslog.Entry, j verdictExample) {
	before, upstream := fmt.Sprint("ingress-nginx answered ", e.Nginx.Status), cmp.Or(e.Nginx.Canary, e.Nginx.Upstream)
	if e.Nginx.Forwarded {
		before = "ingress-nginx forwarded to " + upstream
	} else if upstream != "" && !e.Nginx.StatusOnly {
		before += " in front of " + upstream
	}
	after := displayAnswer(j.answer, j.request)
	switch {
	case len(after.Outcomes) > 0:
	case e.Host == "":
		after.Text = "no route leads to that backend"
	default:
		after.Text = r.whyUnserved(e)
	}
	r.addDifference(j.request, "", e.Count, plan.Answer{Text: before}, after, nil)
}

// whyUnserved returns why no port accepts a request.
func (r *replay) whyUnserved(e accesslog.Entry) string {
	scheme := e.Scheme
	e.Scheme = ""
	switch {
	case scheme == "" || len(r.portProbes(e, e.Host)) == 0:
		return "no Gateway has the host"
	case scheme == "https":
		return "no Gateway has the host on HTTPS: give it a certificate, or convert with --default-certificate"
	}
	return "no Gateway has the host on HTTP: add a listener for it"
}

// bestVerdict returns the best verdict among the ports that serve host. An empty host means that the host is unknown.
func (r *replay) bestVerdict(e accesslog.Entry, host string) (best verdictExample, err error) {
	best.request = plan.Request{Method: e.Method, URL: host + withoutQuery(e.Target), Line: e.Line}
	if host == "" {
		return best, nil
	}
	if e.Scheme != "" {
		best.request.URL = e.Scheme + "://" + best.request.URL
	}
	attempts := r.portProbes(e, host)
	if len(attempts) == 0 {
		best.verdict = r.verdictOn(e.Nginx, explain.Answer{}, explain.Outcome{Status: http.StatusNotFound})
	}
	for i, a := range attempts {
		answer, err := r.after.tracer.Trace(a.gateway, a.probe)
		if err != nil {
			return best, err
		}
		v := disagrees
		for _, o := range answer.Outcomes {
			v = max(v, r.verdictOn(e.Nginx, answer, o))
		}
		if v == agrees {
			return verdictExample{verdict: v}, nil
		}
		if i == 0 || v > best.verdict {
			best = verdictExample{v, r.displayRequest(e, a), answer}
		}
	}
	return best, nil
}

// verdictOn compares what ingress-nginx did with a request with one possible outcome of that request in Fleetgate.
func (r *replay) verdictOn(n accesslog.Nginx, a explain.Answer, o explain.Outcome) verdict {
	leadsTo := func(upstream string) bool {
		return o.Backend != nil && slices.Contains(r.upstreamsOf(*o.Backend), upstream)
	}
	checks := slices.ContainsFunc(a.Requires, func(q explain.Requirement) bool {
		return q != explain.ProxyProtocol && q != explain.WithinLimits && q != explain.PassesFirewall
	})
	same := false
	switch {
	case n.StatusOnly:
		return verdictOnStatus(n.Status, o, checks)
	case n.Upstream == accesslog.DefaultUpstream && n.Forwarded:
		same = o.Status == http.StatusNotFound
	case n.Forwarded && n.Canary != "" && leadsTo(n.Upstream): // a header or a cookie may have chosen the canary
		return undecided
	case n.Forwarded:
		same = o.Action == explain.Forward && leadsTo(cmp.Or(n.Canary, n.Upstream))
	case n.Status/100 == 3: // a redirect to HTTPS, to another URL, or to a sign-in page
		same = o.Action == explain.Redirect || checks && n.Status == http.StatusFound
	case n.Status == http.StatusUnauthorized || n.Status == http.StatusForbidden:
		same = checks || o.Status == n.Status
	case n.Upstream == "" || n.Upstream == accesslog.DefaultUpstream:
		same = o.Status == n.Status
		if !same {
			return undecided
		}
	default: // a limit was hit, the backend had no pods, or the client disconnected
		same = leadsTo(n.Upstream) || o.Status == n.Status
	}
	if same {
		return agrees
	}
	return disagrees
}

// verdictOnStatus compares a logged HTTP status with one possible outcome of the request in Fleetgate. It is for logs
// that do not tell whether ingress-nginx or a backend sent the status. The last argument says whether Fleetgate applies
// an access check to the request.
func verdictOnStatus(status int, o explain.Outcome, checks bool) verdict {
	refused := status == http.StatusUnauthorized || status == http.StatusForbidden
	switch {
	case o.Status == status, status/100 == 3 && o.Action == explain.Redirect, checks && refused,
		status < 300 && o.Action == explain.Forward:
		return agrees
	case status >= 400 || o.Action == explain.Forward:
		return undecided
	}
	return disagrees
}

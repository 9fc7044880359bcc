package problems

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxShownCertificateNames limits how many of a certificate's subject alternative names are shown.
const maxShownCertificateNames = 100

// Listener holds what is needed to diagnose one listener of a Gateway or ListenerSet: its certificates, or the reason
// why it is invalid.
type Listener struct {
	Owner          api.Ref // a Gateway or a ListenerSet
	Name, Hostname string
	Port           int32
	Certificates   []Certificate // nil if any of them cannot be read
	// Invalid explains why the listener does not forward requests, using the text of its conditions. It is nil if the
	// listener forwards requests.
	Invalid *api.Finding
	// Conflicted means that another listener has the same port, and the same hostname or another protocol.
	Conflicted bool

	clientCA *clientCA // nil if clients need no certificate

	allowedRouteKinds []string // the route kinds that the listener allows
	allowedRoutesFrom string   // "All", "Same" or another value of record.Allowed.From
}

// Admits reports whether the listener is certain to accept a route with the given hostnames, provided that a parentRef
// of the route selects the listener. An empty list of hostnames matches any host.
func (l Listener) Admits(route api.Ref, hostnames []string) bool {
	meets := func(host string) bool {
		return explain.MatchesDomain(l.Hostname, host) || explain.MatchesDomain(host, l.Hostname)
	}
	return slices.Contains(l.allowedRouteKinds, route.Kind) &&
		(l.allowedRoutesFrom == "All" || l.allowedRoutesFrom == "Same" && route.Namespace == l.Owner.Namespace) &&
		(l.Hostname == "" || len(hostnames) == 0 || slices.ContainsFunc(hostnames, meets))
}

// ListenersToCheck returns those listeners of a Gateway or ListenerSet that are invalid or have certificates. Other
// listeners cannot have a finding. The result is empty if Fleetgate does not manage the object.
func ListenersToCheck(state *assemble.State, k record.Key, read CertificateReader) (out []Listener) {
	kind, listeners, statuses, facts, problems := listenersWithStatus(state, k)
	for _, l := range listeners {
		i := slices.IndexFunc(statuses, func(s gatewayv1.ListenerStatus) bool { return string(s.Name) == l.Name })
		if i < 0 {
			continue
		}
		next := Listener{Owner: refOf(k, kind), Name: l.Name, Hostname: l.Hostname, Port: l.Port,
			allowedRouteKinds: l.Kinds,
			allowedRoutesFrom: l.Allowed.From}
		all := statusview.Conditions(statuses[i].Conditions, problems[l.Name])
		if api.FindCondition(all, "Programmed").Status == "False" {
			next.Invalid = conditionFinding(next.Owner, *api.FirstBad(all), "listener "+l.Name+": ")
			next.Conflicted = api.FindCondition(all, "Conflicted").Status == "True"
		} else {
			next.Certificates, next.clientCA = readCertificates(l.SecretKeys, read), clientCAOf(state, k, facts[i])
		}
		if next.Invalid != nil || next.Certificates != nil || next.clientCA != nil {
			out = append(out, next)
		}
	}
	return out
}

// CertificateFindings checks the certificates of the given Gateways and ListenerSets, and checks that a certificate
// covers each of the given route hostnames. It returns the findings without duplicates.
func CertificateFindings(state *assemble.State, owners []record.Key, hosts []Host, read CertificateReader,
	now time.Time) (out []api.Finding) {
	for _, k := range owners {
		for _, l := range ListenersToCheck(state, k, read) {
			out = append(out, l.Findings(l.Hostname, now)...)
		}
	}
	byOwner := map[record.Key][]Host{}
	for _, h := range hosts {
		byOwner[h.Owner] = append(byOwner[h.Owner], h)
	}
	for _, k := range slices.SortedFunc(maps.Keys(byOwner), record.Key.Compare) {
		for _, l := range ListenersToCheck(state, k, read) {
			out = append(out, l.HostFindings(byOwner[k])...)
		}
	}
	return Distinct(out)
}

func listenersWithStatus(state *assemble.State, k record.Key) (kind string, _ []record.Listener,
	_ []gatewayv1.ListenerStatus, _ []assemble.ListenerFacts, _ map[string][]record.Problem) {
	served, _ := state.InEffect("", k)
	switch owner := served.Value.(type) {
	case *record.Gateway:
		s, _ := state.GatewayStatus(k)
		return "Gateway", owner.Listeners, s.Listeners, s.Facts, s.Problems
	case *record.ListenerSet:
		s, _ := state.ListenerSetStatus(k)
		return "ListenerSet", owner.Listeners, api.ListenersOfEntries(s.Listeners), s.Facts, s.Problems
	}
	return "", nil, nil, nil, nil
}

func readCertificates(secrets []record.Key, read CertificateReader) (out []Certificate) {
	for _, k := range secrets {
		c, ok := read(k)
		if !ok {
			return nil
		}
		out = append(out, c)
	}
	return out
}

// Expiring returns the certificates whose validity decides the listener's Findings.
func (l Listener) Expiring() []Certificate {
	if l.clientCA == nil {
		return l.Certificates
	}
	return append(slices.Clip(l.Certificates), l.clientCA.Certificate)
}

// Findings returns the certificate problems that clients of host see on this listener at time now. The host may be a
// wildcard, or "" for any host.
func (l Listener) Findings(host string, now time.Time) (out []api.Finding) {
	offered := l.certificatesFor(host)
	covered := len(offered) > 0
	if !covered {
		offered = l.Certificates
	}
	for _, c := range offered {
		if f := c.FindingAt(now); f != nil {
			out = append(out, *f)
		}
	}
	if !covered && len(offered) > 0 {
		out = append(out, l.notCoveredFinding(host))
	}
	if f := l.clientCA.findingAt(now); f != nil {
		out = append(out, *f)
	}
	return out
}

// certificatesFor returns the listener's certificates that cover a host, or all of its certificates if host is "".
// Envoy presents one of these to the client.
func (l Listener) certificatesFor(host string) []Certificate {
	return slices.DeleteFunc(slices.Clone(l.Certificates), func(c Certificate) bool {
		return host != "" && !slices.ContainsFunc(c.Names,
			func(name string) bool { return certificateNameCovers(name, host) })
	})
}

func (l Listener) notCoveredFinding(host string) api.Finding {
	var names []string
	for _, c := range l.Certificates {
		names = append(names, c.Names[:min(len(c.Names), maxShownCertificateNames)]...)
	}
	has := fmt.Sprintf("is for %q", names[:min(len(names), 5)])
	if len(names) == 0 {
		has = "has no subject alternative name, and browsers ignore the common name"
	}
	return *errorFinding(l.Owner, "HostnameNotCovered", fmt.Sprintf(
		"listener %s: its certificate %s, so clients of %s refuse it: issue one for that hostname", l.Name, has, host))
}

// FirstCertificateError returns the first error among the listener's Findings for host, or nil if there is none.
func (l Listener) FirstCertificateError(host string, now time.Time) *api.Finding {
	for _, f := range l.Findings(host, now) {
		if f.Severity == api.SeverityError {
			return &f
		}
	}
	return nil
}

// WildcardError is like FirstCertificateError, but counts only the certificates that are for a whole wildcard.
func (l Listener) WildcardError(wildcard string, now time.Time) *api.Finding {
	whole := l
	whole.Certificates = l.certificatesFor("_" + wildcard[1:]) // No certificate names this host.
	if len(whole.Certificates) == 0 && len(l.Certificates) > 0 {
		return new(l.notCoveredFinding(wildcard))
	}
	return whole.FirstCertificateError(wildcard, now)
}

// DescribeCertificates returns the listener's certificates in the form that the admin API shows.
func (l Listener) DescribeCertificates(now time.Time) (out []api.Certificate) {
	failure := l.FirstCertificateError(l.Hostname, now)
	for _, c := range l.Certificates {
		next := api.Certificate{Secret: c.Secret.Namespace + "/" + c.Secret.Name, Issuer: c.Issuer,
			Names: append([]string{}, c.Names[:min(len(c.Names), maxShownCertificateNames)]...), NotAfter: c.Until.UTC()}
		if failure != nil && failure.Subject == l.Owner && !IsOfClientCA(*failure) {
			next.Problem, next.Severity = failure.Reason, failure.Severity
		} else if f := c.FindingAt(now); f != nil {
			next.Problem, next.Severity = f.Reason, f.Severity
		}
		out = append(out, next)
	}
	return out
}

// certificateNameCovers reports whether a name in a certificate is valid for a listener's hostname. If the hostname is
// a wildcard, it is enough that the name is valid for one host under that wildcard. A certificate's wildcard matches
// one label (RFC 9525, 6.3), whereas a listener's wildcard matches any number of labels.
func certificateNameCovers(name, hostname string) bool {
	name = strings.ToLower(name)
	if suffix, ok := strings.CutPrefix(hostname, "*"); ok {
		return strings.HasSuffix(name, suffix)
	}
	_, parent, _ := strings.Cut(hostname, ".")
	return name == hostname || name == "*."+parent
}

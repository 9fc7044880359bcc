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

// maxNames bounds the names of a certificate that are shown.
const maxNames = 100

// Listener is a listener that has certificates, or that does not forward requests.
type Listener struct {
	Owner          api.Ref // a Gateway or a ListenerSet
	Name, Hostname string
	Port           int32
	Certificates   []Certificate // nil if any of them cannot be read
	// Invalid is why it does not forward requests, in the words of its conditions; nil = it does.
	Invalid *api.Finding

	kinds []string // of the routes that it admits
	from  string   // the namespaces of these routes, as in record.Allowed
}

// Admits reports whether a route with some hostnames, none = any, would certainly be attached if it names the listener.
func (l Listener) Admits(route api.Ref, hostnames []string) bool {
	meets := func(host string) bool {
		return explain.MatchesDomain(l.Hostname, host) || explain.MatchesDomain(host, l.Hostname)
	}
	return slices.Contains(l.kinds, route.Kind) &&
		(l.from == "All" || l.from == "Same" && route.Namespace == l.Owner.Namespace) &&
		(l.Hostname == "" || len(hostnames) == 0 || slices.ContainsFunc(hostnames, meets))
}

// ListenersOf examines the listeners of a Gateway or a ListenerSet of Fleetgate. It returns those about which there may
// be a finding, now or later.
func ListenersOf(state *assemble.State, k record.Key, read Reader) (out []Listener) {
	kind, listeners, statuses, problems := listenersOf(state, k)
	for _, l := range listeners {
		i := slices.IndexFunc(statuses, func(s gatewayv1.ListenerStatus) bool { return string(s.Name) == l.Name })
		if i < 0 {
			continue
		}
		next := Listener{Owner: refOf(k, kind), Name: l.Name, Hostname: l.Hostname, Port: l.Port, kinds: l.Kinds,
			from: l.Allowed.From}
		all := statusview.Conditions(statuses[i].Conditions, problems[l.Name])
		if api.FindCondition(all, "Programmed").Status == "False" {
			next.Invalid = ofCondition(next.Owner, *api.FirstBad(all), "listener "+l.Name+": ")
		} else {
			next.Certificates = readAll(l.SecretKeys, read)
		}
		if next.Invalid != nil || next.Certificates != nil {
			out = append(out, next)
		}
	}
	return out
}

// OfCertificates returns the findings about the certificates of some Gateways and ListenerSets, and about some hosts of
// routes, each of them once.
func OfCertificates(state *assemble.State, owners []record.Key, hosts []Host, read Reader,
	now time.Time) (out []api.Finding) {
	for _, k := range owners {
		for _, l := range ListenersOf(state, k, read) {
			out = append(out, l.Findings(l.Hostname, now)...)
		}
	}
	byOwner := map[record.Key][]Host{}
	for _, h := range hosts {
		byOwner[h.Owner] = append(byOwner[h.Owner], h)
	}
	for _, k := range slices.SortedFunc(maps.Keys(byOwner), record.Key.Compare) {
		for _, l := range ListenersOf(state, k, read) {
			out = append(out, l.OfHosts(byOwner[k])...)
		}
	}
	return distinct(out)
}

func listenersOf(state *assemble.State, k record.Key) (kind string, _ []record.Listener, _ []gatewayv1.ListenerStatus,
	_ map[string][]record.Problem) {
	served, _ := state.InEffect("", k)
	switch owner := served.Value.(type) {
	case *record.Gateway:
		s, _ := state.GatewayStatus(k)
		return "Gateway", owner.Listeners, s.Listeners, s.Problems
	case *record.ListenerSet:
		s, _ := state.ListenerSetStatus(k)
		return "ListenerSet", owner.Listeners, api.ListenersOfEntries(s.Listeners), s.Problems
	}
	return "", nil, nil, nil
}

func readAll(secrets []record.Key, read Reader) (out []Certificate) {
	for _, k := range secrets {
		c, ok := read(k)
		if !ok {
			return nil
		}
		out = append(out, c)
	}
	return out
}

// Findings returns what is wrong with the certificates of a listener at a time, for the clients of a host. The host may
// be a wildcard, or "" for any.
func (l Listener) Findings(host string, now time.Time) (out []api.Finding) {
	offered := l.offered(host)
	covered := len(offered) > 0
	if !covered {
		offered = l.Certificates
	}
	for _, c := range offered {
		if f := c.At(now); f != nil {
			out = append(out, *f)
		}
	}
	if covered || len(offered) == 0 {
		return out
	}
	return append(out, l.notCovered(host))
}

// offered returns the certificates that cover a host, among which Envoy chooses.
func (l Listener) offered(host string) []Certificate {
	return slices.DeleteFunc(slices.Clone(l.Certificates), func(c Certificate) bool {
		return host != "" && !slices.ContainsFunc(c.Names, func(name string) bool { return covers(name, host) })
	})
}

func (l Listener) notCovered(host string) api.Finding {
	var names []string
	for _, c := range l.Certificates {
		names = append(names, c.Names[:min(len(c.Names), maxNames)]...)
	}
	has := fmt.Sprintf("is for %q", names[:min(len(names), 5)])
	if len(names) == 0 {
		has = "has no subject alternative name, and browsers ignore the common name"
	}
	return *failure(l.Owner, "HostnameNotCovered", fmt.Sprintf(
		"listener %s: its certificate %s, so clients of %s refuse it: issue one for that hostname", l.Name, has, host))
}

// Failure returns the first error among Findings, or nil.
func (l Listener) Failure(host string, now time.Time) *api.Finding {
	for _, f := range l.Findings(host, now) {
		if f.Severity == api.SeverityError {
			return &f
		}
	}
	return nil
}

// Describe returns the certificates of a listener for users.
func (l Listener) Describe(now time.Time) (out []api.Certificate) {
	failure := l.Failure(l.Hostname, now)
	for _, c := range l.Certificates {
		next := api.Certificate{Secret: c.Secret.Namespace + "/" + c.Secret.Name, Issuer: c.Issuer,
			Names: append([]string{}, c.Names[:min(len(c.Names), maxNames)]...), NotAfter: c.Until.UTC()}
		if failure != nil && failure.Subject == l.Owner {
			next.Problem, next.Severity = failure.Reason, failure.Severity
		} else if f := c.At(now); f != nil {
			next.Problem, next.Severity = f.Reason, f.Severity
		}
		out = append(out, next)
	}
	return out
}

// covers reports whether a name in a certificate is valid for a listener's hostname, or for some of the hosts of a
// wildcard. The wildcard of a certificate stands for one label (RFC 9525, 6.3), that of a listener for any number.
func covers(name, hostname string) bool {
	name = strings.ToLower(name)
	if suffix, ok := strings.CutPrefix(hostname, "*"); ok {
		return strings.HasSuffix(name, suffix)
	}
	_, parent, _ := strings.Cut(hostname, ".")
	return name == hostname || name == "*."+parent
}

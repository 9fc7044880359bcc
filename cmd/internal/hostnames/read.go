// SPDX-License-Identifier: Apache-2.0

package hostnames

import (
	"cmp"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A Use is what one route answers for one hostname on one Gateway.
type Use struct {
	Hostname string // "" stands for any hostname
	Fleet    string
	Route    record.Key
	Created  int64 // when the route was created, in Unix seconds
	Answers  []Answer
	DNS      *record.RouteDNS // nil if the route has no annotation about DNS

	wildcards map[int32]wildcardBinding // by port
}

// Equal reports whether two uses have the same content.
func (u *Use) Equal(v *Use) bool { return reflect.DeepEqual(u, v) }

// comparePrecedence orders routes as the Gateway API does if they have the same match.
func comparePrecedence(a, b *Use) int {
	return cmp.Or(cmp.Compare(a.Created, b.Created), a.Route.Compare(b.Route))
}

// A Reader reads what routes answer. It caches the state of listeners and backends, so use a new one after the
// State has changed.
type Reader struct {
	State        *assemble.State
	Certificates problems.CertificateReader
	Now          time.Time // Now is the time at which certificates must be valid.
	// FoundEmpty is called with each backend that the Reader finds without a ready endpoint. It may be nil.
	FoundEmpty func(backend record.Key)
	// Observed returns what the agents of a fleet report. It may be nil.
	Observed func(fleet string) Observed

	listeners map[record.Key][]problems.Listener // by Gateway or ListenerSet
	empty     map[record.Key]bool                // whether a backend lacks endpoints
}

// Uses returns what the served version of a route answers, for those of its bindings for which wanted returns true.
func (r *Reader) Uses(route record.Key, wanted func(assemble.Binding) bool) (out []*Use) {
	bindings := slices.DeleteFunc(r.bindings(route), func(at assemble.Binding) bool { return !wanted(at) })
	r.eachBinding(route, bindings, func(at assemble.Binding, read *record.Route, answers []Verdict) {
		if read.Object.Kind == "TCPRoute" || read.Object.Kind == "UDPRoute" {
			return
		}
		fleet := fleetOf(at)
		i := slices.IndexFunc(out, func(u *Use) bool { return u.Fleet == fleet && u.Hostname == at.Hostname })
		if i < 0 {
			i, out = len(out), append(out, &Use{Hostname: at.Hostname, Fleet: fleet, Route: route,
				Created: read.Created.Unix(), DNS: read.DNS})
		}
		tls, failure := r.listenerState(at)
		if strings.HasPrefix(at.Hostname, "*") && TakesPartInDNS(r.State, at.Gateway) {
			if out[i].wildcards == nil {
				out[i].wildcards = map[int32]wildcardBinding{}
			}
			out[i].wildcards[at.Port] = wildcardBinding{at, r.certificateFailure(at, at.Hostname)}
		}
		out[i].Answers = slices.Grow(out[i].Answers, len(answers))
		checks := listenerChecks(r.State, at, tls && answers[0].Kind != Stream)
		for _, a := range answers {
			a.Checks |= checks
			a.Port, a.TLS, a.Failure = at.Port, tls || a.Kind == Stream, cmp.Or(failure, a.Failure)
			out[i].Answers = append(out[i].Answers, a.Answer)
		}
	})
	return out
}

// bindings returns where a route is served, and where it would be if its listeners were valid, sorted by Gateway.
func (r *Reader) bindings(k record.Key) []assemble.Binding {
	out := r.State.Bindings(k)
	served, _ := r.State.InEffect("", k)
	route, ok := served.Value.(*record.Route)
	if !ok {
		return out
	}
	for _, p := range route.Parents {
		owner := record.Key{Cluster: k.Cluster, Namespace: p.Namespace, Kind: record.KindGateway, Name: p.Name}
		at := assemble.Binding{Gateway: owner}
		if p.Kind == "ListenerSet" {
			owner.Kind, at.Set = record.KindListenerSet, &owner
			at.Gateway, _, _ = r.State.ParentOf(owner)
		}
		for _, l := range r.Listeners(owner) {
			// The port and the hostname of a listener that has lost a conflict belong to another listener.
			if l.Invalid == nil || l.Conflicted || cmp.Or(p.SectionName, l.Name) != l.Name ||
				cmp.Or(p.Port, l.Port) != l.Port || !l.Admits(refOf(k), route.Hostnames) {
				continue
			}
			for _, hostname := range intersection(l.Hostname, route.Hostnames) {
				at.Listener, at.Port, at.Hostname = l.Name, l.Port, hostname
				out = append(out, at)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b assemble.Binding) int { return a.Gateway.Compare(b.Gateway) })
	return out
}

// intersection returns the hostnames that a listener and a route have in common.
func intersection(listener string, route []string) (out []string) {
	if len(route) == 0 {
		return []string{listener}
	}
	for _, hostname := range route {
		if slices.Contains(slices.Collect(Covering(hostname)), listener) {
			out = append(out, hostname)
		} else if slices.Contains(slices.Collect(Covering(listener)), hostname) {
			out = append(out, listener)
		}
	}
	return out
}

// Listeners returns the listeners of a Gateway or ListenerSet that are invalid or have certificates.
func (r *Reader) Listeners(owner record.Key) []problems.Listener {
	all, known := r.listeners[owner]
	if !known {
		if r.listeners == nil {
			r.listeners = map[record.Key][]problems.Listener{}
		}
		all = problems.ListenersToCheck(r.State, owner, r.Certificates)
		r.listeners[owner] = all
	}
	return all
}

// listenerState returns whether a binding's listener terminates TLS, and why requests fail before they reach a route.
func (r *Reader) listenerState(at assemble.Binding) (tls bool, failure *api.Finding) {
	owner, name := *cmp.Or(at.Set, &at.Gateway), path.Base(at.Listener)
	tls = slices.ContainsFunc(problems.DeclaredListeners(r.State, owner), func(l record.Listener) bool {
		return l.Name == name && l.Protocol != "HTTP"
	})
	for _, l := range r.Listeners(owner) {
		if l.Name == name {
			failure = cmp.Or(l.Invalid, l.FirstCertificateError(at.Hostname, r.Now))
		}
	}
	return tls, failure
}

func (r *Reader) authServerFailure(servers []problems.AuthServer) *api.Finding {
	for _, s := range servers {
		if r.lacksEndpoints(s.Backend) {
			return s.NoEndpointsFinding(0)
		}
	}
	return nil
}

func (r *Reader) lacksEndpoints(backend record.Key) bool {
	empty, known := r.empty[backend]
	if !known {
		if r.empty == nil {
			r.empty = map[record.Key]bool{}
		}
		empty = explain.LacksEndpoints(r.State, backend)
		r.empty[backend] = empty
	}
	if empty && r.FoundEmpty != nil {
		r.FoundEmpty(backend)
	}
	return empty
}

func refOf(k record.Key) api.Ref {
	kind, namespace, name := translate.ObjectOf(k)
	return api.Ref{Cluster: k.Cluster, Kind: kind, Namespace: namespace, Name: name}
}

func newFailure(about record.Key, reason, message string) *api.Finding {
	const maxMessageBytes = 400
	return &api.Finding{Severity: api.SeverityError, Subject: refOf(about), Reason: reason,
		Message: strings.ToValidUTF8(message[:min(len(message), maxMessageBytes)], "")}
}

// GlobalPolicies returns the sorted names of the global policies that make a Gateway deny clients by default.
func GlobalPolicies(state *assemble.State, gateway record.Key) (out []string) {
	for _, p := range state.GlobalPolicies(gateway) {
		if checksOf(p.Attached).compared() != 0 {
			out = append(out, p.Policy.Name)
		}
	}
	slices.Sort(out)
	return out
}

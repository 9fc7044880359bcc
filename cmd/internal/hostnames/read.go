// SPDX-License-Identifier: Apache-2.0

package hostnames

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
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

	listeners map[record.Key][]problems.Listener // by Gateway or ListenerSet
	empty     map[record.Key]bool                // whether a backend lacks endpoints
}

// Uses returns what the served version of a route answers, for those of its bindings for which wanted returns true.
func (r *Reader) Uses(route record.Key, wanted func(assemble.Binding) bool) (out []*Use) {
	var answers []Answer
	var read *record.Route
	var fleet string
	for _, at := range r.bindings(route) {
		if !wanted(at) {
			continue
		}
		if next := record.FleetName(at.Gateway.Cluster, at.Gateway.Namespace, at.Gateway.Name); next != fleet {
			fleet = next
			read, answers = r.answersOf(route, fleet)
		}
		if len(answers) == 0 {
			continue
		}
		i := slices.IndexFunc(out, func(u *Use) bool { return u.Fleet == fleet && u.Hostname == at.Hostname })
		if i < 0 {
			i, out = len(out), append(out, &Use{Hostname: at.Hostname, Fleet: fleet, Route: route,
				Created: read.Created.Unix()})
		}
		tls, failure := r.listenerState(at)
		if strings.HasPrefix(at.Hostname, "*") && TakesPartInDNS(r.State, at.Gateway) {
			if out[i].wildcards == nil {
				out[i].wildcards = map[int32]wildcardBinding{}
			}
			out[i].wildcards[at.Port] = wildcardBinding{at, r.certificateFailure(at, at.Hostname)}
		}
		out[i].Answers = slices.Grow(out[i].Answers, len(answers))
		for _, a := range answers {
			a.Port, a.TLS, a.Failure = at.Port, tls || a.Kind == Stream, cmp.Or(failure, a.Failure)
			out[i].Answers = append(out[i].Answers, a)
		}
	}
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
	if failure != nil {
		return tls, failure
	}
	if why := r.State.HostPolicies(at.Gateway, at.Port, at.UDP, at.Hostname).Closed; why != "" {
		return tls, newFailure(owner, record.ReasonNotEnforced, why)
	}
	return tls, r.authServerFailure(problems.AuthServersAt(r.State, at))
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

// routeFailures holds the known problems of a route. Each match is then checked for the problems that affect it.
type routeFailures struct {
	whole    *api.Finding            // a problem that makes all requests fail
	rule     *api.Finding            // a problem that makes the requests of some rule fail
	backends map[string]*api.Finding // the problem of each backend, or nil, by the name of its Envoy cluster
	any      bool                    // some rule or backend has a problem
}

// answersOf returns the version of a route that a fleet runs, and its matches without their ports.
func (r *Reader) answersOf(k record.Key, fleet string) (route *record.Route, out []Answer) {
	served, _ := r.State.InEffect(fleet, k)
	route, ok := served.Value.(*record.Route)
	if !ok || route.Object.Kind == "TCPRoute" || route.Object.Kind == "UDPRoute" {
		return nil, nil
	}
	failures := r.failuresOf(k, fleet, served.Degraded)
	add := func(m Match, failure *api.Finding) {
		// A match can compile to several Envoy routes, for example one for each share of its requests.
		if i := slices.IndexFunc(out, func(a Answer) bool { return a.Match == m }); i >= 0 {
			out[i].Failure = cmp.Or(out[i].Failure, failure)
		} else {
			out = append(out, Answer{m, cmp.Or(failures.whole, failure)})
		}
	}
	for _, rule := range route.Rules {
		if route.Object.Kind == "TLSRoute" {
			add(Match{Kind: Stream}, failures.ofStream(rule.Stream))
		}
		earlier := len(out)
		for _, compiled := range rule.Matches {
			m, failure := failures.ofMatch(compiled)
			if !slices.ContainsFunc(out[:earlier], func(a Answer) bool { return a.Match == m }) {
				add(m, failure)
			}
		}
	}
	return route, out
}

func (r *Reader) failuresOf(k record.Key, fleet string, degraded bool) routeFailures {
	out := routeFailures{backends: map[string]*api.Finding{}}
	status, _ := r.State.RouteStatus(k)
	accepted := false
	for _, p := range status.Parents {
		conditions := statusview.Conditions(p.Conditions, p.Problems)
		if p.Fleet != fleet && p.Fleet != "" {
			continue
		}
		accepted = accepted || api.FindCondition(conditions, "Accepted").Status == "True"
		for _, c := range conditions {
			if c.Bad() && c.Severity() == api.SeverityError && (out.rule == nil || c.Type == "ResolvedRefs") {
				out.rule = newFailure(k, c.Reason, c.Message)
			}
		}
	}
	// The conditions describe the newest version of the route, which need not be the one that is served.
	if degraded || !accepted && !status.Rejected && !status.RolledBack && out.rule != nil {
		out.whole = cmp.Or(out.rule, newFailure(k, "Rejected", "Envoy has rejected it"))
	}
	if f := problems.RuleFinding(r.State, k); f != nil && f.Reason != "NoBackend" {
		out.whole = cmp.Or(out.whole, f)
	} else {
		out.rule = cmp.Or(out.rule, f)
	}
	out.whole, out.any = cmp.Or(out.whole, r.authServerFailure(problems.AuthServersOf(r.State, k))), out.rule != nil
	for _, backend := range r.State.BackendsOf(k) {
		var failure *api.Finding
		served, _ := r.State.InEffect(fleet, backend)
		if b, ok := served.Value.(*record.Backend); !ok || b.Missing {
			failure = cmp.Or(out.rule, newFailure(k, "BackendNotFound",
				fmt.Sprintf("%s does not exist, or cannot be used", explain.BackendOf(backend))))
		} else if r.lacksEndpoints(backend) {
			failure = problems.EmptyBackendFinding(backend, refOf(k), 1)
		}
		out.backends[record.ClusterName(backend)], out.any = failure, out.any || failure != nil
	}
	return out
}

func (f routeFailures) ofBackend(cluster string) *api.Finding {
	if failure, known := f.backends[cluster]; known {
		return failure
	}
	return f.rule // The name stands for a reference that cannot be resolved.
}

func (f routeFailures) ofStream(shares []record.Share) (failure *api.Finding) {
	if len(shares) == 0 {
		return f.rule
	}
	for _, s := range shares {
		if s.Backend == nil {
			return f.rule
		}
		failure = cmp.Or(failure, f.ofBackend(record.ClusterName(*s.Backend)))
	}
	return failure
}

// ofMatch converts a compiled match, and returns the problem that affects it. Mirrors and backends with the weight 0 do
// not count.
func (f routeFailures) ofMatch(compiled record.Match) (m Match, failure *api.Finding) {
	key := compiled.Sort
	m = Match{GRPC: key.GRPC, Kind: PathKind(key.PathKind), Path: key.Path}
	conditional := key.Method || key.Headers+key.Queries > 0
	var route routev3.Route
	if !conditional && !f.any || proto.Unmarshal(compiled.Bytes, &route) != nil {
		return m, nil
	}
	if conditional {
		m.Conditions = sumOfHashes(route.GetMatch().GetHeaders()) + sumOfHashes(route.GetMatch().GetQueryParameters())
	}
	if route.GetDirectResponse().GetStatus() >= 500 {
		return m, f.rule
	}
	for _, server := range explain.NeededServers(&route) {
		failure = cmp.Or(failure, f.ofBackend(server))
	}
	if name := route.GetRoute().GetCluster(); name != "" {
		return m, cmp.Or(failure, f.ofBackend(name))
	}
	for _, c := range route.GetRoute().GetWeightedClusters().GetClusters() {
		if c.GetWeight().GetValue() > 0 {
			failure = cmp.Or(failure, f.ofBackend(c.Name))
		}
	}
	return m, failure
}

// sumOfHashes returns a hash of messages that does not depend on their order.
func sumOfHashes[M proto.Message](all []M) (sum uint64) {
	for _, m := range all {
		encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m) // It was decoded, so it can be encoded.
		h := fnv.New64a()
		_, _ = h.Write(encoded) // Writing to a hash never fails.
		sum += h.Sum64()
	}
	return sum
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

// GlobalPolicies returns the sorted names of the global policies that a Gateway enforces.
func GlobalPolicies(state *assemble.State, gateway record.Key) (out []string) {
	for _, p := range state.GlobalPolicies(gateway) {
		if p.Enforces() {
			out = append(out, p.Policy.Name)
		}
	}
	slices.Sort(out)
	return out
}

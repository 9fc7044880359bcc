// SPDX-License-Identifier: Apache-2.0

package hostnames

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"unique"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/rootcause"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A Verdict says what becomes of the requests of one match, once they have reached its route.
type Verdict struct {
	Answer // Its match has no port.
	Rule   int
	// Needs lists the backends and servers that some requests depend on. Mirrors and backends of weight 0 do not count.
	Needs []record.Key
	// Broken holds the failure of each element of Needs that fails. It is nil if none fails.
	Broken map[record.Key]*api.Finding
	// Partly means that the requests fail only for some of the match's backends.
	Partly bool
}

// Observed holds what only the agents of a fleet can know. Its maps are never modified.
type Observed struct {
	Firewall *api.Finding                 // No Envoy reaches the firewall of a global policy.
	Logins   map[string]*api.Finding      // the AccessPolicies whose identity provider fails, by NAMESPACE/NAME
	Backends map[traffic.Key]*api.Finding // the backends that fail too many requests
}

// TrafficKey returns the key under which agents count the requests to a backend.
func TrafficKey(backend record.Key) traffic.Key {
	b := explain.BackendOf(backend)
	return traffic.BackendKey(b.Kind, b.Namespace, b.Name, strconv.Itoa(b.Port))
}

// Judge is the only place that decides whether the requests of a match fail. It evaluates a version of a route, which
// need not be served, with the records that it refers to. The fleet may be "". Matches that an earlier rule shadows are
// left out.
func (r *Reader) Judge(k record.Key, fleet string, route *record.Route, refs []record.Key) (out []Verdict) {
	j := judge{Reader: r, key: k, fleet: fleet, route: route, refs: refs}
	if r.Observed != nil {
		j.observed = r.Observed(fleet)
	}
	for i, rule := range route.Rules {
		if kind := route.Object.Kind; kind != "HTTPRoute" && kind != "GRPCRoute" {
			out = mergeVerdict(out, j.stream(i))
		}
		for _, compiled := range rule.Matches {
			out = mergeVerdict(out, j.match(i, compiled))
		}
	}
	return out
}

// mergeVerdict adds a verdict to a list. A match can compile to several Envoy routes, such as one for each share.
func mergeVerdict(all []Verdict, v Verdict) []Verdict {
	i := slices.IndexFunc(all, func(known Verdict) bool { return known.Match == v.Match })
	if i < 0 {
		return append(all, v)
	}
	if known := &all[i]; known.Rule == v.Rule || v.Kind == Stream {
		known.Partly = known.Partly || v.Partly || known.servesSome() && v.Failure != nil ||
			v.servesSome() && known.Failure != nil
		known.Failure, known.Needs = cmp.Or(known.Failure, v.Failure), append(known.Needs, v.Needs...)
		known.Checks |= v.Checks
		for backend, failure := range v.Broken {
			known.blame(backend, failure)
		}
	}
	return all
}

// blame records the failure of a needed backend, and returns it. The failure may be nil.
func (v *Verdict) blame(backend record.Key, failure *api.Finding) *api.Finding {
	if failure != nil {
		if v.Broken == nil {
			v.Broken = map[record.Key]*api.Finding{}
		}
		v.Broken[backend] = failure
	}
	return failure
}

func (v *Verdict) servesSome() bool { return v.Failure == nil && len(v.Needs) > 0 }

// failAll records a failure that hits all requests before any known failure does. The failure may be nil.
func (v *Verdict) failAll(failure *api.Finding) {
	if failure != nil {
		v.Failure, v.Partly = failure, false
	}
}

// Needs returns the backends without which some requests of a route fail.
func Needs(all []Verdict) (out []record.Key) {
	for _, v := range all {
		out = append(out, v.Needs...)
	}
	slices.SortFunc(out, record.Key.Compare)
	return slices.Compact(out)
}

type judge struct {
	*Reader
	key      record.Key
	fleet    string
	route    *record.Route
	refs     []record.Key
	observed Observed
}

func (j judge) stream(rule int) Verdict {
	v := Verdict{Answer: Answer{Match: Match{Kind: Stream}}, Rule: rule}
	var clusters []string
	for _, s := range j.route.Rules[rule].Stream {
		clusters = append(clusters, record.ClusterName(*cmp.Or(s.Backend, &record.Key{})))
	}
	j.addBackends(&v, clusters)
	j.addPolicies(&v)
	return v
}

func (j judge) match(rule int, compiled record.Match) Verdict {
	facts := assemble.ReadMatch(compiled)
	key, route := compiled.Sort, facts.Route()
	v := Verdict{Answer: Answer{Match: Match{GRPC: key.GRPC, Kind: PathKind(key.PathKind), Path: key.Path}}, Rule: rule}
	if key.Method || key.Headers+key.Queries > 0 {
		v.Conditions = sumOfHashes(route.GetMatch().GetHeaders()) + sumOfHashes(route.GetMatch().GetQueryParameters())
	}
	switch {
	case strings.HasSuffix(route.Name, "-preflight") && route.GetRoute() != nil: // Envoy answers those itself.
	case route.GetRoute() != nil:
		j.addBackends(&v, envoy.Destinations(route.GetRoute()))
	case route.GetDirectResponse().GetStatus() < http.StatusInternalServerError:
		status := route.GetDirectResponse().GetStatus()
		isLikeNoRoute := status == http.StatusNotFound && v.Kind == Prefix && v.Path == "/" && v.Conditions == 0
		if status >= http.StatusBadRequest && !isOfPolicy(route) && !isLikeNoRoute {
			v.Checks |= accessRules // A broader match of another Gateway would forward what this one refuses.
		}
	case j.respondsOnPurpose(rule, route):
		v.Failure = j.problemOf(rule)
	default:
		j.addBackends(&v, nil)
	}
	for _, server := range explain.NeededServers(route) {
		v.failAll(j.need(&v, server))
	}
	for _, s := range problems.AuthServersAmong(j.refs, j.route.Object) {
		if s.Backend.Kind == record.KindBackend && facts.Asks(record.ClusterName(s.Backend)) {
			v.Checks |= authentication
			j.needServer(&v, s)
		}
	}
	j.addPolicies(&v)
	v.failAll(j.observed.Firewall)
	return v
}

func isOfPolicy(route *routev3.Route) bool {
	return strings.HasPrefix(path.Base(route.Name), "policy-")
}

// respondsOnPurpose reports whether a RouteFilter answers in place of a backend, or a policy answers its own path.
func (j judge) respondsOnPurpose(rule int, route *routev3.Route) bool {
	return isOfPolicy(route) ||
		slices.ContainsFunc(j.route.Policies, func(a record.Attached) bool {
			return slices.Contains(a.Rules, rule) && problems.SetsField(a, "directResponse")
		})
}

// addBackends judges the Envoy clusters that share the requests of a match.
func (j judge) addBackends(v *Verdict, clusters []string) {
	v.Checks |= forwards
	if len(clusters) == 0 {
		v.Failure = j.ruleFailure(v.Rule)
	}
	someWork := false
	for _, cluster := range clusters {
		failure := j.need(v, cluster)
		v.Failure, someWork = cmp.Or(v.Failure, failure), someWork || failure == nil
	}
	v.Partly = someWork && v.Failure != nil
	if len(v.Needs) == 1 {
		v.backend = unique.Make(TrafficKey(v.Needs[0]))
	}
}

// need adds the backend of an Envoy cluster to those that a match needs, and returns why it fails.
func (j judge) need(v *Verdict, cluster string) *api.Finding {
	i := slices.IndexFunc(j.refs, func(k record.Key) bool {
		return k.Kind == record.KindBackend && record.ClusterName(k) == cluster
	})
	if i < 0 { // The name stands for a reference that cannot be resolved.
		return j.problemOf(v.Rule)
	}
	v.Needs = append(v.Needs, j.refs[i])
	return v.blame(j.refs[i], j.backendFailure(v.Rule, j.refs[i]))
}

func (j judge) backendFailure(rule int, backend record.Key) *api.Finding {
	switch unusable := j.whyUnusable(rule, backend); {
	case unusable != nil:
		return unusable
	case j.lacksEndpoints(backend):
		return problems.EmptyBackendFinding(backend, refOf(j.key), 1)
	case len(j.observed.Backends) > 0:
		return j.observed.Backends[TrafficKey(backend)]
	}
	return nil
}

func (j judge) whyUnusable(rule int, backend record.Key) *api.Finding {
	served, _ := j.State.InEffect(j.fleet, backend)
	switch b, ok := served.Value.(*record.Backend); {
	case ok && !b.Missing:
		why, reason := j.State.WhyUnverified(GatewayOf(j.fleet), backend), "UnsupportedProtocol"
		if why == "" || b.Import != nil { // An import skips the clusters that it cannot use.
			return nil
		}
		if backend.Role().Processes() || b.Named {
			reason = "RefNotPermitted"
		}
		return newFailure(j.key, reason, why)
	case ok && b.Problem != nil:
		return newFailure(j.key, b.Problem.Reason, b.Problem.Message)
	}
	return cmp.Or(j.problemOf(rule), newFailure(j.key, "BackendNotFound",
		fmt.Sprintf("%s does not exist, or cannot be used", explain.BackendOf(backend))))
}

func (j judge) needServer(v *Verdict, s problems.AuthServer) {
	v.Needs = append(v.Needs, s.Backend)
	v.failAll(v.blame(s.Backend, cmp.Or(j.whyUnusable(v.Rule, s.Backend), j.authServerFailure([]problems.AuthServer{s}))))
}

func (j judge) addPolicies(v *Verdict) {
	for _, a := range slices.Backward(j.route.Policies) {
		if v.Kind != Stream && !slices.Contains(a.Rules, v.Rule) {
			continue
		}
		v.Checks |= checksOf(a)
		for _, s := range slices.Backward(problems.PolicyAuthServers([]record.Attached{a})) {
			j.needServer(v, s)
		}
		v.failAll(j.observed.loginFailure(a))
	}
	if v.Failure != nil && (rootcause.IsFailClosed(v.Failure.Reason) || v.Failure.Reason == "InvalidFilter") {
		v.Checks |= unknownCheck
	}
}

func (o Observed) loginFailure(a record.Attached) *api.Finding {
	if len(o.Logins) == 0 || !a.Enforces() {
		return nil
	}
	return o.Logins[a.Policy.Namespace+"/"+a.Policy.Name]
}

// problemOf returns the problem of the route that explains why a rule was compiled to fail, or nil.
func (j judge) problemOf(rule int) *api.Finding {
	for _, p := range record.WithoutNotices(j.route.Problems) {
		if p.Rule == rule || p.Rule < 0 || p.Reason == record.ReasonNotEnforced {
			return newFailure(j.key, p.Reason, p.Message)
		}
	}
	return nil
}

func (j judge) ruleFailure(rule int) *api.Finding {
	return cmp.Or(j.problemOf(rule), newFailure(j.key, problems.ReasonNoBackend, fmt.Sprintf(
		"rule %d has no backend with a weight above 0, so it serves no request: give it one, or remove the rule", rule)))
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

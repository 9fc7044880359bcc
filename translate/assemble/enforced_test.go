package assemble

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

func accessPolicy(namespace, name string, generation int64) record.Attached {
	return record.Attached{Rules: []int{0}, Guard: &record.Guard{Digest: fmt.Sprint(name, generation)},
		Policy: record.Object{Kind: record.AccessPolicy, Namespace: namespace, Name: name, Generation: generation}}
}

// guarded is a route with an AccessPolicy that has credentials.
type guarded struct {
	*world
	state                 *State
	route, policy, secret record.Key
}

func newGuarded(t *testing.T) *guarded {
	w, changes := many(t, 2, false)
	g := &guarded{world: w, state: w.state(), route: routeKey("ns0", "r0"),
		policy: accessPolicy("ns0", "p", 1).Key("c"),
		secret: secretKey("ns0", "AccessPolicy:p:users")}
	g.state.Apply(append(changes, w.put(g.secret, secretOK(g.secret)), g.putPolicy(1)))
	g.state.Apply([]Change{g.putRoute(1)})
	return g
}

func (g *guarded) putPolicy(generation int64) Change {
	return g.put(g.policy, record.Policy{Object: accessPolicy("ns0", "p", generation).Policy,
		Targets: []record.Target{{Kind: "HTTPRoute", Name: "r0"}}})
}

// putRoute compiles a generation of the policy into the route.
func (g *guarded) putRoute(generation int64, refs ...record.Key) Change {
	b, a := serviceKey("ns0", "s0"), accessPolicy("ns0", "p", generation)
	r := routeRecord(g.route, nil, []record.Parent{parentOf(gatewayKey("infra", "gw"))},
		rule(g.t, g.route, 0, b, "prefix /"))
	a.Guard.Refs = []record.Key{g.secret}
	r.Policies, r.Access = []record.Attached{a}, a.Guard.Digest
	return g.update(g.route, r, slices.Concat(refsOf(b), a.Guard.Refs, refs)...)
}

// verdict returns the index that proxies must ACK, or else the reason why the policy is not programmed.
func (g *guarded) verdict() string {
	s, _ := g.state.PolicyStatus(g.policy)
	if s.Unserved != nil {
		return s.Unserved.Conditions[len(s.Unserved.Conditions)-1].Reason
	}
	a := s.Ancestors[0]
	if a.Enforcement != nil {
		return fmt.Sprint(a.Enforcement.Index)
	}
	return a.Conditions[len(a.Conditions)-1].Reason
}

func TestProgrammedMeansEnforced(t *testing.T) {
	const newest = "the index of the last change"
	for name, c := range map[string]struct {
		change func(*guarded) []Change
		want   string
	}{
		"the target has an older generation": {func(g *guarded) []Change { return []Change{g.putPolicy(2)} },
			"Pending"},
		"the target has the new generation": {func(g *guarded) []Change {
			return []Change{g.putPolicy(2), g.putRoute(2)}
		}, newest},
		"the target waits for a backend": {func(g *guarded) []Change {
			return []Change{g.putPolicy(2), g.putRoute(2, serviceKey("ns0", "late"))}
		}, "Pending"},
		"proxies reject the target": {func(g *guarded) []Change { return []Change{g.pin(g.route, "")} }, "Rejected"},
		"the credentials change": {func(g *guarded) []Change {
			return []Change{g.update(g.secret, record.Secret{Name: secretName(g.secret), Version: "2",
				Sealed: []byte("2")})}
		}, newest},
		"proxies reject the credentials": {func(g *guarded) []Change { return []Change{g.pin(g.secret, "")} },
			"Rejected"},
		"the target is closed": {func(g *guarded) []Change {
			r := routeRecord(g.route, nil, []record.Parent{parentOf(gatewayKey("infra", "gw"))})
			r.Problems = []record.Problem{notEnforcedProblem("it is too large")}
			return []Change{g.update(g.route, r)}
		}, record.ReasonNotEnforced},
		"the format level is too low": {func(g *guarded) []Change {
			return []Change{g.put(g.policy, record.Policy{Object: accessPolicy("ns0", "p", 1).Policy,
				Problems: []record.Problem{{Condition: "Accepted", Reason: "Pending", Message: "level", Rule: -1}}})}
		}, record.ReasonNotEnforced},
		"the Gateway is deleted": {func(g *guarded) []Change {
			return []Change{g.remove(gatewayKey("infra", "gw"))}
		}, ReasonNotServed},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGuarded(t)
			if got := g.verdict(); got != fmt.Sprint(g.index) {
				t.Fatalf("at first: got %s, want index %d", got, g.index)
			}
			d := g.state.Apply(c.change(g))
			if got, want := g.verdict(), strings.Replace(c.want, newest, fmt.Sprint(g.index), 1); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			if !slices.Contains(d.Status, g.policy) {
				t.Error("the policy is not marked")
			}
		})
	}
}

// TestRouteMarksOnlyItsPolicies, and neither those of other routes nor those of its Gateway.
func TestRouteMarksOnlyItsPolicies(t *testing.T) {
	g := newGuarded(t)
	for _, target := range []record.Object{{Kind: "Gateway", Namespace: "infra", Name: "gw"},
		{Kind: "HTTPRoute", Namespace: "ns0", Name: "r50"}, {Kind: "Service", Namespace: "ns0", Name: "s0"}} {
		a := accessPolicy(target.Namespace, target.Name, 1)
		g.state.Apply([]Change{g.put(a.Key("c"), record.Policy{Object: a.Policy,
			Targets: []record.Target{{Kind: target.Kind, Name: target.Name}}})})
	}
	d := g.state.Apply([]Change{g.putRoute(2), manyRoute(g.world, 3, false, 0)})
	if got := ofKind(d.Status, record.KindPolicy); !slices.Equal(got, []record.Key{g.policy}) {
		t.Errorf("marked: %v", got)
	}
}

func randomOwnPolicy(r *rand.Rand) record.Key {
	return record.Key{Cluster: "c", Namespace: pick(r, randomNamespaces...), Kind: record.KindPolicy,
		Name: pick(r, "AccessPolicy/p", "TrafficPolicy/p")}
}

// randomRecord is like randomValue, and adds AccessPolicies and TrafficPolicies if the world has them.
func randomRecord(r *rand.Rand, w *world, k record.Key) (any, []record.Key) {
	if kind, name, _ := strings.Cut(k.Name, "/"); record.HasTargets(kind) {
		p := record.Policy{Object: record.Object{Kind: kind, Namespace: k.Namespace, Name: name, Generation: 1}}
		for range r.IntN(5) {
			p.Targets = append(p.Targets, pick(r, []record.Target{{Kind: "Gateway", Name: "gw"},
				{Kind: "Gateway", Name: "gw", Section: "l0"}, {Kind: "ListenerSet", Name: "set1"},
				{Kind: "HTTPRoute", Name: "r1"}, {Kind: "HTTPRoute", Name: "r2"}, {Kind: "Service", Name: "s1"}}...))
		}
		return p, nil
	}
	v, refs := randomValue(r, w, k)
	if !w.policies || r.IntN(3) == 0 {
		return v, refs
	}
	traffic := record.Attached{Rules: []int{0},
		Policy: record.Object{Kind: record.TrafficPolicy, Namespace: k.Namespace, Name: "p", Generation: 1}}
	if w.index%3 == 0 {
		traffic = upgrading(k)
	}
	access := accessPolicy(k.Namespace, "p", pick[int64](r, 1, 1, 1, 2))
	access.Section = pick(r, "", "", "l0")
	switch r.IntN(5) {
	case 0:
		access.Guard.Problem = new(notEnforcedProblem("it is invalid"))
	case 1:
		access.Guard.Refs = []record.Key{secretKey("infra", "cert1")}
	}
	both, all := []record.Attached{traffic, access}, append(slices.Clip(refs), access.Guard.Refs...)
	switch v := v.(type) {
	case record.Route:
		v.Policies, v.Access = both, access.Guard.Digest
		return v, all
	case record.Gateway:
		v.Policies, v.Access = both, access.Guard.Digest
		return v, all
	case record.ListenerSet:
		v.Policies, v.Access = both, access.Guard.Digest
		return v, all
	case record.Backend:
		v.Policies = both[:1]
		return v, refs
	}
	return v, refs
}

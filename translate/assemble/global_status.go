package assemble

import (
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// GlobalTarget describes a Gateway that serves clients, for the rollout of a global policy.
type GlobalTarget struct {
	Selectable
	// Index is the log index of the last change to the rollout, the Gateway, or the labels of its cluster.
	Index   uint64
	Version string // version of the Gateway's envoy.GlobalFilter Extension; empty if there is none
	// HTTP, Streams and Datagrams say whether the Gateway has HTTP(S), TCP or TLS, and UDP listeners.
	HTTP, Streams, Datagrams bool
	CountsGlobally           bool // the Gateway has a rate limit service
	// Outdated means that the Gateway's proxies run a configuration from before format.GlobalPolicies, or that the
	// Gateway's configuration is withheld.
	Outdated  bool
	EastWest  bool // the Gateway also has an east-west listener, which runs no policy
	Rewriting int  // the number of the Gateway's routes that rewrite paths

	clientIP addressing
	edge     envoy.Edge
	// identities are the headers that authentication sets. Authentication runs after all global policies.
	identities map[string]int
}

// WrongInput returns why a global policy would see wrong request data on this Gateway, or "" if it would not. The
// Gateway may drop a header that the policy reads, or set it only later during authentication, or the policy may not
// see the real client addresses. behindService says whether the fleet runs behind a Service that Fleetgate has created.
func (t GlobalTarget) WrongInput(g *record.Guard, behindService bool) string {
	if why := t.whyWrongClientIP(g, behindService); why != "" || !t.HTTP {
		return why
	}
	for _, r := range headerplan.PolicyCheck("", g.Headers).Reads {
		if why := t.edge.WhyDropped(r.Header, false); why != "" {
			return fmt.Sprintf("header %q never reaches its %s, because %s", r.Header, r.Field, why)
		}
		if t.identities[r.Header] > 0 && slices.Contains(g.Headers.Trusts, r.Header) {
			return fmt.Sprintf("it runs, but header %q reaches its %s as the client has sent it, because a login sets "+
				"it only afterwards: move the match to the policy of that login", r.Header, r.Field)
		}
	}
	return ""
}

func (t GlobalTarget) whyWrongClientIP(g *record.Guard, behindService bool) string {
	switch {
	case !g.ReadsAddress():
		return ""
	case t.clientIP.whyUnreliable.reason != "" || !behindService:
		return t.clientIP.whyUnreliable.message
	case t.Streams && g.Addresses != nil:
		return t.clientIP.whyHiddenL4
	}
	return t.clientIP.whyHiddenHTTP
}

// GlobalNames returns the names of the global policies that have a rollout, sorted.
func (s *State) GlobalNames() (out []string) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for k := range s.globals {
		out = append(out, k.Name)
	}
	slices.Sort(out)
	return out
}

// GlobalRollout returns the rollout of a global policy and its index, or nil and 0 if there is no rollout. It also
// returns all Gateways that serve clients.
func (s *State) GlobalRollout(name string) (r *record.GlobalRollout, index uint64, all []GlobalTarget) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if e := s.entries[record.Key{Kind: record.KindGlobal, Name: name}]; e != nil {
		r, index = liveAs[record.GlobalRollout](e), e.cur.Index
	}
	for _, k := range slices.SortedFunc(maps.Keys(s.fleets), record.Key.Compare) {
		g := s.fleets[k].gateway
		t := GlobalTarget{Selectable: s.selectionAttributesOf(g), Index: max(index, s.entries[k].cur.Index),
			Version: g.globals.version, HTTP: g.servesAny(protocolHTTP, protocolHTTPS),
			Streams: g.servesAny(protocolTCP, protocolTLS), Datagrams: g.servesAny(protocolUDP),
			Outdated: !g.applies(format.GlobalPolicies), CountsGlobally: g.record.RateLimitService != nil,
			EastWest: g.servesAny(protocolEastWest), Rewriting: len(g.rewriting), clientIP: g.addressing,
			edge: g.edge(), identities: maps.Clone(g.identities.routes)}
		if e := s.clusterLabelsEntry(k.Cluster); e != nil {
			t.Index = max(t.Index, e.cur.Index)
		}
		if t.HTTP || t.Streams || t.Datagrams {
			all = append(all, t)
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(s.held), record.Key.Compare) {
		all = append(all, GlobalTarget{HTTP: true, Outdated: true, Selectable: s.selectableWithoutLabels(k)})
	}
	return r, index, all
}

// GlobalPolicies returns the global policies of a Gateway, in the order in which requests pass them.
func (s *State) GlobalPolicies(gateway record.Key) (out []Applied) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if f := s.fleets[gateway]; f != nil {
		for _, p := range f.gateway.globals.policies {
			out = append(out, Applied{Attached: p.Attached, Owner: f.gateway.record.Object, Global: true})
		}
	}
	return out
}

// rolloutOf returns the rollout of the AccessPolicy with key k, or nil if there is none.
func (s *State) rolloutOf(k record.Key, p *record.Policy) *record.GlobalRollout {
	r := liveAs[record.GlobalRollout](s.entries[record.Key{Kind: record.KindGlobal, Name: p.Object.Name}])
	if r == nil || r.Source != k {
		return nil
	}
	return r
}

// globalConditions returns the conditions of a global policy. The rollout may be nil. The result includes Programmed
// only if the rollout is stopped or has failed on some fleet. In all other cases, that condition is derived later from
// the proxies' ACKs.
func globalConditions(p *record.Policy, r *record.GlobalRollout) []metav1.Condition {
	out := policyConditions(p)
	if r != nil && r.Stopped != "" {
		why := policyGap{reason: "Stopped", message: r.Stopped}
		return append(out, why.condition(p.Object))
	}
	if r == nil || len(r.Failed) == 0 {
		return out
	}
	fleet := slices.Min(slices.Collect(maps.Keys(r.Failed)))
	why := policyGap{reason: "Stopped", message: "Gateway " + fleet + ": " + r.Failed[fleet]}
	return append(out, why.condition(p.Object))
}

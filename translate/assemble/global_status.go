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

// GlobalTarget is a Gateway that serves clients, as the rollout of a global policy sees it.
type GlobalTarget struct {
	Selectable
	// Index is that of the last change of the rollout, of the Gateway, or of the labels of its cluster.
	Index   uint64
	Version string // of its Extension envoy.GlobalFilter, "" = it has none
	// HTTP, Streams and Datagrams say which kinds of listeners it has.
	HTTP, Streams, Datagrams bool
	CountsGlobally           bool // it has a rate limit service
	// Outdated means that its proxies run a version from before format.GlobalPolicies, or that it is withheld.
	Outdated  bool
	EastWest  bool // it also has a listener for other clusters, which runs no policy
	Rewriting int  // the number of its routes that rewrite paths

	addressing addressing
	edge       envoy.Edge
}

// WrongInput returns why a policy does not get a header that it reads, or may not get the addresses of the Gateway's
// clients; "" = it gets all. behindService says whether the fleet runs behind a Service that Fleetgate has created.
func (t GlobalTarget) WrongInput(g *record.Guard, behindService bool) string {
	if why := t.wrongAddresses(g, behindService); why != "" || !t.HTTP {
		return why
	}
	for _, r := range headerplan.OfPolicy("", g.Headers).Reads {
		if why := t.edge.WhyDropped(r.Header, false); why != "" {
			return fmt.Sprintf("header %q never reaches its %s, because %s", r.Header, r.Field, why)
		}
	}
	return ""
}

func (t GlobalTarget) wrongAddresses(g *record.Guard, behindService bool) string {
	switch {
	case !g.ReadsAddress():
		return ""
	case t.addressing.doubt.reason != "" || !behindService:
		return t.addressing.doubt.message
	case t.Streams && g.Addresses != nil:
		return t.addressing.ofStreams
	}
	return t.addressing.ofRequests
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

// GlobalRollout returns the rollout of a global policy with its index, or nil and 0, and all Gateways.
func (s *State) GlobalRollout(name string) (r *record.GlobalRollout, index uint64, all []GlobalTarget) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if e := s.entries[record.Key{Kind: record.KindGlobal, Name: name}]; e != nil {
		r, index = liveAs[record.GlobalRollout](e), e.cur.Index
	}
	for _, k := range slices.SortedFunc(maps.Keys(s.fleets), record.Key.Compare) {
		g := s.fleets[k].gateway
		t := GlobalTarget{Selectable: s.selectable(g), Index: max(index, s.entries[k].cur.Index),
			Version: g.globals.version, HTTP: g.serves(protocolHTTP, protocolHTTPS),
			Streams: g.serves(protocolTCP, protocolTLS), Datagrams: g.serves(protocolUDP),
			Outdated: !g.applies(format.GlobalPolicies), CountsGlobally: g.record.RateLimitService != nil,
			EastWest: g.serves(protocolEastWest), Rewriting: len(g.rewriting), addressing: g.addressing,
			edge: g.edge()}
		if e := s.labelsOf(k.Cluster); e != nil {
			t.Index = max(t.Index, e.cur.Index)
		}
		if t.HTTP || t.Streams || t.Datagrams {
			all = append(all, t)
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(s.held), record.Key.Compare) {
		all = append(all, GlobalTarget{HTTP: true, Outdated: true, Selectable: s.unlabelled(k)})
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

// rolloutOf returns the rollout of the AccessPolicy with a record, nil = it has none.
func (s *State) rolloutOf(k record.Key, p *record.Policy) *record.GlobalRollout {
	r := liveAs[record.GlobalRollout](s.entries[record.Key{Kind: record.KindGlobal, Name: p.Object.Name}])
	if r == nil || r.Source != k {
		return nil
	}
	return r
}

// globalConditions returns the conditions of a global policy, whose rollout may be nil. They include Programmed only if
// a fleet has failed; otherwise ACKs decide.
func globalConditions(p *record.Policy, r *record.GlobalRollout) []metav1.Condition {
	out := policyConditions(p)
	if r == nil || len(r.Failed) == 0 {
		return out
	}
	fleet := slices.Min(slices.Collect(maps.Keys(r.Failed)))
	why := lapse{reason: "Stopped", message: "Gateway " + fleet + ": " + r.Failed[fleet]}
	return append(out, why.condition(p.Object))
}

package assemble

import (
	"net/netip"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Of an AccessPolicy, streams enforce the addresses. They ignore its limits, which count HTTP requests, and are closed
// if it asks for more.

// forStreams returns the guard of a TLS, TCP or UDP listener, nil = it has no AccessPolicy.
func (p listenerPolicies) forStreams(protocol string) *listenerFilters {
	if len(p.access) == 0 && !p.behind {
		return nil
	}
	out := &listenerFilters{policies: p}
	if p.behind {
		out.close(notEnforced(untilNewest))
	}
	for _, a := range p.access {
		if why := a.RefusesStreams(protocol == protocolUDP); why != nil {
			out.close(*why)
		}
	}
	return out
}

// guards returns the AccessPolicies of a stream's listener and of the route that it serves.
func (st *stream) guards() (out []*record.Attached) {
	if st.listener.guard != nil {
		out = append(out, st.listener.guard.policies.access...)
	}
	if w := st.winner(); w != nil {
		for i, a := range w.route.Policies {
			if a.Guard != nil {
				out = append(out, &w.route.Policies[i])
			}
		}
	}
	return out
}

var everybody = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}

// addRefusal adds the filter chain of the clients that a stream refuses, if there are any.
func (st *stream) addRefusal(g *gateway, b *block, chain *listenerv3.FilterChain) error {
	var refused envoy.Refused
	for _, a := range st.guards() {
		if g.overBudget(st) {
			refused.Add(nil, everybody)
		} else if ranges := a.Guard.Addresses; ranges != nil {
			refused.Add(ranges.Allow, ranges.Deny)
		}
	}
	for _, ranges := range g.globals.addresses() {
		refused.Add(ranges.Allow, ranges.Deny)
	}
	if g.edge().ProxyProtocol != envoy.ProxyProtocolNone {
		refused.MapIPv4()
	}
	refusal := refused.Chain(chain.GetName()+"#refused", chain.GetFilterChainMatch().GetServerNames())
	if refusal == nil {
		return nil
	}
	if b.parts == nil {
		b.parts = map[string]string{}
	}
	if set := st.listener.set; set != nil {
		b.parts[set.part] = set.live.form
	}
	if w := st.winner(); w != nil {
		b.parts[w.part] = w.live.form
	}
	b.index = max(b.index, st.guardedSince())
	b.chains += len(refusal.FilterChainMatch.SourcePrefixRanges) / rangesPerChain
	return b.add([]*listenerv3.FilterChain{refusal}, nil)
}

func (st *stream) guardedSince() (index uint64) {
	if set := st.listener.set; set != nil {
		index = set.live.Index
	}
	if w := st.winner(); w != nil {
		index = max(index, w.live.Index)
	}
	return index
}

// after returns what a proxy must have before a stream may lead to its endpoints: the chain that refuses clients.
func (st *stream) after(g *gateway) *resource.After {
	if len(st.guards()) == 0 {
		return nil
	}
	return &resource.After{Listener: st.listener.port.name, Index: max(g.live.Index, st.guardedSince())}
}

// closed reports whether the stream refuses all connections.
func (st *stream) closed(g *gateway) bool {
	return st.listener.guard != nil && st.listener.guard.closed || g.overBudget(st) ||
		g.addressing.unknown && slices.ContainsFunc(st.guards(), func(a *record.Attached) bool {
			return a.Guard.Addresses != nil
		})
}

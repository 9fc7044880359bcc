package assemble

import (
	"net/netip"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// L4 routes enforce only the client address rules of an AccessPolicy. They ignore the policy's rate limits, which count
// HTTP requests, and fail closed if the policy requires anything else.

// forStreams returns the access checks of a TLS, TCP or UDP listener, or nil if the listener has no AccessPolicy.
func (p listenerPolicies) forStreams(protocol string) *listenerFilters {
	if len(p.access) == 0 && !p.restrictionsOutdated {
		return nil
	}
	out := &listenerFilters{policies: p}
	if p.restrictionsOutdated {
		out.close(notEnforcedProblem(msgDeniedUntilNewest))
	}
	for _, a := range p.access {
		if why := a.RefusesStreams(protocol == protocolUDP); why != nil {
			out.close(*why)
		}
	}
	return out
}

// accessPolicies returns the AccessPolicies of a stream's listener and of the route that it serves.
func (st *stream) accessPolicies() (out []*record.Attached) {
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

var allAddresses = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}

// addRefusal adds the filter chains that close the connections of the clients that a stream denies, if it denies any.
func (st *stream) addRefusal(g *gateway, b *block, chain *listenerv3.FilterChain) error {
	var refused envoy.Refused
	for _, a := range st.accessPolicies() {
		if g.exceedsRangeBudget(st) {
			refused.Add(nil, allAddresses)
		} else if ranges := a.Guard.Addresses; ranges != nil {
			refused.Add(ranges.Allow, ranges.Deny)
		}
	}
	refusals := g.refusalChains(&refused, chain)
	if len(refusals) == 0 {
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
	b.index = max(b.index, st.accessPolicyLogIndex())
	for _, c := range refusals {
		b.numChains += len(c.FilterChainMatch.SourcePrefixRanges) / rangesPerChain
	}
	return b.add(refusals, nil)
}

func (st *stream) accessPolicyLogIndex() (index uint64) {
	if set := st.listener.set; set != nil {
		index = set.live.Index
	}
	if w := st.winner(); w != nil {
		index = max(index, w.live.Index)
	}
	return index
}

// after returns the version of the Envoy listener that a proxy must have before it gets the stream's endpoints, or nil
// if the stream has no AccessPolicy. That version has the filter chain for denied clients, so these clients never reach
// an endpoint.
func (st *stream) after(g *gateway) *resource.After {
	if len(st.accessPolicies()) == 0 {
		return nil
	}
	return &resource.After{Listener: st.listener.port.name, Index: max(g.live.Index, st.accessPolicyLogIndex())}
}

// closed reports whether the stream fails closed, and so denies all connections.
func (st *stream) closed(g *gateway) bool {
	return st.listener.guard != nil && st.listener.guard.closed || g.exceedsRangeBudget(st) ||
		g.addressing.clientAddressUnknown && slices.ContainsFunc(st.accessPolicies(), func(a *record.Attached) bool {
			return a.Guard.Addresses != nil
		})
}

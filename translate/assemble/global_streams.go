// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"net/netip"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpproxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"go4.org/netipx"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// While a version of a global policy is on trial at a Gateway, Envoy counts the TCP and TLS connections that only this
// version refuses. These clients get a filter chain of their own. A client that the proven version or another policy
// also refuses stays in the ordinary chain, so a scanner that was already blocked cannot stop the rollout.

// globalAddresses holds the address lists of a global policy.
type globalAddresses struct {
	counter string // see counterName
	lists   *record.Addresses
	proven  *record.Addresses // the lists of the last proven version; nil = the policy is not on trial
}

// provenAddresses returns the address lists that a Gateway had before its trial of the version that it runs. It
// returns nil if that version is not on trial.
func provenAddresses(r *record.GlobalRollout, runs *record.GlobalPolicy, g Selectable) *record.Addresses {
	trial, onTrial := r.Trials[g.Fleet]
	if !onTrial {
		trial, onTrial = r.Trials[g.Cluster]
	}
	if !onTrial || trial.Version == runs.ID {
		return nil
	}
	for _, p := range r.Earlier {
		if p.ID == trial.Version && g.IsSelectedBy(&p) && p.Attached.Guard.Addresses != nil {
			return p.Attached.Guard.Addresses
		}
	}
	return &record.Addresses{}
}

// refusalChains returns the chains that close connections in place of a forwarding chain. refused holds the clients
// that the stream's own policies deny. refusalChains adds the clients that global policies deny.
func (g *gateway) refusalChains(refused *envoy.Refused, forwarding *listenerv3.FilterChain) []*listenerv3.FilterChain {
	chainOf := func(r *envoy.Refused, part string) *listenerv3.FilterChain {
		if g.edge().ProxyProtocol != envoy.ProxyProtocolNone {
			r.MapIPv4()
		}
		return r.Chain(forwarding.GetName()+part+"#refused", forwarding.GetFilterChainMatch().GetServerNames())
	}
	var counting []*listenerv3.FilterChain
	for _, a := range g.globals.addresses {
		if a.proven == nil {
			refused.Add(a.lists.Allow, a.lists.Deny)
		} else if c := chainOf(refusedBy(a.lists), "#"+a.counter); c != nil {
			c.Filters = countAndClose(a.counter)
			counting = append(counting, c)
			refused.Add(nil, refusedByBoth(c, chainOf(refusedBy(a.proven), "")))
		}
	}
	out := []*listenerv3.FilterChain{chainOf(refused, "")}
	// Envoy chooses the chain with the narrowest range, and rejects a range that appears in two chains. So a chain
	// keeps only the ranges that earlier chains do not cover. Subtracting ranges instead could multiply their number by
	// 128.
	for _, c := range counting {
		covered := sourcesOf(out...)
		c.FilterChainMatch.SourcePrefixRanges = slices.DeleteFunc(c.FilterChainMatch.SourcePrefixRanges,
			func(r *corev3.CidrRange) bool { return covered.ContainsPrefix(prefixOf(r)) })
		out = append(out, c)
	}
	return filter(out, func(c *listenerv3.FilterChain) bool {
		return len(c.GetFilterChainMatch().GetSourcePrefixRanges()) > 0
	})
}

func refusedBy(a *record.Addresses) *envoy.Refused {
	var out envoy.Refused
	out.Add(a.Allow, a.Deny)
	return &out
}

func refusedByBoth(a, b *listenerv3.FilterChain) []netip.Prefix {
	var both netipx.IPSetBuilder
	both.AddSet(sourcesOf(a))
	both.Intersect(sourcesOf(b))
	set, _ := both.IPSet() // This fails only for invalid prefixes.
	return set.Prefixes()
}

// sourcesOf returns the client addresses that some chains list. A chain may be nil.
func sourcesOf(chains ...*listenerv3.FilterChain) *netipx.IPSet {
	var all netipx.IPSetBuilder
	for _, c := range chains {
		for _, r := range c.GetFilterChainMatch().GetSourcePrefixRanges() {
			all.AddPrefix(prefixOf(r))
		}
	}
	set, _ := all.IPSet() // This fails only for invalid prefixes.
	return set
}

func prefixOf(r *corev3.CidrRange) netip.Prefix {
	return netip.PrefixFrom(netip.MustParseAddr(r.AddressPrefix), int(r.PrefixLen.GetValue()))
}

// countAndClose returns a TCP proxy to a cluster that never exists. It counts each connection, and closes it at once.
func countAndClose(counter string) []*listenerv3.Filter {
	proxy, err := envoy.Any(&tcpproxyv3.TcpProxy{StatPrefix: counter,
		ClusterSpecifier: &tcpproxyv3.TcpProxy_Cluster{Cluster: "refused"}})
	if err != nil {
		panic(err) // Only the counter varies, so an error is a bug in this package.
	}
	return []*listenerv3.Filter{{Name: "envoy.filters.network.tcp_proxy",
		ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: proxy}}}
}

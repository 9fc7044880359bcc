// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// A clusterFault hits one whole cluster. The DNS provider stays reachable from a cluster that is cut off, so an
// external-dns there could write.
type clusterFault struct {
	name          string
	in, out       bool // whether inbound or outbound connections are blocked
	killed, voter bool // whether all its processes stop, or only its voter
}

var clusterFaults = []clusterFault{
	{name: "cut off, and its voter is dead", in: true, out: true, voter: true},
	{name: "killed", in: true, out: true, killed: true},
	{name: "cut off", in: true, out: true},
	{name: "no connection enters", in: true},
	{name: "no connection leaves", out: true},
}

// hits begins the fault, and returns the function that ends it. Stopped processes then resume with their state intact.
func (f clusterFault) hits(b bench) (end func()) {
	signalVoter := func(signal string) {
		if f.voter {
			b.must(b.r.SignalContainers(b.Context(), b.c.Name, install.Namespace+"/"+b.voter(), signal))
		}
	}
	f.route(b, "add")
	signalVoter("STOP")
	if f.killed {
		b.vanishes()
	}
	return func() {
		f.route(b, "del")
		signalVoter("CONT")
		if f.killed {
			b.returns()
		}
	}
}

// route adds or deletes the rules that drop packets. A packet to a port below the ephemeral range comes from a client.
// API servers have local addresses, so their responses are dropped instead.
func (f clusterFault) route(b bench, verb string) {
	var rules []string
	drop := func(rule string) { rules = append(rules, "ip rule "+verb+" pref 10 "+rule+" blackhole") }
	for _, other := range b.r.State().Clusters {
		for _, way := range []struct {
			cut      bool
			from, to bench
		}{{f.in, bench{c: other}, b}, {f.out, b, bench{c: other}}} {
			if client, server := way.from.c, way.to.c; way.cut && other.Name != b.c.Name {
				drop("from " + client.PodCIDR.String() + " to " + server.PodCIDR.String() + " ipproto tcp dport 1-32767")
				drop("from " + server.PodCIDR.String() + " to " + client.PodCIDR.String() + " ipproto tcp sport 1-32767")
				drop("from " + server.NodeIP.String() + " to " + client.PodCIDR.String() + " ipproto tcp sport 6443")
			}
		}
	}
	if f.in {
		drop("iif lo to " + b.c.LoadBalancerCIDR.String()) // the clients of the test
	}
	campaign{bench: b}.network("sh", "-ec", strings.Join(rules, "\n"))
}

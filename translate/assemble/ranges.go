package assemble

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The address lists of TLS streams are part of their port's Envoy listener (see envoy.Refused), once for each hostname,
// and Envoy processes all of them whenever any tenant of the port comes or goes. So each namespace but the Gateway's
// has a budget on each port. Its streams beyond that are closed, the newest first.

// maxRanges is that budget, as counted by rangesOf. It has room for the longest list of IPv4 addresses.
const maxRanges = 10_000

// rangesPerChain is the number of ranges that take Envoy as long as a filter chain.
const rangesPerChain = 20

// payer is a namespace on a port.
type payer struct {
	port      int32
	namespace string
}

// rangeBudgets holds the streams that count towards each budget.
type rangeBudgets struct {
	streams map[payer]map[*stream]int // the number of ranges of each stream
	dirty   map[payer]struct{}
}

// rangesOf returns an upper bound of the ranges of refused addresses. What a range does not allow takes one for each
// bit of its prefix.
func rangesOf(a *record.Addresses) (n int) {
	for _, p := range a.Allow {
		n += p.Bits()
	}
	return n + len(a.Deny)
}

// charge counts the ranges of a stream towards the namespace of its most specific policy.
func (b *rangeBudgets) charge(st *stream, exempt string) {
	b.release(st)
	ranges := 0
	for _, a := range st.guards() {
		if a.Guard.Addresses != nil && a.Policy.Namespace != exempt && st.listener.Protocol == protocolTLS {
			st.payer, ranges = payer{st.listener.Port, a.Policy.Namespace}, ranges+rangesOf(a.Guard.Addresses)
		}
	}
	if ranges == 0 {
		st.excess = false
		return
	}
	if b.streams == nil {
		b.streams, b.dirty = map[payer]map[*stream]int{}, map[payer]struct{}{}
	}
	if b.streams[st.payer] == nil {
		b.streams[st.payer] = map[*stream]int{}
	}
	b.streams[st.payer][st], b.dirty[st.payer] = ranges, struct{}{}
}

// release undoes charge.
func (b *rangeBudgets) release(st *stream) {
	if _, charged := b.streams[st.payer][st]; !charged {
		return
	}
	delete(b.streams[st.payer], st)
	if len(b.streams[st.payer]) == 0 {
		delete(b.streams, st.payer)
	}
	b.dirty[st.payer] = struct{}{}
}

// settleRanges charges the streams that have changed, and marks those that come to exceed a budget or cease to.
func (g *gateway) settleRanges() {
	mark := func(st *stream) {
		g.dirtyStreams[st] = struct{}{}
		g.overruling = slices.AppendSeq(g.overruling, maps.Keys(st.routes)) // their statuses change
	}
	for st := range g.dirtyStreams {
		was := st.excess
		g.ranges.charge(st, g.key.Namespace)
		if was != st.excess {
			mark(st)
		}
	}
	for p := range g.ranges.dirty {
		left := maxRanges
		for _, st := range slices.SortedFunc(maps.Keys(g.ranges.streams[p]), compareStreams) {
			excess := g.ranges.streams[p][st] > left
			if !excess {
				left -= g.ranges.streams[p][st]
			}
			if excess != st.excess {
				st.excess = excess
				mark(st)
			}
		}
	}
	clear(g.ranges.dirty)
}

// compareStreams orders streams by the age of their routes. Those without one come last.
func compareStreams(a, b *stream) int {
	switch x, y := a.winner(), b.winner(); {
	case x != nil && y != nil:
		return cmp.Or(compareRoute(x, y), cmp.Compare(a.name, b.name))
	case x != nil:
		return -1
	case y != nil:
		return 1
	}
	return cmp.Compare(a.name, b.name)
}

// overBudget reports whether a stream is closed for its ranges.
func (g *gateway) overBudget(st *stream) bool { return st.excess && g.applies(format.SharedPorts) }

// excessOf returns the first stream of some bindings that exceeds its budget, nil = none does.
func (g *gateway) excessOf(bindings []binding) *stream {
	for _, b := range bindings {
		if st := g.streamOf(b); st != nil && st.excess {
			return st
		}
	}
	return nil
}

// closedForRanges returns the message for a route of which some stream is closed for its ranges, "" = none is.
func (g *gateway) closedForRanges(bindings []binding) string {
	st := g.excessOf(bindings)
	if st == nil || !g.overBudget(st) {
		return ""
	}
	return fmt.Sprintf("%s denies all connections, because the address lists of namespace %s on port %d count as "+
		"more than %d ranges: use fewer or wider ranges, or fewer "+
		"hostnames", st.domain, st.payer.namespace, st.payer.port, maxRanges)
}

// ExceedsRanges reports whether a route has more address ranges on a shared port than its namespace may have from
// format.SharedPorts on.
//
// It serves only the preview of one upgrade, and stays because a release has exported it. Do not build on it.
func (s *State) ExceedsRanges(route record.Key) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.routes[route]
	return r != nil && slices.ContainsFunc(r.attachments, func(a *attachment) bool {
		return a.gateway.excessOf(a.bindings) != nil
	})
}

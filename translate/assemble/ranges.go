package assemble

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The address lists of TLS routes are part of their port's Envoy listener (see envoy.Refused), once for each hostname.
// Envoy processes all lists whenever any tenant of the port is added or removed. So each namespace except the Gateway's
// has a budget of address ranges on each port. The namespace's streams beyond that budget fail closed, the newest
// first.

// maxRanges is the budget of one namespace on one port, as countRanges counts. The longest allowed list of IPv4
// addresses fits into it.
const maxRanges = 10_000

// rangesPerChain is the number of address ranges that take Envoy as long to process as one filter chain.
const rangesPerChain = 20

// payer identifies a budget of address ranges: one namespace on one port.
type payer struct {
	port      int32
	namespace string
}

// rangeBudgets holds the streams that count towards each budget.
type rangeBudgets struct {
	streams map[payer]map[*stream]int // the number of ranges of each stream
	dirty   map[payer]struct{}
}

// countRanges returns an upper bound on the number of ranges that describe the denied addresses. The complement of an
// allowed range takes one range for each bit of its prefix.
func countRanges(a *record.Addresses) (n int) {
	for _, p := range a.Allow {
		n += p.Bits()
	}
	return n + len(a.Deny)
}

// charge counts the ranges of a stream towards the budget of its most specific policy's namespace.
func (b *rangeBudgets) charge(st *stream, exempt string) {
	b.release(st)
	ranges := 0
	for _, a := range st.accessPolicies() {
		if a.Guard.Addresses != nil && a.Policy.Namespace != exempt && st.listener.Protocol == protocolTLS {
			st.payer, ranges = payer{st.listener.Port, a.Policy.Namespace}, ranges+countRanges(a.Guard.Addresses)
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

// settleRanges charges the streams that have changed, and marks the streams that start or stop exceeding a budget.
func (g *gateway) settleRanges() {
	mark := func(st *stream) {
		g.dirtyStreams[st] = struct{}{}
		g.overruling = slices.AppendSeq(g.overruling, maps.Keys(st.routes)) // The statuses of these routes change.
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

// compareStreams orders streams by the age of their routes. Streams without a route come last.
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

// exceedsRangeBudget reports whether a stream fails closed because its address ranges exceed the budget.
func (g *gateway) exceedsRangeBudget(st *stream) bool {
	return st.excess && g.applies(format.SharedPorts)
}

// firstOverBudget returns the first stream of the bindings that exceeds its budget, or nil if there is none.
func (g *gateway) firstOverBudget(bindings []binding) *stream {
	for _, b := range bindings {
		if st := g.streamOf(b); st != nil && st.excess {
			return st
		}
	}
	return nil
}

// whyDeniedByRanges returns the message for a route with a stream that fails closed because of its address ranges. It
// returns "" if the route has no such stream.
func (g *gateway) whyDeniedByRanges(bindings []binding) string {
	st := g.firstOverBudget(bindings)
	if st == nil || !g.exceedsRangeBudget(st) {
		return ""
	}
	return fmt.Sprintf("%s denies all connections, because the address lists of namespace %s on port %d count as "+
		"more than %d ranges: use fewer or wider ranges, or fewer "+
		"hostnames", st.domain, st.payer.namespace, st.payer.port, maxRanges)
}

// ExceedsRanges reports whether a route has more address ranges on a shared port than format.SharedPorts allows its
// namespace.
//
// It exists only to preview one upgrade, and stays because a release has exported it. Do not use it in new code.
func (s *State) ExceedsRanges(route record.Key) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.routes[route]
	return r != nil && slices.ContainsFunc(r.attachments, func(a *attachment) bool {
		return a.gateway.firstOverBudget(a.bindings) != nil
	})
}

package assemble

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The allowed and denied client addresses of TLS routes are compiled into their port's Envoy listener (see
// envoy.Refused), once for each hostname. Envoy processes all these address ranges again whenever any hostname of the
// port is added or removed. So each namespace except the Gateway's has a budget of address ranges on each port. If a
// namespace exceeds the budget, its newest routes fail closed.

// maxRangesPerBudget is the number of address ranges that one namespace may have on one port, counted by
// countDeniedRanges. It is large enough for the longest IPv4 allow list that a policy may have.
const maxRangesPerBudget = 10_000

// rangesPerChain is the number of address ranges that Envoy processes in the same time as one filter chain.
const rangesPerChain = 20

// payer identifies a budget of address ranges: one namespace on one port.
type payer struct {
	port      int32
	namespace string
}

// rangeBudgets holds the streams that count towards each budget.
type rangeBudgets struct {
	rangesByStream map[payer]map[*stream]int // the number of ranges of each stream
	dirty          map[payer]struct{}
}

// countDeniedRanges returns an upper bound on the number of ranges that are needed to list all denied addresses.
// Listing everything outside an allowed range takes one range for each bit of the allowed range's prefix.
func countDeniedRanges(a *record.Addresses) (n int) {
	for _, p := range a.Allow {
		n += p.Bits()
	}
	return n + len(a.Deny)
}

// charge counts the address ranges of a stream towards the budget of one namespace: that of the stream's most specific
// policy with address rules. The last argument names a namespace whose policies are not counted.
func (b *rangeBudgets) charge(st *stream, exemptNamespace string) {
	b.release(st)
	ranges := 0
	for _, a := range st.accessPolicies() {
		if a.Guard.Addresses != nil && a.Policy.Namespace != exemptNamespace && st.listener.Protocol == protocolTLS {
			st.payer, ranges = payer{st.listener.Port, a.Policy.Namespace}, ranges+countDeniedRanges(a.Guard.Addresses)
		}
	}
	if ranges == 0 {
		st.excess = false
		return
	}
	if b.rangesByStream == nil {
		b.rangesByStream, b.dirty = map[payer]map[*stream]int{}, map[payer]struct{}{}
	}
	if b.rangesByStream[st.payer] == nil {
		b.rangesByStream[st.payer] = map[*stream]int{}
	}
	b.rangesByStream[st.payer][st], b.dirty[st.payer] = ranges, struct{}{}
}

// release undoes charge.
func (b *rangeBudgets) release(st *stream) {
	if _, charged := b.rangesByStream[st.payer][st]; !charged {
		return
	}
	delete(b.rangesByStream[st.payer], st)
	if len(b.rangesByStream[st.payer]) == 0 {
		delete(b.rangesByStream, st.payer)
	}
	b.dirty[st.payer] = struct{}{}
}

// settleRanges recounts the address ranges of the changed streams. It marks a stream as dirty if the stream has just
// exceeded its budget, or is back within it.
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
		left := maxRangesPerBudget
		for _, st := range slices.SortedFunc(maps.Keys(g.ranges.rangesByStream[p]), compareStreamsByRouteAge) {
			excess := g.ranges.rangesByStream[p][st] > left
			if !excess {
				left -= g.ranges.rangesByStream[p][st]
			}
			if excess != st.excess {
				st.excess = excess
				mark(st)
			}
		}
	}
	clear(g.ranges.dirty)
}

// compareStreamsByRouteAge orders streams by the age of their routes. Streams without a route come last.
func compareStreamsByRouteAge(a, b *stream) int {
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

// firstStreamOverBudget returns the first stream of the bindings that exceeds its budget, or nil if there is none.
func (g *gateway) firstStreamOverBudget(bindings []binding) *stream {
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
	st := g.firstStreamOverBudget(bindings)
	if st == nil || !g.exceedsRangeBudget(st) {
		return ""
	}
	return fmt.Sprintf("%s denies all connections, because the address lists of namespace %s on port %d count as "+
		"more than %d ranges: use fewer or wider ranges, or fewer "+
		"hostnames", st.domain, st.payer.namespace, st.payer.port, maxRangesPerBudget)
}

// ExceedsRanges reports whether a route exceeds its namespace's budget of address ranges on a shared port. The budget
// is enforced from format.SharedPorts on.
//
// This method exists only to preview the upgrade to that level, and stays because a release has exported it. Do not use
// it in new code.
func (s *State) ExceedsRanges(route record.Key) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.routes[route]
	return r != nil && slices.ContainsFunc(r.attachments, func(a *attachment) bool {
		return a.gateway.firstStreamOverBudget(a.bindings) != nil
	})
}

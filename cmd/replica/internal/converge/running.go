// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"math"
)

// Running returns the index up to which all proxies of a fleet run everything, and whether any is connected. Unlike
// Converged, it trusts no earlier ACK: the index is 0 if a proxy is not connected now, or rejects something.
func (p *Progress) Running(fleet string) (index uint64, heard bool) {
	state, _ := p.Store.Fleet(fleet)
	index, heard = p.Acks.running(fleet, countedProxies(state))
	if index > 0 {
		index = p.Pipeline.Reaches(fleet, index)
	}
	return index, heard
}

func (a *Acks) running(fleet string, listed []string) (index uint64, heard bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	index = math.MaxUint64
	for _, r := range a.counted(a.proxies[fleet], listed) {
		index, heard = min(index, r.Acked), heard || r.connected()
		if !r.connected() || len(r.Rejected) > 0 {
			index = 0
		}
	}
	if !heard {
		return 0, false
	}
	return index, true
}

// Lagging returns how many proxies of a fleet are connected now, and have not ACKed everything up to an index.
func (p *Progress) Lagging(fleet string, index uint64) int {
	state, _ := p.Store.Fleet(fleet)
	return p.Acks.lagging(fleet, p.Pipeline.Due(fleet, index), countedProxies(state))
}

func (a *Acks) lagging(fleet string, index uint64, listed []string) (n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.counted(a.proxies[fleet], listed) {
		if r.connected() && r.Acked < index {
			n++
		}
	}
	return n
}

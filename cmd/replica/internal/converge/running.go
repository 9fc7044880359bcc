// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"math"
)

// RunningIndex returns the log index up to which all proxies of a fleet have applied every change, and whether any
// proxy is connected. The index is 0 if any proxy is disconnected or rejects a resource. Converged, in contrast, still
// counts the ACKs of a proxy that has since disconnected.
func (p *Progress) RunningIndex(fleet string) (index uint64, anyConnected bool) {
	state, _ := p.Store.Fleet(fleet)
	index, anyConnected = p.Acks.runningIndex(fleet, countedProxies(state))
	if index > 0 {
		index = p.Pipeline.EffectiveIndex(fleet, index)
	}
	return index, anyConnected
}

func (a *Acks) runningIndex(fleet string, listed []string) (index uint64, anyConnected bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	index = math.MaxUint64
	for _, r := range a.countedReports(a.proxies[fleet], listed) {
		index, anyConnected = min(index, r.Acked), anyConnected || r.connected()
		if !r.connected() || len(r.Rejected) > 0 {
			index = 0
		}
	}
	if !anyConnected {
		return 0, false
	}
	return index, true
}

// Lagging returns how many connected proxies of a fleet have not ACKed all changes up to an index.
func (p *Progress) Lagging(fleet string, index uint64) int {
	state, _ := p.Store.Fleet(fleet)
	return p.Acks.countLagging(fleet, p.Pipeline.Due(fleet, index), countedProxies(state))
}

func (a *Acks) countLagging(fleet string, index uint64, listed []string) (n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.countedReports(a.proxies[fleet], listed) {
		if r.connected() && r.Acked < index {
			n++
		}
	}
	return n
}

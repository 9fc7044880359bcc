package serving

// EffectiveIndex returns the index up to which a proxy is up to date, given that it has ACKed the index acked. The
// result is higher than acked if the proxy's fleet has not changed since. If a step is in progress, EffectiveIndex
// returns acked rather than wait.
func (p *Pipeline) EffectiveIndex(fleet string, acked uint64) uint64 {
	if !p.mu.TryRLock() {
		return acked
	}
	defer p.mu.RUnlock()
	if last, known := p.lastChangeIndex[fleet]; known && p.allLoaded && acked >= last {
		return max(acked, p.servedIndex)
	}
	return acked
}

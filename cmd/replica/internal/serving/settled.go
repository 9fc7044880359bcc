package serving

// Reaches returns the index up to which a proxy of a fleet has everything, if it has ACKed the given one. That is
// further if the fleet has not changed since. Reaches never waits for a step in progress, and then returns acked.
func (p *Pipeline) Reaches(fleet string, acked uint64) uint64 {
	if !p.mu.TryRLock() {
		return acked
	}
	defer p.mu.RUnlock()
	if last, known := p.fleets[fleet]; known && p.loaded && acked >= last {
		return max(acked, p.served)
	}
	return acked
}

package record

import "slices"

// MaxScans is how often one AccessPolicy may read a path or a header from beginning to end for one request.
const MaxScans = 100

// Scans returns how often the matches of a policy may read a path or a header from beginning to end. The paths of a
// match take one scan, and the values or texts of a header one for each KiB.
func (g *Guard) Scans() (n int) {
	all := slices.Concat(g.Rules, g.Exceptions, g.Limits)
	if g.Trial != nil {
		all = slices.Concat(g.Trial.Rules, g.Trial.Limits)
	}
	for _, r := range all {
		n += min(len(r.Paths), 1)
		for _, h := range r.Headers {
			size := 0
			if r.Allows { // It compares whole values, which takes no scan.
				h.AnyOf = nil
			}
			for _, text := range slices.Concat(h.AnyOf, h.Contains) {
				size += len(text)
			}
			n += (size + 1023) / 1024
		}
	}
	return n
}

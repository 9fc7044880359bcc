package record

import "slices"

// MaxScans limits how many times one AccessPolicy may scan a whole path or header for one request.
const MaxScans = 100

// Scans returns how many times the policy's matches may scan a whole path or header for one request. The paths of a
// match cost one scan. A header match costs one scan for each KiB of values or substrings.
func (g *Guard) Scans() (n int) {
	all := slices.Concat(g.Rules, g.Exceptions, g.Limits)
	if g.Trial != nil {
		all = slices.Concat(g.Trial.Rules, g.Trial.Limits)
	}
	for _, r := range all {
		n += min(len(r.Paths), 1)
		for _, h := range r.Headers {
			size := 0
			if r.Allows { // An Allow rule compares whole values, which needs no scan.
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

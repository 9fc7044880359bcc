package kube

import (
	"cmp"
	"hash/fnv"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/record"
)

// tally sums up the kept objects of one place.
type tally struct {
	sum    uint64 // of hashOf
	newest uint64 // highest revision of an object that has arrived since the last list
}

// hashOf returns what a version of an object adds to the sum of its place. The sum is stored, so if this changes, the
// next owner of each shard lists its cluster once.
func hashOf(id key, version string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(id.namespace + "/" + id.name + "/" + version))
	// Versions differ in their last digits, whose differences would cancel out in a sum of plain FNV hashes.
	x := h.Sum64()
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// revisionOf returns a resourceVersion as a number. One that is none cannot be compared, so nothing reaches it.
func revisionOf(version string) uint64 {
	n, err := strconv.ParseUint(version, 10, 64)
	if err != nil && version != "" {
		return math.MaxUint64
	}
	return n
}

// tallyOf returns the tally of the place that covers an object.
func (k *kept) tallyOf(id key) *tally {
	if !k.narrow {
		return k.tallyIn("")
	}
	return k.tallyIn(cmp.Or(id.namespace, id.name))
}

func (k *kept) tallyIn(namespace string) *tally {
	if k.tallies[namespace] == nil {
		k.tallies[namespace] = &tally{sum: 1} // the sum 0 is unknown
	}
	return k.tallies[namespace]
}

// setNarrow says whether each namespace is a place of its own.
func (k *kept) setNarrow(narrow bool) {
	if narrow == k.narrow {
		return
	}
	k.narrow, k.tallies = narrow, map[string]*tally{}
	for id, o := range k.objects {
		k.tallyOf(id).sum += hashOf(id, o.ResourceVersion)
	}
}

func (in place) name() record.Place { return record.PlaceOf(in.kind.name, in.namespace) }

// mark updates the marks of the view that the sink is about to have, and reports whether they have changed. later has
// the events that it does not get yet. A place keeps its mark while its follower is replaced.
func (r *runner) mark(later []member.Event) (changed bool) {
	next := make(record.Marks, len(r.marks))
	if r.wrongCluster || !r.announced {
		maps.Copy(next, r.marks)
	}
	lacking := map[*kind]bool{}
	for _, k := range kinds {
		lacking[k] = r.lacksChanges(k, later)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for in, f := range r.followed {
		m, known := r.marks[in.name()]
		if m == (record.Mark{}) && f.revision == "" {
			if known || f.skipped {
				next[in.name()] = m
			}
			continue
		}
		objects, heard := r.kept[in.kind], revisionOf(f.revision)
		t := objects.tallyIn(in.namespace)
		if f.revision != "" && !lacking[in.kind] && heard != math.MaxUint64 {
			m = record.Mark{Revision: heard}
		}
		if newest := max(m.Ahead, heard, t.newest); newest > m.Revision {
			m.Ahead = newest
		}
		m.Sum = t.sum
		if lacking[in.kind] || len(objects.gone) > 0 || r.crowded[f] {
			m.Sum = 0 // these are not the objects that the cluster had at any time
		}
		next[in.name()] = m
	}
	if r.marks != nil && maps.Equal(next, r.marks) {
		return false
	}
	r.marks = next
	return true
}

// lacksChanges reports whether changes of a kind have arrived that the sink is still to get. Deletions that wait for an
// operator do not count.
func (r *runner) lacksChanges(k *kind, later []member.Event) bool {
	return r.hasDoubts(k) || slices.ContainsFunc(later, func(e member.Event) bool { return e.Kind == k.name })
}

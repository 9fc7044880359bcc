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

// tally summarizes the stored objects of one kind in one namespace or in the whole cluster.
type tally struct {
	sum    uint64 // sum of hashOf over all objects
	newest uint64 // highest revision of an object that has arrived since the last list
}

// hashOf hashes an object's namespace, name and resourceVersion. The sum of these hashes is persisted, and a replica
// that takes over a cluster compares it with its own sum. So a change to this function causes one extra relist of each
// cluster.
func hashOf(id key, version string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(id.namespace + "/" + id.name + "/" + version))
	// Mix the bits: versions differ only in their last digits, and such differences would cancel out in a sum of plain
	// FNV hashes.
	x := h.Sum64()
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// revisionOf parses a resourceVersion as a number. A non-numeric version cannot be compared, so it becomes
// math.MaxUint64, which no other revision reaches.
func revisionOf(version string) uint64 {
	n, err := strconv.ParseUint(version, 10, 64)
	if err != nil && version != "" {
		return math.MaxUint64
	}
	return n
}

// tallyOf returns the summary in which an object is counted: that of its namespace, or that of the whole cluster.
func (k *kept) tallyOf(id key) *tally {
	if !k.narrow {
		return k.tallyIn("")
	}
	return k.tallyIn(cmp.Or(id.namespace, id.name))
}

func (k *kept) tallyIn(namespace string) *tally {
	if k.tallies[namespace] == nil {
		k.tallies[namespace] = &tally{sum: 1} // A sum of 0 means unknown.
	}
	return k.tallies[namespace]
}

// setNarrow sets whether objects are summarized per namespace or for the whole cluster, and recomputes the summaries.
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

// mark updates r.marks, and reports whether they changed. For each watched kind and namespace, r.marks hold the
// revision and the checksum of the objects that the sink will have after the current delivery. The argument holds the
// events that are postponed to a later delivery. While a watch is being restarted, its previous mark stays.
func (r *runner) mark(later []member.Event) (changed bool) {
	next := make(record.Marks, len(r.marks))
	if r.wrongCluster || !r.announced {
		maps.Copy(next, r.marks)
	}
	lacking := map[*kind]bool{}
	for _, k := range kinds {
		lacking[k] = r.hasUndeliveredChanges(k, later)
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
			m.Sum = 0 // 0 means unknown: the cluster never had exactly the objects that the sink has.
		}
		next[in.name()] = m
	}
	if r.marks != nil && maps.Equal(next, r.marks) {
		return false
	}
	r.marks = next
	return true
}

// hasUndeliveredChanges reports whether changes of a kind have arrived but have not been delivered to the sink.
// Deletions that are held back until an operator confirms them do not count.
func (r *runner) hasUndeliveredChanges(k *kind, later []member.Event) bool {
	return r.hasDoubts(k) || slices.ContainsFunc(later, func(e member.Event) bool { return e.Kind == k.name })
}

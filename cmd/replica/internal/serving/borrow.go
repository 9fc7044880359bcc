package serving

import (
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A cluster that imports or exports a Service depends on the exports of that Service in all other clusters, and on
// what those refer to. It borrows these few records from the clusters that are not loaded yet (load.go). From then on,
// their changes are assembled like any other.

// borrowing is the state of that.
type borrowing struct {
	services map[service]bool // whose exports are borrowed
	// borrowed has the index up to which each record was read, whether or not it exists. It may be ahead of the step.
	borrowed map[store.Key]uint64
	newest   uint64 // of those indexes
}

// service identifies a Service in all member clusters.
type service struct{ namespace, name string }

// sharedBy returns the Service that a record imports or exports.
func sharedBy(k store.Key) (_ service, ok bool) {
	if k.Kind == record.KindBackend {
		kind, name := k.BackendObject()
		return service{k.Namespace, name}, kinds.Named(kind).Is(kinds.Imported)
	}
	return service{k.Namespace, k.Name}, k.Kind == record.KindExport
}

// borrow returns the records of pending clusters that changed records need, and that are not borrowed yet.
func (p *Pipeline) borrow(changed []store.Change) (out []assemble.Change, _ error) {
	l := &p.loading
	if len(l.pending) == 0 {
		if p.served >= l.newest {
			l.borrowing = borrowing{}
		}
		return nil, nil
	}
	if l.borrowed == nil {
		l.services, l.borrowed = map[service]bool{}, map[store.Key]uint64{}
	}
	var queue []store.Key
	for _, c := range changed {
		queue = l.appendNeeds(queue, c)
	}
	for ; len(queue) > 0; queue = queue[1:] {
		k := queue[0]
		if _, has := l.borrowed[k]; has || l.pending[k.Cluster] == nil {
			continue
		}
		applied := p.db.Applied()
		c, err := p.db.Current(k)
		if err != nil {
			return nil, fmt.Errorf("reading the route store: %w", err)
		}
		l.borrowed[k] = max(applied, c.Index)
		l.newest = max(l.newest, l.borrowed[k])
		if c.Record == nil {
			out = append(out, assemble.Change{Key: k})
		} else {
			out, queue = append(out, p.change(c)), l.appendNeeds(queue, c)
		}
	}
	return out, nil
}

// appendNeeds appends the records that must be borrowed along with one that is assembled.
func (l *loading) appendNeeds(to []store.Key, c store.Change) []store.Key {
	if c.Record == nil {
		return to
	}
	if s, ok := sharedBy(c.Key); ok && !l.services[s] {
		l.services[s] = true
		for cluster := range l.pending {
			to = append(to, store.Key{Cluster: cluster, Namespace: s.namespace, Kind: record.KindExport, Name: s.name})
		}
	}
	if _, borrowed := l.borrowed[c.Key]; borrowed {
		for k := range c.Record.Refs() {
			to = append(to, k)
		}
	}
	return to
}

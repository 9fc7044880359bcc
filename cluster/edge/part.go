package edge

import (
	"errors"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// part is what the fleets of one member cluster need: the records of that cluster, its global policies, and for each
// Service that it imports, the exports of other clusters with everything that these refer to, and their pod networks.
type part struct {
	cluster string
	store   *store.Store
	globals *globals
	imports map[service]*imported
	needed  map[store.Key]int  // records of other clusters: how many imports refer to them, whether or not they exist
	sent    map[store.Key]bool // needed records that the edge replica has
	// exporters counts, by cluster, the exports among those.
	exporters map[string]int
	networks  map[string]string // by cluster, the hash of the record of its pod network that the edge replica has
	// allDrains are those of the last event, and not of the store, which may be ahead: the edge replica would apply a
	// drain at an earlier index than the one that the leader waits for.
	allDrains []record.Drain
}

// service identifies a Service in all member clusters.
type service struct{ namespace, name string }

// exportIn returns the record in which a cluster may export the Service.
func (s service) exportIn(cluster string) store.Key {
	return store.Key{Cluster: cluster, Namespace: s.namespace, Kind: record.KindExport, Name: s.name}
}

type imported struct {
	by   map[store.Key]bool // the backends that import it
	refs map[store.Key]bool // records of other clusters that it needs, directly or indirectly
}

// importOf returns the Service that a backend imports, and false if the record is no such backend.
func importOf(k store.Key) (service, bool) {
	kind, _ := k.BackendObject()
	return service{k.Namespace, k.ExportName()}, kinds.Named(kind).Is(kinds.Imported) && k.Kind == record.KindBackend
}

// newPart returns the part as of an index, and calls each for every record in it.
func newPart(db *store.Store, cluster string, each func(store.Change) error) (p *part, index uint64, err error) {
	p = &part{cluster: cluster, store: db, imports: map[service]*imported{}, needed: map[store.Key]int{},
		sent: map[store.Key]bool{}, exporters: map[string]int{}, networks: map[string]string{},
		globals: newGlobals(cluster)}
	index, err = db.SnapshotCluster(cluster, func(c store.Change) error {
		if c.Key.Cluster == "" {
			return p.globals.note(c)
		}
		p.trackImport(c)
		return each(p.withOwnPins(c))
	})
	policies, unreadable := p.globals.take()
	err = errors.Join(err, unreadable)
	for _, c := range policies {
		err = errors.Join(err, each(c))
	}
	p.allDrains = db.Drains()
	for s := range p.imports {
		var more []store.Change
		if err == nil {
			more, err = p.update(s)
		}
		for _, c := range more {
			err = errors.Join(err, each(c))
		}
	}
	networks, unreadable := p.changedNetworks()
	for _, c := range networks {
		err = errors.Join(err, each(c))
	}
	return p, index, errors.Join(err, unreadable)
}

// withOwnPins returns a change without the pins of other clusters' fleets.
func (p *part) withOwnPins(c store.Change) store.Change {
	c.Pins = slices.DeleteFunc(slices.Clone(c.Pins), func(pin store.Pin) bool {
		cluster, _, _ := record.SplitName(pin.Fleet)
		return cluster != p.cluster
	})
	return c
}

// trackImport records whether a backend of the cluster imports a Service. It returns the Service if this is the first
// backend to import it, or was the last.
func (p *part) trackImport(c store.Change) (changed service, ok bool) {
	s, ok := importOf(c.Key)
	if !ok {
		return s, false
	}
	i := p.imports[s]
	switch {
	case i == nil && c.Record != nil:
		p.imports[s] = &imported{by: map[store.Key]bool{c.Key: true}, refs: map[store.Key]bool{}}
		return s, true
	case i == nil:
		return s, false
	case c.Record != nil:
		i.by[c.Key] = true
		return s, false
	}
	delete(i.by, c.Key)
	return s, len(i.by) == 0
}

// changes returns what an event changes in the part.
func (p *part) changes(e store.Event) (out []store.Change, err error) {
	if e.DrainsMoved {
		p.allDrains = e.Drains
	}
	affected, relabelled := map[service]bool{}, false
	for _, c := range e.Changes {
		if c.Key.Cluster == "" {
			relabelled = relabelled || c.Key.Kind == record.KindCluster
			if err := p.globals.note(c); err != nil {
				return nil, err
			}
			continue
		}
		if c.Key.Cluster == p.cluster {
			out = append(out, p.withOwnPins(c))
			if s, changed := p.trackImport(c); changed {
				affected[s] = true
			}
			continue
		}
		if c.Key.Kind == record.KindEndpoints && c.Record != nil && p.sent[c.Key] { // endpoints refer to nothing
			out = append(out, p.withOwnPins(c))
			continue
		}
		p.markAffected(c.Key, affected)
	}
	for s := range affected {
		more, err := p.update(s)
		if err != nil {
			return nil, err
		}
		out = append(out, more...)
	}
	if relabelled || len(affected) > 0 {
		more, err := p.changedNetworks()
		if err != nil {
			return nil, err
		}
		out = append(out, more...)
	}
	policies, err := p.globals.take()
	return append(out, policies...), err
}

// markAffected adds to affected the imports that may need different records after a record of another cluster has
// changed.
func (p *part) markAffected(k store.Key, affected map[service]bool) {
	if s := (service{k.Namespace, k.Name}); k.Kind == record.KindExport && p.imports[s] != nil {
		affected[s] = true // also if the cluster is new
	}
	if p.needed[k] == 0 {
		return
	}
	for s, i := range p.imports {
		if i.refs[k] {
			affected[s] = true
		}
	}
}

// update recomputes which records of other clusters an import needs. It returns these records, and deletions of those
// that are no longer part of p.
func (p *part) update(s service) (out []store.Change, err error) {
	i, next := p.imports[s], map[store.Key]bool{}
	var queue []store.Key
	if len(i.by) > 0 {
		queue = p.exports(s)
	}
	for ; len(queue) > 0; queue = queue[1:] {
		k := queue[0]
		if next[k] || k.Cluster == p.cluster {
			continue
		}
		next[k] = true
		c, err := p.store.Current(k)
		if err != nil {
			return nil, err
		}
		if c.Record != nil {
			queue = slices.AppendSeq(queue, c.Record.Refs())
			out = append(out, p.withOwnPins(c))
		} else if p.sent[k] {
			out = append(out, c)
		}
		p.setSent(k, c.Record != nil)
	}
	for k := range next {
		if !i.refs[k] {
			p.needed[k]++
		}
	}
	for k := range i.refs {
		if next[k] {
			continue
		}
		if p.needed[k]--; p.needed[k] == 0 {
			if p.sent[k] {
				out = append(out, store.Change{Key: k})
			}
			delete(p.needed, k)
			p.setSent(k, false)
		}
	}
	if i.refs = next; len(i.by) == 0 {
		delete(p.imports, s)
	}
	return out, nil
}

// setSent records whether the edge replica has a record of another cluster.
func (p *part) setSent(k store.Key, sent bool) {
	if p.sent[k] == sent {
		return
	}
	more := 1
	if sent {
		p.sent[k] = true
	} else {
		more = -1
		delete(p.sent, k)
	}
	if k.Kind == record.KindExport {
		p.exporters[k.Cluster] += more
	}
}

// exports returns the records in which other clusters may export a Service.
func (p *part) exports(s service) []store.Key {
	var out []store.Key
	for _, cluster := range p.store.ClustersWithRecords() {
		out = append(out, s.exportIn(cluster))
	}
	return out
}

// drains returns the drains of the cluster, and of those that export a Service which it imports.
func (p *part) drains() []record.Drain {
	return slices.DeleteFunc(slices.Clone(p.allDrains), func(d record.Drain) bool {
		return d.Cluster != p.cluster && p.exporters[d.Cluster] == 0
	})
}

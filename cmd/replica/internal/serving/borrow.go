package serving

import (
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A cluster that imports or exports a Service depends on that Service's exports in all other clusters, and on the
// records that the exports refer to. The pipeline preloads these few records from the clusters that are not loaded yet
// (load.go). From then on, changes to a preloaded record are assembled like any other change.

// preloadState tracks the records that were read early from member clusters that are not loaded yet.
type preloadState struct {
	preloadedServices map[serviceName]bool // the Services whose exports are preloaded
	// preloadedAtIndex holds the index at which each record was read, whether or not the record exists. That index may be
	// higher than the index of the current step.
	preloadedAtIndex map[store.Key]uint64
	maxPreloadIndex  uint64 // the highest index in preloadedAtIndex
}

// serviceName identifies a Service in all member clusters.
type serviceName struct{ namespace, name string }

// importedOrExportedService returns the Service that a record imports or exports.
func importedOrExportedService(k store.Key) (_ serviceName, ok bool) {
	if k.Kind == record.KindBackend {
		kind, _ := k.BackendObject()
		return serviceName{k.Namespace, k.ExportName()}, kinds.Named(kind).Is(kinds.Imported)
	}
	return serviceName{k.Namespace, k.Name}, k.Kind == record.KindExport
}

// preloadDependencies reads and returns the records that the changed records depend on, from the clusters that are not
// loaded yet. It skips records that are already preloaded.
func (p *Pipeline) preloadDependencies(changed []store.Change) (out []assemble.Change, _ error) {
	l := &p.loadQueue
	if len(l.pending) == 0 {
		if p.servedIndex >= l.maxPreloadIndex {
			l.preloadState = preloadState{}
		}
		return nil, nil
	}
	if l.preloadedAtIndex == nil {
		l.preloadedServices, l.preloadedAtIndex = map[serviceName]bool{}, map[store.Key]uint64{}
	}
	var queue []store.Key
	for _, c := range changed {
		queue = l.appendDependencies(queue, c)
	}
	for ; len(queue) > 0; queue = queue[1:] {
		k := queue[0]
		if _, has := l.preloadedAtIndex[k]; has || l.pending[k.Cluster] == nil {
			continue
		}
		applied := p.db.Applied()
		c, err := p.db.Current(k)
		if err != nil {
			return nil, fmt.Errorf("reading the route store: %w", err)
		}
		l.preloadedAtIndex[k] = max(applied, c.Index)
		l.maxPreloadIndex = max(l.maxPreloadIndex, l.preloadedAtIndex[k])
		if c.Record == nil {
			out = append(out, assemble.Change{Key: k})
		} else {
			out, queue = append(out, p.toAssemblyChange(c)), l.appendDependencies(queue, c)
		}
	}
	return out, nil
}

// appendDependencies appends the keys of the records that must be preloaded when c is assembled.
func (l *loadQueue) appendDependencies(to []store.Key, c store.Change) []store.Key {
	if c.Record == nil {
		return to
	}
	if s, ok := importedOrExportedService(c.Key); ok && !l.preloadedServices[s] {
		l.preloadedServices[s] = true
		for cluster := range l.pending {
			to = append(to, store.Key{Cluster: cluster, Namespace: s.namespace, Kind: record.KindExport, Name: s.name})
		}
	}
	if _, borrowed := l.preloadedAtIndex[c.Key]; borrowed {
		for k := range c.Record.Refs() {
			to = append(to, k)
		}
	}
	return to
}

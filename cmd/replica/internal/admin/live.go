package admin

import (
	"maps"
	"slices"
	"sync"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// RouteViews caches which routes are live, on a writer replica. Clients that watch an installation repeatedly ask for
// the routes that are not live. Each request examines only the routes that were touched since the previous request.
type RouteViews struct {
	readMu       sync.Mutex               // guards the next five fields; Touch never waits for it
	basis        string                   // identifies the sources of the cached data
	parentCounts map[record.Key]int       // number of parents of each live route
	liveParents  int                      // sum of parentCounts
	notLive      map[record.Key]api.Route // routes that are not live
	count        *api.Count               // count of all routes; nil if not counted since the last change

	mu      sync.Mutex
	touched map[record.Key]bool // nil means all routes
}

// Touch marks routes whose view may have changed.
func (v *RouteViews) Touch(keys []record.Key) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, k := range keys {
		if k.Kind == record.KindRoute && v.touched != nil {
			v.touched[k] = true
		}
	}
}

// Forget makes the next read examine all routes.
func (v *RouteViews) Forget() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.touched = nil
}

// Read returns the total number of parents of all live routes, and the sorted routes that are not live. basis
// identifies the sources that the functions all and view read. If basis has changed, Read drops the cache.
func (v *RouteViews) Read(basis string, all func() []record.Key, view func(record.Key) (api.Route, bool)) (live int,
	others []api.Route) {
	v.readMu.Lock()
	defer v.readMu.Unlock()
	v.update(basis, all, view)
	for _, k := range slices.SortedFunc(maps.Keys(v.notLive), record.Key.Compare) {
		others = append(others, v.notLive[k])
	}
	return v.liveParents, others
}

// Count is like Read, but only counts the routes.
func (v *RouteViews) Count(basis string, all func() []record.Key, view func(record.Key) (api.Route, bool)) api.Count {
	v.readMu.Lock()
	defer v.readMu.Unlock()
	v.update(basis, all, view)
	if v.count == nil {
		others := slices.AppendSeq(make([]api.Route, 0, len(v.notLive)), maps.Values(v.notLive))
		v.count = new(api.View{LiveRoutes: v.liveParents, Routes: others}.Totals().Routes)
	}
	return *v.count
}

// update examines the routes that were touched. The caller holds v.readMu.
func (v *RouteViews) update(basis string, all func() []record.Key, view func(record.Key) (api.Route, bool)) {
	v.mu.Lock()
	touched := v.touched
	v.touched = map[record.Key]bool{} // routes that are touched from now on are examined next time
	v.mu.Unlock()
	keys := maps.Keys(touched)
	if touched == nil || v.basis != basis {
		v.basis, v.liveParents, v.parentCounts, v.notLive = basis, 0, map[record.Key]int{}, map[record.Key]api.Route{}
		keys, v.count = slices.Values(all()), nil
	}
	for k := range keys {
		v.count = nil
		v.liveParents -= v.parentCounts[k]
		delete(v.parentCounts, k)
		delete(v.notLive, k)
		if route, ok := view(k); ok && route.IsLive() {
			v.parentCounts[k] = len(route.Parents)
			v.liveParents += len(route.Parents)
		} else if ok {
			v.notLive[k] = route
		}
	}
}

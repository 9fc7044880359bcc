package admin

import (
	"maps"
	"slices"
	"sync"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// RouteViews caches, on a writer, which routes are live. Clients that watch an installation keep asking for the
// routes that are not, and each time only the routes that were touched since the last request are examined.
type RouteViews struct {
	reading sync.Mutex               // guards the fields below; never held while mu is acquired by Touch
	from    string                   // the basis on which they were read
	parents map[record.Key]int       // number of parents of each live route
	live    int                      // sum of parents
	others  map[record.Key]api.Route // routes that are not live
	count   *api.Count               // of all routes, nil = not counted since the last change

	mu      sync.Mutex
	touched map[record.Key]bool // nil = all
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

// Read returns the number of parents of all live routes, and the routes that are not live, sorted. basis identifies
// the sources that all and view read: if it has changed, the cache is dropped.
func (v *RouteViews) Read(basis string, all func() []record.Key, view func(record.Key) (api.Route, bool)) (live int,
	others []api.Route) {
	v.reading.Lock()
	defer v.reading.Unlock()
	v.update(basis, all, view)
	for _, k := range slices.SortedFunc(maps.Keys(v.others), record.Key.Compare) {
		others = append(others, v.others[k])
	}
	return v.live, others
}

// Count is like Read, but only counts the routes.
func (v *RouteViews) Count(basis string, all func() []record.Key, view func(record.Key) (api.Route, bool)) api.Count {
	v.reading.Lock()
	defer v.reading.Unlock()
	v.update(basis, all, view)
	if v.count == nil {
		others := slices.AppendSeq(make([]api.Route, 0, len(v.others)), maps.Values(v.others))
		v.count = new(api.View{LiveRoutes: v.live, Routes: others}.Totals().Routes)
	}
	return *v.count
}

// update examines the routes that were touched. The caller holds v.reading.
func (v *RouteViews) update(basis string, all func() []record.Key, view func(record.Key) (api.Route, bool)) {
	v.mu.Lock()
	touched := v.touched
	v.touched = map[record.Key]bool{} // routes that are touched from now on are examined next time
	v.mu.Unlock()
	keys := maps.Keys(touched)
	if touched == nil || v.from != basis {
		v.from, v.live, v.parents, v.others = basis, 0, map[record.Key]int{}, map[record.Key]api.Route{}
		keys, v.count = slices.Values(all()), nil
	}
	for k := range keys {
		v.count = nil
		v.live -= v.parents[k]
		delete(v.parents, k)
		delete(v.others, k)
		if route, ok := view(k); ok && route.IsLive() {
			v.parents[k] = len(route.Parents)
			v.live += len(route.Parents)
		} else if ok {
			v.others[k] = route
		}
	}
}

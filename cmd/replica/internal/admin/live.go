package admin

import (
	"maps"
	"slices"
	"sync"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// RouteViews caches which routes are live, meaning that the proxies serve them, on a replica that writes statuses.
// Clients that watch an installation repeatedly ask for the routes that are not live. With the cache, each request
// examines only the routes that were passed to Touch since the previous request.
type RouteViews struct {
	readMu       sync.Mutex               // guards the next five fields; Touch never waits for it
	cacheKey     string                   // identifies the inputs from which the cache was built
	parentCounts map[record.Key]int       // number of parents of each live route
	liveParents  int                      // sum of parentCounts
	notLive      map[record.Key]api.Route // routes that are not live
	count        *api.Count               // count of all routes; nil if not counted since the last change

	mu      sync.Mutex
	touched map[record.Key]bool // the routes to examine again; nil means all routes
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

// Forget invalidates the cache, so that the next Read or Count examines all routes.
func (v *RouteViews) Forget() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.touched = nil
}

// Read returns the total number of parents of all live routes, and a sorted list of the routes that are not live.
// cacheKey identifies the inputs of listRoutes and viewRoute. If cacheKey differs from that of the previous call, Read
// rebuilds the cache.
func (v *RouteViews) Read(cacheKey string, listRoutes func() []record.Key,
	viewRoute func(record.Key) (api.Route, bool)) (live int,
	others []api.Route) {
	v.readMu.Lock()
	defer v.readMu.Unlock()
	v.update(cacheKey, listRoutes, viewRoute)
	for _, k := range slices.SortedFunc(maps.Keys(v.notLive), record.Key.Compare) {
		others = append(others, v.notLive[k])
	}
	return v.liveParents, others
}

// Count is like Read, but only counts the routes.
func (v *RouteViews) Count(cacheKey string, listRoutes func() []record.Key,
	viewRoute func(record.Key) (api.Route, bool)) api.Count {
	v.readMu.Lock()
	defer v.readMu.Unlock()
	v.update(cacheKey, listRoutes, viewRoute)
	if v.count == nil {
		others := slices.AppendSeq(make([]api.Route, 0, len(v.notLive)), maps.Values(v.notLive))
		v.count = new(api.View{LiveRoutes: v.liveParents, Routes: others}.Totals().Routes)
	}
	return *v.count
}

// update refreshes the cache for the routes that were passed to Touch, or for all routes if the cache is invalid. The
// caller holds v.readMu.
func (v *RouteViews) update(cacheKey string, listRoutes func() []record.Key,
	viewRoute func(record.Key) (api.Route, bool)) {
	v.mu.Lock()
	touched := v.touched
	v.touched = map[record.Key]bool{} // routes that are touched from now on are examined next time
	v.mu.Unlock()
	keys := maps.Keys(touched)
	if touched == nil || v.cacheKey != cacheKey {
		v.cacheKey, v.liveParents, v.parentCounts, v.notLive = cacheKey, 0, map[record.Key]int{}, map[record.Key]api.Route{}
		keys, v.count = slices.Values(listRoutes()), nil
	}
	for k := range keys {
		v.count = nil
		v.liveParents -= v.parentCounts[k]
		delete(v.parentCounts, k)
		delete(v.notLive, k)
		if route, ok := viewRoute(k); ok && route.IsLive() {
			v.parentCounts[k] = len(route.Parents)
			v.liveParents += len(route.Parents)
		} else if ok {
			v.notLive[k] = route
		}
	}
}

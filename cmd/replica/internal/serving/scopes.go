package serving

import "sync"

// Envoy drains a listener's connections when the listener switches from scoped routes back to a single route
// configuration. A replica therefore keeps serving scoped routes as long as one of its proxies uses them, however small
// the Gateway has become. This state is not stored: a reconnecting proxy tells the next replica which form it uses.

// scopedRouteUsers counts, by fleet, the streams whose proxies have scoped routes.
type scopedRouteUsers struct {
	mu      sync.Mutex
	streams map[string]int
}

func (u *scopedRouteUsers) has(fleet string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.streams[fleet] > 0
}

func (u *scopedRouteUsers) add(fleet string, more int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.streams == nil {
		u.streams = map[string]int{}
	}
	u.streams[fleet] += more
	if u.streams[fleet] == 0 {
		delete(u.streams, fleet)
	}
}

// keepScopedRoutes implements xds.Config.KeepScopes.
func (p *Pipeline) keepScopedRoutes(fleet string) (release func()) {
	p.scopeUsers.add(fleet, 1)
	p.updateRouteScoping(fleet)
	return func() {
		p.scopeUsers.add(fleet, -1)
		if !p.scopeUsers.has(fleet) {
			p.updateRouteScoping(fleet)
		}
	}
}

// updateRouteScoping serves a fleet's listeners with or without scoped routes, as its proxies need. No record has
// changed, so the fleet keeps its index.
func (p *Pipeline) updateRouteScoping(fleet string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d := p.state.Reform(fleet); len(d.Fleets) > 0 {
		p.publish(logSpan{first: p.lastChangeIndex[fleet]}, d)
	}
}

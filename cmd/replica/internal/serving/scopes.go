package serving

import "sync"

// An Envoy drains the connections of a listener whose routes are joined again. So a replica serves scoped routes for as
// long as one of its proxies has them, however small the Gateway has become. Nothing of that is stored: a proxy that
// reconnects shows its form to the next replica.

// scopeUsers counts, by fleet, the streams whose proxies have scoped routes.
type scopeUsers struct {
	mu      sync.Mutex
	streams map[string]int
}

func (u *scopeUsers) has(fleet string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.streams[fleet] > 0
}

func (u *scopeUsers) add(fleet string, more int) {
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

// keepScopes implements xds.Config.KeepScopes.
func (p *Pipeline) keepScopes(fleet string) (release func()) {
	p.scopes.add(fleet, 1)
	p.reform(fleet)
	return func() {
		p.scopes.add(fleet, -1)
		if !p.scopes.has(fleet) {
			p.reform(fleet)
		}
	}
}

// reform serves a fleet in the forms that its proxies need. No record has changed, so the fleet keeps its index.
func (p *Pipeline) reform(fleet string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d := p.state.Reform(fleet); len(d.Fleets) > 0 {
		p.publish(span{first: p.fleets[fleet]}, d)
	}
}

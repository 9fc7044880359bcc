package assemble

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Around returns the records that can affect the requests of a route. It considers the route's stored contents and the
// additional contents in others. It omits the routes that share no host with any of these contents, and the backends
// that only those routes use.
func (r Records) Around(route record.Key, others []record.Content) Records {
	versions := r.changes[route].decodedContents(route.Kind)
	for _, c := range others {
		versions = append(versions, decode(route.Kind, &Content{Content: c}))
	}
	out, used := Records{config: r.config, changes: map[record.Key]Change{}, drains: r.drains}, set{}
	use := func(all []*decoded) {
		for _, d := range all {
			for _, ref := range d.Refs {
				used[ref] = struct{}{}
			}
		}
	}
	use(versions)
	meets := func(d *decoded) bool { return slices.ContainsFunc(versions, d.sharesHost) }
	for k, c := range r.changes {
		own := c.decodedContents(k.Kind)
		unrelated := k.Kind == record.KindRoute && !slices.ContainsFunc(own, meets)
		if !unrelated && k.Kind != record.KindBackend && k.Kind != record.KindEndpoints {
			out.changes[k] = c
			use(own)
		}
	}
	for k := range used {
		if c, ok := r.changes[k]; ok {
			out.changes[k] = c
		}
	}
	return out
}

// decodedContents returns the current, previous and rollback contents of a change, decoded.
func (c Change) decodedContents(kind record.Kind) (out []*decoded) {
	all := []*Content{c.Cur, c.Prev}
	if c.Rollback != nil {
		all = append(all, c.Rollback.Content)
	}
	for _, content := range all {
		if content != nil {
			out = append(out, decode(kind, content))
		}
	}
	return out
}

// sharesHost reports whether two route contents can match the same host.
func (d *decoded) sharesHost(other *decoded) bool {
	a, b := d.route().Hostnames, other.route().Hostnames
	return len(a) == 0 || len(b) == 0 || slices.ContainsFunc(a, func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool { return covers(x, y) || covers(y, x) })
	})
}

// Serving assembles a State from the records, ignoring any rollback of the given route. If content is not nil, the
// route serves that content at once, even if some records that it refers to are missing.
func (r Records) Serving(route record.Key, content *record.Content) *State {
	c := r.changes[route]
	c.Key, c.Rollback = route, nil
	if content != nil {
		c = Change{Key: route, Cur: &Content{Content: *content}}
		c.Cur.Refs = filter(content.Refs, func(k record.Key) bool { return r.Hash(k) != "" })
	}
	r.changes = maps.Clone(r.changes)
	r.changes[route] = c
	return r.Assemble(nil)
}

package planner

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// gateways returns the Gateways before and after the change.
func (c *comparison) gateways() []record.Key {
	all := slices.Concat(c.before.Gateways(), c.after.Gateways())
	slices.SortFunc(all, record.Key.Compare)
	return slices.Compact(all)
}

func fleetOf(gateway record.Key) string {
	return record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name)
}

// port is where clients connect to a Gateway.
type port struct {
	gateway record.Key
	scheme  string
	number  int
}

// place is a domain on a port.
type place struct {
	port
	domain string
}

// compare orders places by domain, with HTTPS before HTTP.
func (p place) compare(q place) int {
	return cmp.Or(cmp.Compare(p.domain, q.domain), cmp.Compare(q.scheme, p.scheme), cmp.Compare(p.number, q.number),
		p.gateway.Compare(q.gateway))
}

// sites returns the matches that a Gateway has in each place.
func (s side) sites(gateway record.Key) (map[place][]explain.Match, error) {
	all, err := s.tracer.Sites(gateway)
	out := map[place][]explain.Match{}
	for _, site := range all {
		at := place{port{gateway, site.Scheme, site.Port}, site.Domain}
		out[at] = append(out[at], site.Matches...)
	}
	return out, err
}

// respecifiedGateways returns the Gateways that an edit of a policy or of an EnvoyFleet may concern. Their resources
// may stay the same, as they do for another Secret with passwords. An edit of a policy also writes the records of its
// targets.
func (c *comparison) respecifiedGateways(newer map[record.Key]*record.Content) map[record.Key]bool {
	out, edits := map[record.Key]bool{}, false
	for k := range newer {
		was, now := c.before.specOf(k), c.after.specOf(k)
		edits = edits || was != nil && now != nil && was.text != now.text
	}
	if !edits {
		return nil
	}
	for k := range newer {
		switch k.Kind {
		case record.KindGateway:
			out[k] = true
		case record.KindListenerSet:
			gateway, _, _ := c.after.ParentOf(k)
			out[gateway] = true
		case record.KindRoute:
			for _, at := range c.after.Bindings(k) {
				out[at.Gateway] = true
			}
		case record.KindGlobal:
			for _, gateway := range c.after.Gateways() {
				out[gateway] = true
			}
		}
	}
	return out
}

// compareGateway finds what the change does to one Gateway. list says whether the samples that differ are listed.
func (c *comparison) compareGateway(ctx context.Context, gateway record.Key, list bool) error {
	c.noteFleet(gateway)
	old, now := c.before.Resources(fleetOf(gateway)), c.after.Resources(fleetOf(gateway))
	same := func(a, b resource.Resource) bool { return a.Name == b.Name && a.Version == b.Version }
	if !c.respecified[gateway] && slices.EqualFunc(old, now, same) {
		return nil
	}
	if err := c.findClosings(gateway, old); err != nil {
		return err
	}
	before, err := c.before.sites(gateway)
	if err != nil {
		return err
	}
	after, err := c.after.sites(gateway)
	if err != nil {
		return err
	}
	both, streams := maps.Clone(before), slices.ContainsFunc(slices.Collect(maps.Keys(c.rewritten)), isStream)
	maps.Copy(both, after)
	for _, at := range slices.SortedFunc(maps.Keys(both), place.compare) {
		was, is := matchesAt(before, at), matchesAt(after, at)
		if (at.isHTTP() || !streams) && c.untouched(was, is) {
			continue
		}
		if err := c.comparePlace(ctx, at, was, is, list); err != nil {
			return err
		}
	}
	return nil
}

func isStream(route record.Object) bool {
	return route.Kind != "HTTPRoute" && route.Kind != "GRPCRoute"
}

// untouched reports whether a place is certain to answer as before, so that it needs no samples.
func (c *comparison) untouched(before, after []explain.Match) bool {
	return c.rewritten != nil && slices.EqualFunc(before, after, func(a, b explain.Match) bool {
		return !c.rewritten[a.Object] && proto.Equal(a.Route, b.Route)
	})
}

// matchesAt returns the matches of the most specific domain that covers a place.
func matchesAt(sites map[place][]explain.Match, at place) []explain.Match {
	for rest := at.domain; ; {
		if matches, ok := sites[at]; ok || at.domain == "*" {
			return matches
		}
		rest = rest[1:]
		for rest != "" && rest[0] != '.' {
			rest = rest[1:]
		}
		at.domain = "*" + rest
	}
}

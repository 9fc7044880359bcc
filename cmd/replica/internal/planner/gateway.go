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

// gateways returns the Gateways that exist before or after the change.
func (c *comparison) gateways() []record.Key {
	all := slices.Concat(c.before.Gateways(), c.after.Gateways())
	slices.SortFunc(all, record.Key.Compare)
	return slices.Compact(all)
}

func fleetOf(gateway record.Key) string {
	return record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name)
}

// port identifies a port of a Gateway, with its URL scheme.
type port struct {
	gateway record.Key
	scheme  string
	number  int
}

// virtualHost is a domain on one port of a Gateway.
type virtualHost struct {
	port
	domain string
}

// compare orders virtual hosts by domain, with HTTPS before HTTP.
func (p virtualHost) compare(q virtualHost) int {
	return cmp.Or(cmp.Compare(p.domain, q.domain), cmp.Compare(q.scheme, p.scheme), cmp.Compare(p.number, q.number),
		p.gateway.Compare(q.gateway))
}

// matchesByVirtualHost returns a Gateway's route matches, by virtual host.
func (s snapshot) matchesByVirtualHost(gateway record.Key) (map[virtualHost][]explain.Match, error) {
	all, err := s.tracer.Sites(gateway)
	out := map[virtualHost][]explain.Match{}
	for _, site := range all {
		at := virtualHost{port{gateway, site.Scheme, site.Port}, site.Domain}
		out[at] = append(out[at], site.Matches...)
	}
	return out, err
}

// gatewaysWithSpecEdits returns the Gateways that an edit of a policy or an EnvoyFleet may affect. Comparing xDS
// resources would miss some of them, for example if a policy only names another password Secret. Editing a policy also
// rewrites the records of its targets, so the Gateways are found through newer, the records that the change writes.
func (c *comparison) gatewaysWithSpecEdits(newer map[record.Key]*record.Content) map[record.Key]bool {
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

// compareGateway adds the effects of the change on one Gateway to the result. If its last argument is true, it also
// lists the sample requests that are handled differently.
func (c *comparison) compareGateway(ctx context.Context, gateway record.Key, list bool) error {
	c.notePodReplacement(gateway)
	old, now := c.before.Resources(fleetOf(gateway)), c.after.Resources(fleetOf(gateway))
	same := func(a, b resource.Resource) bool { return a.Name == b.Name && a.Version == b.Version }
	if !c.editedGateways[gateway] && slices.EqualFunc(old, now, same) {
		return nil
	}
	if err := c.findClosedConnections(gateway, old); err != nil {
		return err
	}
	before, err := c.before.matchesByVirtualHost(gateway)
	if err != nil {
		return err
	}
	after, err := c.after.matchesByVirtualHost(gateway)
	if err != nil {
		return err
	}
	both, streams := maps.Clone(before), slices.ContainsFunc(slices.Collect(maps.Keys(c.affectedRoutes)), isL4Route)
	maps.Copy(both, after)
	c.denials = globalDenials{}
	for _, at := range slices.SortedFunc(maps.Keys(both), virtualHost.compare) {
		was, is := matchesAt(before, at), matchesAt(after, at)
		if (at.isHTTP() || !streams) && c.isUnaffected(was, is) {
			continue
		}
		if err := c.compareHost(ctx, at, was, is, list); err != nil {
			return err
		}
	}
	c.refuseClosingGlobals(gateway)
	return nil
}

func isL4Route(route record.Object) bool {
	return route.Kind != "HTTPRoute" && route.Kind != "GRPCRoute"
}

// isUnaffected reports whether a virtual host is certain to handle requests as before, given its route matches before
// and after the change. Such a host needs no sample requests.
func (c *comparison) isUnaffected(before, after []explain.Match) bool {
	return c.affectedRoutes != nil && slices.EqualFunc(before, after, func(a, b explain.Match) bool {
		return !c.affectedRoutes[a.Object] && proto.Equal(a.Route, b.Route)
	})
}

// matchesAt returns the matches of the most specific domain that covers a virtual host.
func matchesAt(sites map[virtualHost][]explain.Match, at virtualHost) []explain.Match {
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

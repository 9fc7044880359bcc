package upgradecheck

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// importsService reports whether an object is a route with a ServiceImport among its backends.
func importsService(all recordSource, k record.Key, _ any) bool {
	return slices.ContainsFunc(all.assembled.BackendsOf(k), func(backend record.Key) bool {
		kind, _ := backend.BackendObject()
		return kinds.Named(kind).Is(kinds.Imported)
	})
}

// isOneOfSeveralEastWestGateways reports whether an object is an east-west Gateway, and its cluster has another.
func isOneOfSeveralEastWestGateways(all recordSource, k record.Key, value any) bool {
	isEastWest := func(value any) bool {
		g, ok := value.(*record.Gateway)
		return ok && slices.ContainsFunc(g.Listeners,
			func(l record.Listener) bool { return l.Protocol == translate.EastWest })
	}
	return isEastWest(value) && slices.ContainsFunc(all.assembled.Keys(record.KindGateway), func(other record.Key) bool {
		served, _ := all.assembled.InEffect("", other)
		return other != k && other.Cluster == k.Cluster && isEastWest(served.Value)
	})
}

// importsWebSockets reports whether an object is an HTTPRoute to an imported port that declares WebSockets.
func importsWebSockets(all recordSource, k record.Key, _ any) bool {
	return slices.ContainsFunc(all.assembled.BackendsOf(k), func(backend record.Key) bool {
		served, _ := all.assembled.InEffect("", backend)
		b, ok := served.Value.(*record.Backend)
		return ok && b.Import != nil && !b.Import.Stream && b.WebSockets
	})
}

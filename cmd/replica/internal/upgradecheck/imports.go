package upgradecheck

import (
	"slices"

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

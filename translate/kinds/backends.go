// SPDX-License-Identifier: Apache-2.0

package kinds

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
)

// The traits of the kinds that a backendRef may name. They are derived from the table in package backendref.
const (
	// Backend means that a backendRef may name an object of the kind.
	Backend Trait = 1 << (iota + 16)
	// Imported means that the endpoints come from the ServiceExports of member clusters.
	Imported
	// OwnEndpoints means that the backend's endpoints are compiled from objects in the backend's own member cluster,
	// and are not imported from other clusters.
	OwnEndpoints
	// OwnPort means that the object defines a single port, so a reference does not need to name a port.
	OwnPort
	// MustExist means that a reference is valid only while the object exists in the same cluster.
	MustExist
	// Assumable means that the command `fleetgate translate` may assume that a referenced object of this kind exists,
	// even if the input manifests do not include it.
	Assumable
)

// named lists the kinds that Named and Names know. Routes may name an InferencePoolImport, but Fleetgate reads none, so
// All lacks that kind.
var named = append(slices.Clone(table), unreadKind(backendref.InferencePoolImport))

func unreadKind(b *backendref.Kind) *Kind {
	return &Kind{Name: b.Name, Group: b.Group, traits: backendTraits(b.Group, b.Name)}
}

// backendTraits returns the traits that a kind has according to the table in package backendref.
func backendTraits(group, name string) (traits Trait) {
	b, isBackend := backendref.Find(group, name)
	for trait, has := range map[Trait]bool{
		Backend: isBackend, Imported: b.IsImport(), OwnEndpoints: b.HasOwnEndpoints(),
		OwnPort: b.NeedsPort == backendref.No, MustExist: b.NeedsObject == backendref.Yes,
		Assumable: b.MayBeAssumedToExist == backendref.Yes,
	} {
		if has {
			traits |= trait
		}
	}
	return traits
}

// Names returns the names of the kinds that have all the given traits, in the order of All.
func Names(traits Trait) (out []string) {
	for _, k := range named {
		if k.Is(traits) {
			out = append(out, k.Name)
		}
	}
	return out
}

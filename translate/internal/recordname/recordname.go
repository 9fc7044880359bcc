// SPDX-License-Identifier: Apache-2.0

// Package recordname reads the names of the records that several kinds of objects share.
package recordname

import "strings"

// Split returns the kind and the name of the object in the name of a route, policy or trust record. Packages outside
// translate call translate.ObjectOf.
func Split(name string) (kind, object string) {
	kind, object, _ = strings.Cut(name, "/")
	return kind, object
}

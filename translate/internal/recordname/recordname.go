// SPDX-License-Identifier: Apache-2.0

// Package recordname parses record names of the form KIND/NAME. Records use that form if one record kind covers several
// Kubernetes kinds, as the route record covers HTTPRoute and GRPCRoute.
package recordname

import "strings"

// Split splits the name of a route, policy or trust record into the object's kind and name. Packages outside translate
// call translate.ObjectOf instead.
func Split(name string) (kind, object string) {
	kind, object, _ = strings.Cut(name, "/")
	return kind, object
}

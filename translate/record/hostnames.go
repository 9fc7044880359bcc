// SPDX-License-Identifier: Apache-2.0

package record

// AllowedHostnames says which hostnames the routes and ListenerSets of each namespace may use on a Gateway. The
// Gateway's own namespace may use all. Hostnames are valid and in lower case. "*" stands for any hostname, and the
// label "{namespace}" for the name of the namespace. The zero value allows nothing.
type AllowedHostnames struct {
	ByNamespace map[string][]string `json:",omitempty"`
	// BySelector is keyed by label selectors in their canonical string form. The key "" selects all namespaces.
	BySelector map[string][]string `json:",omitempty"`
}

// SPDX-License-Identifier: Apache-2.0

package resource

import "strings"

const frontPrefix = "#front/"

// Bounded is the name prefix of a cluster's second front, which limits how much memory a call can make Envoy hold. The
// first front remains for the routes that were compiled below format.TenantServers.
const Bounded = "#bounded/"

// OverTLS is the name prefix of the TLS copy of a picker's plaintext cluster. The copy has no endpoints resource of its
// own, and only the Bounded front refers to it.
const OverTLS = "#tls/"

// FrontName returns the name of the aggregate cluster that filters call in place of an external processor's cluster.
// Envoy resets the calls to a cluster that it replaces or removes, and such a call lasts as long as a response streams.
// So a front never changes, and proxies keep it for a while after it is deleted.
func FrontName(cluster string) string { return frontPrefix + cluster }

// BehindFront reverses FrontName, and reports whether the name is that of a front.
func BehindFront(name string) (cluster string, ok bool) {
	cluster, ok = strings.CutPrefix(name, frontPrefix)
	return strings.TrimPrefix(cluster, Bounded), ok
}

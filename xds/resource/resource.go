// Package resource defines the Envoy resources of a fleet, which translate/assemble builds and xds serves. A resource
// is a name and marshalled bytes, together with the records that it was built from and the resources that it refers to.
package resource

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Type is a resource type that Fleetgate serves. The order of the types is the order in which the parts of a change are
// sent (make before break).
type Type uint8

// The types, in the order in which they are sent. Secrets come before the clusters and listeners that refer to them,
// and scopes before the listeners that use them to select routes. A scope selects the RouteConfiguration of the same
// name.
const (
	Secret Type = iota
	Cluster
	Endpoints
	Scope
	Listener
	Route
	// ScopedListener is a Listener with scoped routes. In a large fleet, it is served to the proxies that started with
	// it, and to those that have had the GrownListener for some minutes.
	ScopedListener
	// Extension is the connection manager of a filter chain that names it (ECDS). Its name ends in a hash of its settings,
	// so it never changes: other settings are another Extension, and another chain. The one exception is the HTTP filter
	// that runs global policies.
	Extension
	// GrownListener has the filter chains of the Listener of the same name, and those of the ScopedListener, which take all
	// new connections. It is served for some minutes to the proxies that had the Listener when their fleet became
	// large.
	GrownListener
	NumTypes
)

// ScopedVersion is the suffix of the versions of listeners with scoped routes. A proxy reports the versions that it has
// when it reconnects, which shows the form of its listeners.
const ScopedVersion = "-scoped"

// GrownVersion is the suffix of the versions of GrownListeners.
const GrownVersion = "-grown"

// DirectoryName returns the name of the directory of a port: an internal Listener, its RouteConfiguration, and the
// Cluster that leads to it. It knows all hostnames of the port, so that the port's listeners need not, and answers the
// requests that arrive on the connection of another listener.
func DirectoryName(port string) string { return port + directorySuffix }

// IsDirectory reports whether a resource belongs to a directory. Its RouteConfiguration is never divided into scopes.
func IsDirectory(name string) bool { return strings.HasSuffix(name, directorySuffix) }

const directorySuffix = "#directory"

// IsCredentials reports whether a Secret holds credentials of an AccessPolicy, and no certificate.
func IsCredentials(name string) bool { return strings.Contains(name, "/AccessPolicy:") }

// DirectoryKey is the runtime key that is 100 in an Envoy whose bootstrap allows internal listeners. Others are not
// served directories, and answer 421 for hosts of no listener too.
const DirectoryKey = "fleetgate.directory"

// ScopeName returns the name of a scope, and of its RouteConfiguration. Together, the scopes replace the
// RouteConfiguration with the given name.
func ScopeName(config string, scope int) string { return fmt.Sprintf("%s#%d", config, scope) }

// URLs are the xDS type URLs, indexed by Type.
var URLs = [NumTypes]string{
	Secret:    "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret",
	Cluster:   "type.googleapis.com/envoy.config.cluster.v3.Cluster",
	Endpoints: "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
	Scope:     "type.googleapis.com/envoy.config.route.v3.ScopedRouteConfiguration",
	Listener:  "type.googleapis.com/envoy.config.listener.v3.Listener",
	Route:     "type.googleapis.com/envoy.config.route.v3.RouteConfiguration",

	ScopedListener: "type.googleapis.com/envoy.config.listener.v3.Listener",
	Extension:      "type.googleapis.com/envoy.config.core.v3.TypedExtensionConfig",
	GrownListener:  "type.googleapis.com/envoy.config.listener.v3.Listener",
}

// TypeOf returns the type that has the given type URL, and false if there is none. For the URL that the forms of
// listeners share, it returns Listener.
func TypeOf(url string) (Type, bool) {
	i := slices.Index(URLs[:], url)
	return Type(max(i, 0)), i >= 0
}

// Resource is one named resource of a fleet. All fields are read-only once it has been handed over.
type Resource struct {
	Type    Type
	Name    string
	Version string // short content hash, equal on every replica (HMAC for secrets)
	// Bytes is the marshalled message (the value of the Any), in pieces: a RouteConfiguration with ten thousand routes
	// shares most of them with its previous version. A resource without pieces is removed.
	Bytes  [][]byte
	Sealed bool // Bytes are encrypted, and must be decrypted before they are served
	// Issue is set if the replica that serves the resource issues it, and so determines Bytes and Version itself.
	Issue Issue
	Index uint64 // highest log index of the records that it was built from: an ACK proves that these are live
	// Uses lists the names of the clusters and secrets that the resource refers to. It determines when the resource can be
	// sent, and when the clusters can be removed.
	Uses []string
	// Parts identifies the records that the resource was built from (part id -> hash of the content), so that a rejection
	// can be traced to one of them.
	Parts Parts
	// Initial means that proxies without listeners are served this ScopedListener, not the Listener of the same name.
	Initial bool
	// Chains is the number of filter chains of a listener. Envoy's time to replace the listener, and the memory that the
	// replaced one keeps while it drains, grow with it. A long list of addresses counts as several chains.
	Chains int
	// After is set for the cluster and the endpoints of a stream that only some clients may reach, and for routes
	// that repeat an Extension.
	After *After
	// Lingers is set in the removal of a cluster that no route names any more, but that requests may still need. Envoy
	// chooses a request's route before the filters, and looks up its cluster after them. Removing the cluster again,
	// without Lingers, ends the delay.
	Lingers bool
}

// ExportDomain ends the names of the clusters by which an east-west Gateway serves exported Services.
const ExportDomain = "clusterset.local"

// After names a listener that a proxy must have, in a version with at least an index, before another resource changes.
type After struct {
	Listener string
	Index    uint64
	// Extension, in place of these, names one whose newest version the proxy must have accepted.
	Extension string
}

// Issue is a kind of secret that a replica issues.
type Issue uint8

// The kinds of issued secrets.
const (
	None      Issue = iota
	Identity        // the certificate with which a fleet authenticates to fleets of other clusters
	Authority       // the certificate of the authority that issues them
)

// Parts maps part ids to hashes. It is a list of maps that agree where they have a key in common.
type Parts []map[string]string

// Hash returns the hash of a part, or "" if there is no such part.
func (p Parts) Hash(id string) string {
	for _, piece := range p {
		if hash, ok := piece[id]; ok {
			return hash
		}
	}
	return ""
}

// All returns the parts as one map.
func (p Parts) All() map[string]string {
	out := map[string]string{}
	for _, piece := range p {
		maps.Copy(out, piece)
	}
	return out
}

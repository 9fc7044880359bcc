// SPDX-License-Identifier: Apache-2.0

// Package upstream describes what an Envoy cluster is for, and has the table that says how each kind of cluster notices
// a dead pod and what it retries. envoy.BuildCluster builds a cluster from its description.
//
// The cluster of an HTTP backend is described twice. The compiler stores the cluster in the backend's record. Assembly
// describes the stored cluster again, with what only assembly knows: the Gateway's policies and client certificate,
// and the exports of other clusters. Assembly builds on the stored cluster, because an earlier release may have
// compiled it, and Envoy ends the calls to a server whose cluster changes.
package upstream

import (
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
)

// Cluster describes an Envoy cluster.
type Cluster struct {
	Name     string
	Role     Role
	Path     Path
	Protocol Protocol
	Level    int    // the format level, 0 = the newest
	Stored   []byte // the marshalled cluster from the backend's record, nil = the cluster is built from scratch
	Alias    string // the name of a copy that shares the endpoints of Stored, "" = the cluster is no copy

	// Without these two fields, the endpoints come by EDS. With either, proxies resolve the endpoints in DNS.
	Hostnames  *endpointv3.ClusterLoadAssignment
	Assignment []byte // a ClusterLoadAssignment that assembly has spliced

	TLS     *corev3.TransportSocket // for all endpoints, nil = plaintext
	Members []Member                // for the endpoints of one exporting cluster, or of one backend of a stream
	// SelfSigned replaces TLS for a picker or a firewall, which makes its own certificate: any certificate is accepted.
	SelfSigned bool

	Unhinted    bool         // the endpoints have no topology hints, so a retry finds no other priority
	OwnRetry    bool         // a rule or a policy decides about retries. Envoy would prefer the cluster's retry policy
	OwnEjection bool         // a policy of a stream has outlierDetection, even one that turns it off
	WebSockets  bool         // an imported port declares WebSockets
	Budget      *RetryBudget // nil = none
	Settings    Settings
	CheckHost   string // the Host header of health checks that name none
	CheckTLS    bool   // a stream passes TLS through, so its health checks need TLS of their own
}

// Role says who uses a cluster.
type Role int

// The roles.
const (
	Route          Role = iota // the rules of HTTPRoutes and GRPCRoutes, or the tracer
	Mirror                     // a RequestMirror filter
	Pool                       // the rules that lead to an InferencePool
	Picker                     // the filter that asks an InferencePool's endpoint picker
	Processor                  // the external processor of a RouteFilter
	Server                     // an ExternalAuth filter that was compiled before format.DefaultEjection
	WatchedServer              // any other ExternalAuth filter
	Forward                    // the forward-auth listener, for forward authentication or a firewall
	GlobalFirewall             // the firewall of a global policy
	RateLimiter                // the filter for global rate limits
	Stream                     // a TCP, TLS or UDP listener with at most one backend
	SharedStream               // such a listener with several backends
)

var serverRoles = map[string]Role{backendref.RolePicker: Picker, backendref.RoleProcessor: Processor,
	backendref.RoleServer: Server, backendref.RoleWatchedServer: WatchedServer, backendref.RoleForward: Forward}

// RoleOf returns the role of an HTTP backend.
func RoleOf(name backendref.Name) Role {
	switch {
	case backendref.Named(name.Kind).ExportedAs == backendref.InferencePool.Name:
		return Pool
	case name.Mirror:
		return Mirror
	}
	return serverRoles[name.Role]
}

// Path says where the endpoints of a cluster are.
type Path int

// The paths.
const (
	Direct   Path = iota // the cluster's own pods, an external host, or whatever the backends of a stream are
	Import               // the pods of all exporting clusters, or the east-west Gateways before those pods
	EastWest             // the pods behind an east-west Gateway, as that Gateway sees them
)

// Protocol is what Envoy speaks with the endpoints.
type Protocol int

// The protocols. The first three have the values of envoy.Protocol.
const (
	HTTP1      Protocol = iota
	HTTP2               // with prior knowledge, also within TLS
	Negotiated          // by ALPN: the cluster must have TLS that offers both versions
	AsClient            // the version of HTTP that the client speaks
	Pending             // an import's version of HTTP, which the compiler does not know
	TCP
	UDP
)

// IsHTTP reports whether the protocol is a known version of HTTP.
func (p Protocol) IsHTTP() bool { return p < Pending }

// Member says how Envoy connects to the endpoints whose metadata has the name.
type Member struct {
	Name  string
	TLS   *corev3.TransportSocket     // nil = plaintext, or an earlier Member of the same name has the TLS
	Proxy *corev3.ProxyProtocolConfig // nil = no PROXY protocol
}

// RetryBudget has the fields of envoy.RetryBudget.
type RetryBudget struct {
	Percent        float64
	Interval       time.Duration
	MinConcurrency uint32
}

// FailedHeader marks the responses that an east-west Gateway sends in place of a pod. The Gateway that reads the header
// must remove it: if a pod passed it on, that pod would seem not to have received its own request.
const FailedHeader = "x-fleetgate-failed"

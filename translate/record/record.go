// Package record defines the compiled records that translate writes, the store keeps as opaque bytes, and assemble
// reads. It consists of plain data types and a codec.
//
// A record contains Envoy messages, which the owner of its namespace marshalled once, and plain fields by which readers
// order and index them. Assembly passes most messages on as bytes. It decodes a message to inspect or change what no
// plain field describes, such as the cost of a match, a redirect, or a setting that a route inherits from its Gateway.
//
// Stored records are compared by their hash. A field that is added later must therefore be omitted while it is empty,
// so that a new version does not rewrite every record.
package record

import (
	"cmp"
	"fmt"
	"net/netip"
	"time"
	"unique"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
)

// Kind names a kind of record. The values are stored: never change or reuse one.
type Kind string

// The kinds of records.
const (
	KindClass     Kind = "class"     // a GatewayClass that names one of our controllers
	KindGateway   Kind = "gateway"   // a Gateway with its listeners
	KindNamespace Kind = "namespace" // a Namespace: its labels
	KindRoute     Kind = "route"     // a route of any kind, compiled once for all its parents
	KindBackend   Kind = "backend"   // an Envoy Cluster
	KindEndpoints Kind = "endpoints" // a ClusterLoadAssignment
	KindSecret    Kind = "secret"    // a sealed TLS secret

	KindListenerSet Kind = "listenerset" // a ListenerSet: further listeners of a Gateway
	KindTrust       Kind = "trust"       // CA certificates, from a ConfigMap, Secret or ClusterTrustBundle
	KindPolicy      Kind = "policy"      // a policy or an XBackend: the content of its status
	KindExport      Kind = "export"      // a ServiceExport, with the ports of its Service
)

// Key identifies a record. Namespace is empty for objects without a namespace (class). The record of a Namespace has
// the namespace's name in both Namespace and Name, so that it is in the same shard as the namespace's other records.
type Key struct {
	Cluster   string
	Namespace string
	Kind      Kind
	// Name is "kind/name" for routes, policies and CA certificates, a backendref.Name such as "service/port/consumer"
	// for backends and endpoints, and otherwise the object's name.
	Name string
}

// Compare orders keys by cluster, namespace, kind and name. All lists and proposals use this order.
func (k Key) Compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Cluster, o.Cluster), cmp.Compare(k.Namespace, o.Namespace), cmp.Compare(k.Kind, o.Kind),
		cmp.Compare(k.Name, o.Name))
}

// Canonical returns an equal key that shares its strings with all other canonical keys. Keys that are decoded and kept
// in memory should be canonical, because many records refer to the same few.
func (k Key) Canonical() Key { return unique.Make(k).Value() }

// BackendObject returns the kind and the name of the object that a backend or its endpoints are compiled from: a
// Service, unless the name of the record begins with another kind.
func (k Key) BackendObject() (kind, name string) {
	kind, name, _, _ = backendref.Labels(k.Name)
	return kind, name
}

// String formats the key for messages.
func (k Key) String() string {
	return fmt.Sprintf("%s %s/%s of cluster %s", k.Kind, k.Namespace, k.Name, k.Cluster)
}

// LogSize returns the approximate size of a key in the Raft log, where many long keys can outweigh the records.
func (k Key) LogSize() int { return len(k.Cluster) + len(k.Namespace) + len(k.Kind) + len(k.Name) + 48 }

// Object identifies the Kubernetes object that a record, a condition or a problem refers to.
type Object struct {
	Kind       string `json:"kind"`
	Namespace  string `json:"namespace,omitempty"`
	Name       string `json:"name"`
	UID        string `json:"uid,omitempty"`
	Generation int64  `json:"generation,omitempty"`
}

// Version identifies a version of the object's spec.
func (o Object) Version() string { return fmt.Sprintf("%s/%d", o.UID, o.Generation) }

// Problem is a user's mistake. Only translate/assemble/status.go turns problems into conditions. Its message
// is for people: programs read its other fields.
type Problem struct {
	Condition string `json:"condition"` // Accepted, ResolvedRefs, ...: the condition that becomes False
	Reason    string `json:"reason"`    // CamelCase, from the Gateway API types where one exists
	Message   string `json:"message"`   // ends with what to do
	Rule      int    `json:"rule"`      // index of the rule, -1 if the problem concerns the whole object

	Code  string `json:"code,omitempty" level:"10"`  // one of the codes in cause.go, "" = the reason says enough
	Cause Cause  `json:"cause,omitzero" level:"10"`  // zero = no other object is known to cause the problem
	Field string `json:"field,omitempty" level:"10"` // the setting that is invalid or has no effect, "" = unknown
}

// Class is a GatewayClass.
type Class struct {
	Object         Object
	ControllerName string
	Bundle         string // Gateway API releases of the cluster's CRDs, "" = unknown
	Experimental   bool   `json:",omitempty"` // all these CRDs are of the experimental channel
	TrustBundles   bool   `json:",omitempty"` // the cluster serves ClusterTrustBundles
	Problems       []Problem
	Missing        []string `json:",omitempty" level:"3"` // kinds of the Gateway API whose CRDs the cluster lacks
}

// Namespace is a Namespace with the labels that the selectors of allowedRoutes read.
type Namespace struct {
	Name   string
	Labels map[string]string
}

// Gateway is a Gateway with its listeners. The bytes of the Envoy listeners are created at assembly, because they
// depend on which listeners share a port; this record contains the result for each listener on its own.
type Gateway struct {
	Object    Object
	Class     string
	Listeners []Listener
	Problems  []Problem // of the Gateway as a whole
	// Scope selects the routes that the Gateway accepts although they do not name it (GEP-3793): All, "" = none.
	Scope string `json:",omitempty"`
	// AllowedListeners selects the ListenerSets that may add listeners, nil = none.
	AllowedListeners *Allowed  `json:",omitempty"`
	Frontend         *Frontend `json:",omitempty"`
	// AllowedHostnames restricts the hostnames of other namespaces' routes and ListenerSets, nil = no restriction.
	AllowedHostnames *AllowedHostnames `json:",omitempty" level:"10"`
	// Client is the SDS name of the certificate that the Gateway presents to TLS backends, "" = none; ClientKey is its
	// record.
	Client    string `json:",omitempty"`
	ClientKey *Key   `json:",omitempty"`
	// Infrastructure is the Gateway's configuration of its fleet, nil = none.
	Infrastructure *Infrastructure `json:",omitempty"`
	// DNS means that the hostnames of its routes are published with its addresses.
	DNS bool `json:",omitempty" level:"9"`
	// Standby means that the addresses are published only for requests that no other Gateway serves.
	Standby bool `json:",omitempty" level:"11"`
	// Tracing configures the tracing of its requests, nil = off.
	Tracing *Tracing `json:",omitempty"`
	// Policies are those of the group fleetgate.io that apply to it, and Access identifies the AccessPolicies among
	// them (see AccessOf).
	Policies []Attached `json:",omitempty" level:"4"`
	Access   string     `json:",omitempty" level:"4"`
	// Labels are those that global policies select it by.
	Labels map[string]string `json:",omitempty" level:"9"`
	// RateLimitService counts its requests for global rate limits, nil = none.
	RateLimitService *RateLimitService `json:",omitempty" level:"4"`
	// Level is the format level whose rules assembly applies to the Gateway, 0 = those of level 5. Assembly reads only
	// records, so this is how its rules change with `upgrade finish`.
	Level int `json:",omitempty" level:"6"`
}

// Tracing configures how the spans of a Gateway's requests are reported.
type Tracing struct {
	Collector    Key    // the backend that takes OTLP
	Authority    string `json:",omitempty"` // sent to the collector; "" in old records: the name of its cluster
	Headers      []Pair `json:",omitempty"` // sent with the reports
	ServiceName  string
	SpanName     string      `json:",omitempty"` // "" = Envoy's default
	Rate         Rate        // sampling rate of the traces that begin here
	IgnoreParent bool        `json:",omitempty"` // ignore the caller's sampling decision: Rate applies to all traces
	Attributes   []Attribute `json:",omitempty"` // of each span
}

// Pair is a name with a value.
type Pair struct{ Name, Value string }

// Rate is a fraction of at most 1.
type Rate struct{ Numerator, Denominator int32 }

// Attribute is an attribute of a span; exactly one of Header, Literal and Format provides its value.
type Attribute struct {
	Name    string
	Header  string `json:",omitempty"` // name of a request header
	Literal string `json:",omitempty"`
	Format  string `json:",omitempty"` // an access log format
}

// Infrastructure is what a Gateway and its class request of the fleet that runs it.
type Infrastructure struct {
	Labels, Annotations map[string]string `json:",omitempty"` // of all objects that belong to the fleet
	Addresses           []Address         `json:",omitempty"` // requested by the Gateway
	// Parameters is the JSON of the EnvoyFleetSpec, merged from those of the class and the Gateway; "" = all defaults.
	// With Invalid, it is the last valid one, from which the fields below come too; "" = there is none.
	Parameters string     `json:",omitempty"`
	Invalid    bool       `json:",omitempty"` // the parameters are invalid: the fleet stays as it is
	AccessLog  *AccessLog `json:",omitempty"` // nil = that of the installation
	// Edge describes the proxies in front of the fleet. nil = clients connect directly, and their headers are not
	// trusted.
	Edge *Edge `json:",omitempty"`
	// ScopedRoutes says whether the routes of each HTTP listener are divided by host: On, Off, "" = if there are many.
	ScopedRoutes string `json:",omitempty"`
	// RouteMetrics is the number of matches of routes for which each proxy keeps metrics, 0 = none.
	RouteMetrics uint32 `json:",omitempty" level:"5"`
	// UnverifiedTLS means that the fleet serves backends whose certificates are not checked.
	UnverifiedTLS bool `json:",omitempty" level:"8"`
	// HoldsEdits means that an edit of a route is held back while it is known to fail.
	HoldsEdits bool `json:",omitempty" level:"10"`
	// ProcessorNamespaces lists the other namespaces whose processors, pickers and hostname backends the fleet may
	// call. "*" or an empty list allows all.
	ProcessorNamespaces []string `json:",omitempty" level:"11"`
}

// Edge describes the proxies between the clients and a fleet, with the values of EnvoyFleet. It is already validated.
type Edge struct {
	TrustedHops    uint32         `json:",omitempty"`
	TrustedRanges  []netip.Prefix `json:",omitempty"`
	ProxyProtocol  string         `json:",omitempty"` // Required, Optional, "" = none
	EscapedSlashes string         `json:",omitempty"` // "" = the default
	KeepSlashes    bool           `json:",omitempty"`
	Underscores    string         `json:",omitempty"` // in header names, "" = the default

	HTTP3              *HTTP3              `json:",omitempty" level:"4"` // nil = none
	TLS                *TLS                `json:",omitempty" level:"4"`
	ForwardCertificate *ForwardCertificate `json:",omitempty" level:"4"` // nil = none
	Timeouts           *ClientTimeouts     `json:",omitempty" level:"4"`
	Keepalive          *ClientKeepalive    `json:",omitempty" level:"4"`

	OnlyAddress   bool `json:",omitempty" level:"8"` // only the client's address is taken from trusted proxies
	SetForwarded  bool `json:",omitempty" level:"8"`
	KeepRequestID bool `json:",omitempty" level:"8"`

	// AddressHeader is the header, in lower case, in which TrustedRanges send the client's address. "" =
	// X-Forwarded-For.
	AddressHeader string `json:",omitempty" level:"10"`

	AnswerExpect bool `json:",omitempty" level:"11"` // Envoy answers Expect: 100-continue itself

	// ModelListeners names the Gateway's own listeners that read the name of a model from bodies of up to ModelBody
	// bytes.
	ModelListeners []string `json:",omitempty" level:"11"`
	ModelBody      uint32   `json:",omitempty" level:"11"`
}

// Address is an address that a Gateway requests.
type Address struct {
	Type  string
	Value string `json:",omitempty"` // "" = any
	// Routability is the range from which the address must be reachable (GEP-5093), "" = wherever the fleet is reachable
	// from.
	Routability string `json:",omitempty"`
	Refused     string `json:",omitempty"` // why no fleet can have it; "" = it depends on where the fleet runs
}

// AccessLog is the access log of a fleet's HTTP listeners.
type AccessLog struct {
	Type   string            // Text, JSON, OTLP, Off
	Format string            `json:",omitempty"` // of Text, "" = our default
	Fields map[string]string `json:",omitempty"` // of JSON and OTLP, none = our default
}

// Frontend configures on which ports clients must present certificates.
type Frontend struct {
	Default *ClientValidation // nil = none
	PerPort []PortValidation  // overrides Default for these ports
}

// PortValidation configures the validation of clients on one port; Clients nil = none.
type PortValidation struct {
	Port    int32
	Clients *ClientValidation
}

// ClientValidation configures the validation of client certificates.
type ClientValidation struct {
	Trust         []Key // records of the accepted certificate authorities
	AllowInsecure bool  // admit clients without a valid certificate too
	Problems      []Problem
}

// Trust contains CA certificates, in PEM. They are public, and therefore not sealed.
type Trust struct {
	PEM     []byte
	Problem *Problem
	// Ignored is a warning about the blocks of the user's text that the field PEM omits, or "" if there are none.
	Ignored string `json:",omitempty" level:"12"`
	// Source is the object that holds the text. It is set only in a Policy, because elsewhere the record's key names
	// it.
	Source Cause `json:",omitzero" level:"12"`
}

// MaxJudgedCAs is the size of the largest Trust.PEM whose validity dates are checked. A larger bundle is a collection
// of public roots, which always contains some expired ones.
const MaxJudgedCAs = 64 << 10

// ListenerSet is a ListenerSet: additional listeners of a Gateway. Assembly decides whether the Gateway allows them.
type ListenerSet struct {
	Object    Object
	Created   time.Time // seconds, UTC; if listeners conflict, the older set wins
	Parent    Parent    // a Gateway
	Listeners []Listener
	Problems  []Problem
	// Policies are those of the group fleetgate.io that apply to it, and Access identifies the AccessPolicies among
	// them (see AccessOf).
	Policies []Attached `json:",omitempty" level:"4"`
	Access   string     `json:",omitempty" level:"4"`
}

// AsGateway lets readers treat a decoded Gateway and a decoded ListenerSet alike. It returns a shallow copy of a
// Gateway, the fields that a ListenerSet shares with a Gateway, and the zero value for any other record.
func AsGateway(value any) Gateway {
	switch r := value.(type) {
	case *Gateway:
		return *r
	case *ListenerSet:
		return Gateway{Object: r.Object, Listeners: r.Listeners, Problems: r.Problems, Policies: r.Policies,
			Access: r.Access}
	}
	return Gateway{}
}

// Listener is one listener of a Gateway.
type Listener struct {
	Name     string
	Hostname string // "" = all
	Port     int32
	Protocol string // HTTP, HTTPS, TLS, TCP, UDP
	// Passthrough means that a TLS listener leaves the termination of TLS to the backends.
	Passthrough bool `json:",omitempty"`
	// Secrets are the SDS names of the certificates, in the order of certificateRefs; SecretKeys are their records.
	Secrets    []string
	SecretKeys []Key
	Allowed    Allowed
	Kinds      []string  // allowed route kinds that the protocol supports, such as "HTTPRoute"
	Problems   []Problem // of this listener on its own; assembly detects conflicts
	// ALPN lists the protocols that a TLS listener chooses from when it terminates TLS.
	ALPN []string `json:",omitempty" level:"10"`
	// Filters run on each request before a route is chosen (GEP-5224), nil = none.
	Filters *Filters `json:",omitempty"`
}

// Filters are the filters of a listener. If they have problems, the listener exists nevertheless and answers 500:
// without it, another listener might serve its hosts.
type Filters struct {
	Run      []Filter  `json:",omitempty"` // in this order; none if there are problems
	Problems []Problem `json:",omitempty"`
}

// Filter is one filter.
type Filter struct {
	Config  []byte // google.protobuf.Any with the configuration of Envoy's filter
	Backend Key    // backend that the filter uses
}

// Allowed selects the namespaces from which routes may attach.
type Allowed struct {
	From string // Same, All, Selector, None
	// Selector is the label selector in the canonical string form of k8s.io/apimachinery labels.Selector. "" with From
	// Selector selects nothing.
	Selector string
}

// BrokenSelector stands for a selector that is invalid. It cannot be parsed, so it selects nothing.
const BrokenSelector = "!"

// Route is an HTTPRoute, a GRPCRoute (converted to the same form) or a stream route, compiled once, independently of
// its parents.
type Route struct {
	Object    Object
	Created   time.Time // seconds, UTC; if routes conflict, the older one wins
	Hostnames []string  // as written, lower case, deduplicated; empty = all
	Parents   []Parent
	Rules     []Rule
	Problems  []Problem // independent of the parent: ResolvedRefs and the like, with their rule
	// Scope selects the Gateways to which the route attaches without naming them (GEP-3793): All, "" = none.
	Scope string `json:",omitempty"`
	// Spec is the JSON of the spec that the route was compiled from, for rollbacks and the history; nil = not kept.
	Spec []byte `json:",omitempty" level:"3"`
	// Policies are those of the group fleetgate.io that apply to it, and Access identifies the AccessPolicies among
	// them (see AccessOf).
	Policies []Attached `json:",omitempty" level:"4"`
	Access   string     `json:",omitempty" level:"4"`
	// DNS is what its annotations say about DNS, nil = nothing.
	DNS *RouteDNS `json:",omitempty" level:"11"`
}

// Parent is one parentRef with its defaults applied.
type Parent struct {
	Group, Kind, Namespace, Name string
	SectionName                  string
	Port                         int32 // 0 = any
	// Local means that the parentRef names no namespace, so that Namespace is the referrer's. A status must repeat a
	// parentRef as it was written.
	Local bool `json:",omitempty"`
}

// Rule is one rule; Name is the rule's optional name.
type Rule struct {
	Name    string
	Matches []Match // of an HTTPRoute or GRPCRoute
	// Stream lists the backends to which a TLSRoute, TCPRoute or UDPRoute forwards, in the order of backendRefs.
	Stream []Share `json:",omitempty"`
	// Timeouts come from the rule or from a TrafficPolicy of its route. nil = those of the listener apply.
	Timeouts *Timeouts `json:",omitempty" level:"10"`
	// OwnFields lists the TrafficPolicy fields that the rule overrides with fields of its own.
	OwnFields []string `json:",omitempty" level:"10"`
	// Broken means that the rule has a problem, and is not meant to restrict access. If its matches answer with an
	// error, they protect nothing.
	Broken bool `json:",omitempty" level:"12"`
}

// Timeouts limit a whole request, and each of its attempts. 0 = no limit.
type Timeouts struct {
	Request, BackendRequest time.Duration `json:",omitempty"`
}

// Share is one backend's share of the traffic of a rule.
type Share struct {
	Backend *Key   `json:",omitempty"` // nil: the share is refused
	Weight  uint32 // above 0
}

// Match is one match of one rule: an Envoy route.
type Match struct {
	Sort SortKey
	// Name is the Envoy route's name: kind/namespace/name/rule/match.
	Name string
	// Bytes is the marshalled envoy.config.route.v3.Route. If the route depends on its listener (redirect port),
	// Variants contains the other versions.
	Bytes []byte
	// Variants replace Bytes for listeners with a certain scheme and port, such as "http/8080".
	Variants map[string][]byte
	// Backends are the records that must exist before the route may be served.
	Backends []Key
}

// SortKey is the precedence of a match; lower sorts first. It lacks (created, namespace, name, rule, match), which the
// assembler takes from the Route. The order follows GEP-1364 and the HTTPRoute docs: exact path, longest prefix,
// method, most headers, most query parameters.
type SortKey struct {
	PathKind   uint8  // 0 exact, 1 prefix, 2 regex
	PathLength int    // characters of the path value; longer first
	Path       string // key in the index by path
	Method     bool   // true first
	Headers    int    // more first
	Queries    int    // more first
	GRPC       bool   // gRPC routes precede HTTP routes of the same hostname
}

// Backend is an Envoy Cluster.
type Backend struct {
	Name  string // Envoy cluster name
	Bytes []byte // envoy.config.cluster.v3.Cluster
	// Missing means that the Service or port no longer exists ("unresolved"): the cluster is not served, and requests
	// are answered with 500.
	Missing bool
	// TLS configures TLS towards the backend, nil = plaintext. Assembly adds it to the bytes, because it includes the
	// client certificate of the Gateway.
	TLS *BackendTLS `json:",omitempty"`
	// Problem is the reason for Missing, if the status of routes should report it.
	Problem *Problem `json:",omitempty"`
	// Named means that the endpoints are DNS names that the proxies resolve. For backends of streams, whose clusters
	// are created at assembly, they are in the record of the same name. Otherwise they are part of Bytes.
	Named bool `json:",omitempty"`
	// Import is set if the backend is a ServiceImport. Assembly then takes the endpoints and the protocol from the exports
	// of the member clusters, and Bytes lacks the protocol. nil = the backend belongs to one cluster.
	Import *Import `json:",omitempty"`
	// Policies are the TrafficPolicies of its route, rule, Service and port, in this order: for each field, the last
	// one wins. Assembly applies them to the cluster, with those of the Gateway for the remaining fields.
	Policies []Attached `json:",omitempty" level:"4"`
	// Strict is set for an authorization server that speaks HTTP. The headers that its Connection names are dropped,
	// and it gets no hash that needs a client's connection, even where Envoy would survive that.
	Strict bool `json:",omitempty" level:"6"`
	// JoinsLines is set for a Strict server whose headers are copied with all their lines.
	JoinsLines bool `json:",omitempty" level:"8"`
	// WebSockets means that the appProtocol of the Service's port says so.
	WebSockets bool `json:",omitempty" level:"8"`
	// NoWebSockets means that the appProtocol of the Service's port declares plain HTTP.
	NoWebSockets bool `json:",omitempty" level:"10"`
	// ExpectsTLS likewise means that the appProtocol says so. It is set only for backends of streams.
	ExpectsTLS bool `json:",omitempty" level:"8"`
	// Ignored holds the fields of the Service that do not change the cluster. Routes report them.
	Ignored backendref.IgnoredFields `json:",omitzero" level:"12"`
}

// ClientKey returns the record of the certificate that proxies present because the backend itself asks for it. It
// returns nil if the backend does not ask for one, or b is nil.
func (b *Backend) ClientKey() *Key {
	if b == nil || b.TLS == nil {
		return nil
	}
	return b.TLS.ClientKey
}

// Unverified reports whether proxies speak TLS to the backend without a check of its certificate. b may be nil.
func (b *Backend) Unverified() bool { return b != nil && b.TLS != nil && b.TLS.Unverified }

// Import refers to a port of a Service that member clusters export (KEP-1645). Its namespace is the backend's.
type Import struct {
	Service  string
	Port     int32  `json:",omitempty"` // 0 = the only one
	Protocol string // TCP, UDP
	Stream   bool   `json:",omitempty"` // bytes or datagrams are forwarded as they are
	HTTP2    bool   `json:",omitempty"` // whatever the port's appProtocol is
	Network  string `json:",omitempty"` // pod network of the importing cluster, "" = unknown; see Entrance
}

// Entrance is the east-west Gateway of a cluster. Clusters of other pod networks reach its exported Services through
// it.
type Entrance struct {
	Gateway   Key
	Network   string   // clusters whose networks have the same name are joined
	Addresses []string `json:",omitempty"` // of the Gateway; none = it cannot be reached yet
	Named     bool     `json:",omitempty"` // some of them are DNS names that the proxies resolve
	Port      int32
	// Pending means that the Gateway has not been programmed yet: other clusters still connect to the pods.
	Pending bool `json:",omitempty" level:"3"`
}

// Export is a ServiceExport. Its Service has the same name. Assembly merges the exports of all member clusters.
type Export struct {
	Object   Object
	Created  time.Time // seconds, UTC; if exports conflict, the oldest wins
	Headless bool      `json:",omitempty"`
	// Affinity is the session affinity of the Service, "" = none, and AffinityTimeout its timeout in seconds.
	Affinity        string         `json:",omitempty"`
	AffinityTimeout int32          `json:",omitempty"`
	Ports           []ExportedPort `json:",omitempty"`
	Problem         *Problem       `json:",omitempty"` // why nothing is exported, nil = it is
	Entrance        *Entrance      `json:",omitempty"` // nil = other clusters reach the pods directly, or not at all
	// OtherEntrances are the cluster's further east-west Gateways, without their Network.
	OtherEntrances []Entrance `json:",omitempty" level:"12"`
	// Managed means that another controller writes the status.
	Managed bool `json:",omitempty"`
	// Pool is set if Object is an InferencePool, which has one port without a number. Its status is that of its Policy.
	Pool *PoolExport `json:",omitempty" level:"10"`
}

// ExportedPort is a port of an exported Service.
type ExportedPort struct {
	Name        string `json:",omitempty"`
	Port        int32
	Protocol    string // TCP, UDP, SCTP
	AppProtocol string `json:",omitempty"`
	HTTP2       bool   `json:",omitempty"` // AppProtocol means HTTP/2 with prior knowledge
	WebSocket   bool   `json:",omitempty"` // AppProtocol means WebSocket
	// Backend is the record that has the endpoints and their TLS configuration. nil = routes do not support the protocol.
	Backend *Key `json:",omitempty"`
}

// BackendTLS configures TLS towards a backend.
type BackendTLS struct {
	ServerName string        // SNI, and the name in the certificate if Names is empty
	Names      []SubjectName `json:",omitempty"` // the certificate must contain one of them
	Trust      []byte        `json:",omitempty"` // PEM of the authorities, nil = those that the proxy's system trusts
	Protocols  []string      `json:",omitempty"` // ALPN
	// Own means that the backend's own object requests TLS, not a policy. Streams then use TLS too, regardless of the
	// listener on which they arrive, and the Gateway's certificate is not presented.
	Own bool `json:",omitempty"`
	// Client is the SDS name of the certificate that proxies present, "" = none, and ClientKey is its record. Both are
	// set only if Own is true.
	Client    string `json:",omitempty"`
	ClientKey *Key   `json:",omitempty"`
	// Unverified means that any certificate is accepted, and that none is presented. ServerName may be empty then.
	Unverified bool `json:",omitempty" level:"8"`
}

// SubjectName is a subject alternative name.
type SubjectName struct {
	URI   bool `json:",omitempty"`
	Value string
}

// Policy is a policy or an XBackend that is attached to Services or Gateways of its own namespace. Its effects are
// compiled into the backends or Gateways.
type Policy struct {
	Object   Object
	Services []string // targeted Services; XBackends have the form "XBackend:name"
	Problems []Problem
	// Gateways are the targeted Gateways.
	Gateways []string `json:",omitempty"`
	// Overruled maps those Gateways for which another policy takes precedence to the problem to report there.
	Overruled map[string]Problem `json:",omitempty"`
	// Pods are the pods to which an XBackend forwards, nil = it selects none.
	Pods *Pods `json:",omitempty"`
	// Secret is the certificate that an XBackend presents, nil = none. If the XBackend is used, the record of its
	// backend refers to it too.
	Secret *Key `json:",omitempty"`
	// Collector is the backend to which a policy on Gateways sends spans, nil = none.
	Collector *Key `json:",omitempty"`
	// Targets are those of a policy of the group fleetgate.io.
	Targets []Target `json:",omitempty" level:"4"`
	// Spec is the JSON of the spec of such a policy, for the history, with long texts abridged; nil = not kept.
	Spec []byte `json:",omitempty" level:"4"`
	// Global is set for an AccessPolicy with the field of that name. Only a GlobalRollout gives it an effect.
	Global *GlobalPolicy `json:",omitempty" level:"9"`
	// Exported means that an InferencePool asks to be exported.
	Exported bool `json:",omitempty" level:"10"`
	// Trust lists the CAs with which the policy verifies backends or identity providers. It is used only for warnings,
	// and holds at most MaxJudgedCAs bytes of PEM.
	Trust []Trust `json:",omitempty" level:"12"`
}

// Pods selects pods for an XBackend or an InferencePool, in its own namespace.
type Pods struct {
	Labels   map[string]string // labels that the pods must have; at least one
	Port     int32
	Backends []string // names of all backend records that the XBackend may produce
	// Ports replaces Port for an InferencePool.
	Ports []int32 `json:",omitempty" level:"10"`
}

// Endpoints is the load assignment of a Backend of the same name.
type Endpoints struct {
	Name  string // = Backend.Name
	Bytes []byte // envoy.config.endpoint.v3.ClusterLoadAssignment; none if the cluster finds its endpoints itself
	// Problem says which endpoints were omitted, and why: the record would be too large, or traffic to their addresses is
	// forbidden.
	Problem *Problem
	// Terminating means that no pod is ready, and Bytes has those that are terminating and still serve.
	Terminating bool `json:",omitempty" level:"3"`
	// ClusterIP is the load assignment that replaces Bytes for routes that name the Service itself, nil = none. Imports
	// still use Bytes, because a cluster IP means nothing in other clusters.
	ClusterIP []byte `json:",omitempty" level:"8"`
	// NotReady counts the pods that are neither ready nor terminating. It is 0 unless some pods are ready, and these are
	// fewer: only then do imports overflow to other clusters.
	NotReady int `json:",omitempty" level:"9"`
}

// Direct returns the load assignment for routes that name the backend itself, and not an import of it.
func (e *Endpoints) Direct() []byte {
	if e.ClusterIP != nil {
		return e.ClusterIP
	}
	return e.Bytes
}

// Trouble returns the message of the problem, or "" if there is none.
func (e *Endpoints) Trouble() string {
	if e == nil || e.Problem == nil {
		return ""
	}
	return e.Problem.Message
}

// Secret is a sealed TLS secret.
type Secret struct {
	Name    string // SDS name
	Version string // HMAC of the plain bytes
	// Hosts are the DNS names of the certificate, in lower case.
	Hosts   []string `json:",omitempty"`
	Sealed  []byte   // AEAD of envoy.extensions.transport_sockets.tls.v3.Secret, additional data = the key
	Problem *Problem
	// Issuers is the PEM of the certificates in ca.crt that continue the chain. Only warnings use it; Envoy never gets
	// it.
	Issuers []byte `json:",omitempty" level:"12"`
}

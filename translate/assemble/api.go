// Package assemble computes the Envoy resources of all fleets, and the statuses of objects, from the committed records.
//
// Assembly is a pure function: it uses no clock, no ACKs and no Kubernetes objects. Route attachment,
// hostname intersection, listener isolation, precedence and conflicts are decided only here. Every replica applies the
// same committed changes and gets the same bytes and the same conditions, so replicas never disagree about which route
// serves a request. Assembly is incremental (when a route changes, only that route and its virtual hosts are computed
// again), but its result depends only on the set of records: the tests compare every Apply with a State that was given
// all records at once.
//
// A plaintext port has one RouteConfiguration, whatever its size. It is built from pieces, so that a change costs the
// same here with ten thousand routes as with a thousand. Envoy, however, processes the whole RouteConfiguration for
// each change, which takes its main thread 250 ms for ten thousand hosts. Operators can therefore choose scoped routes
// (scopes.go): many small RouteConfigurations, at the cost of a little more work for each request.
//
// # Design rules
//
// An earlier version obeys the current ReferenceGrants. One function chooses between a rollback, the newest version and
// the last good version, and the shard's owner keeps their references current (live.go, translate/earlier.go).
//
// Authorization servers and collectors get only listed settings. A new backend field does not apply to them until it is
// added to that list (servers.go).
//
// Global policies are one filter, which every connection manager runs first. Envoy fetches the filter by ECDS, so a
// change touches no route. A connection manager that is itself fetched takes the filter from its RouteConfiguration
// instead, because Envoy crashes otherwise. Only the leader records which fleet runs which version. A fleet that the
// record does not name gets the newest version, unless the rollout is stopped. Unlike other policies, an invalid global
// policy keeps its last good version (translate/record/global.go, global.go, cmd/replica/internal/globals).
//
// A namespace gets only the hostnames that it is allowed, in every version that is served (allowed.go).
//
// A drain changes only endpoints, and never removes the last ready ones. A fully drained cluster stays as the last
// resort, except while two other priorities divide the requests. A drain is stored with the cluster, not compiled, so
// it needs nothing of that cluster (drain.go, translate/envoy/tiers.go).
package assemble

import (
	"crypto/x509"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Content is one committed version of a record.
type Content struct {
	record.Content
	Index uint64   // log index at which it was written
	known *decoded // result of decoding the payload, which is then no longer held; nil = it was never decoded
}

// Change is one committed change of a record. A nil Cur means that the record was deleted.
type Change struct {
	Key       record.Key
	Cur, Prev *Content
	Pins      []Pin // forms of the record that proxies rejected, sorted by fleet; at most one per fleet
	Rollback  *Rollback
}

// Rollback is an earlier content of a route that an operator wants to be served instead of one version of its object.
// It has no effect while that content cannot be served.
type Rollback struct {
	Content  *Content
	Replaces string // record.Object.Version
	Reason   string
	Held     string // see RouteStatus.Held
}

// Pin excludes a form of a record from a fleet, because the fleet's proxies rejected it. A rejection counts only for
// the fleet that reported it, because its proxies may lie, or run a different version of Envoy. A form that two fleets
// reject is served to no fleet.
type Pin struct {
	Fleet  string // "" = all fleets
	Form   string // a content's hash, with a suffix for a fallback form, as in Resource.Parts
	Reason string
}

// FleetDelta lists the changes for the fleet of one Gateway. A new fleet is reported even if it has no resources,
// because its proxies wait until they learn that there are none.
type FleetDelta struct {
	Fleet     string
	Gateway   record.Key
	Gone      bool
	Withheld  bool // the Gateway exists but cannot be used: its fleet keeps what it was served
	Whole     bool // Resources is everything that the fleet has
	Resources []resource.Resource
}

// Delta is the result of one Apply.
type Delta struct {
	Fleets []FleetDelta // sorted by fleet
	Status []record.Key // records of objects whose GatewayStatus or RouteStatus may have changed
	// Selections are the policy records of XBackends whose Selection may have changed.
	Selections []record.Key
	Backends   []record.Key // records of backends that may have changed, or whose endpoints may have
	Unusable   []Unusable   // contents that were set aside because assembly panicked on them
	Unreadable []Unusable   // contents that were set aside because they cannot be decoded
}

// GatewayStatus is the status of a Gateway as far as it follows from committed records. The status writer adds the
// condition Programmed from ACKs; Index is what proxies must have ACKed.
type GatewayStatus struct {
	Object record.Object
	Class  string
	Index  uint64 // highest index that its own listeners depend on: Gateway, secrets; never routes
	// Valid means that at least one listener can be programmed, and nothing keeps the Gateway as a whole from being
	// accepted.
	Valid      bool
	Pending    string // why the newest content is not live, "" = it is; all other fields describe the live content
	Rejected   bool   // proxies rejected the newest content; Object is then that content's, which gets the status
	Conditions []metav1.Condition
	Listeners  []gatewayv1.ListenerStatus
	// AttachedListenerSets counts the accepted ListenerSets.
	AttachedListenerSets int32
	Requested            []record.Address // addresses that the Gateway requests
	// Routability means that the status must state for each address from where it can be reached, because the cluster
	// has the experimental channel.
	Routability bool
	Ports       []int32         // served ports, including those of ListenerSets
	Facts       []ListenerFacts // in the order of Listeners
	// Problems are behind the conditions, which have no fields for a code and a cause. The key is the name of a
	// listener, or "" for the Gateway itself.
	Problems map[string][]record.Problem
}

// ListenerFacts are the properties of a listener that a view shows beside its status.
type ListenerFacts struct {
	Port               int32
	Protocol, Hostname string // Hostname "" = any
	// ClientCA is the CA that expires last, if clients need a certificate. Callers must not modify it.
	ClientCA *x509.Certificate `json:"-"`
}

// ListenerSetStatus is the status of a ListenerSet of a managed Gateway, as far as it follows from committed records.
// Programmed is added as for a Gateway.
type ListenerSetStatus struct {
	Object     record.Object
	Fleet      string
	Gateway    record.Key
	Index      uint64 // highest index that its listeners depend on: ListenerSet, Gateway, secrets
	Valid      bool   // at least one listener can be programmed
	Pending    string // why the newest content is not live, "" = it is
	Conditions []metav1.Condition
	Listeners  []gatewayv1.ListenerEntryStatus
	Facts      []ListenerFacts // in the order of Listeners
	// Problems are keyed as in GatewayStatus.
	Problems map[string][]record.Problem
}

// RouteStatus is the status of a route as far as it follows from committed records.
type RouteStatus struct {
	Object    record.Object
	Hostnames []string
	Index     uint64 // index at which its live content was written or became live
	Pending   string // why the newest content is not live yet, "" = it is
	Rejected  bool   // proxies rejected the newest content, or it was rolled back
	// RolledBack means that an operator rolled the newest content back. All but Object then describes the served one.
	RolledBack bool
	// Held is set if the rollback holds back a failing edit, and ends by itself. It is the reason for the condition that
	// reports the rollback.
	Held    string
	Parents []ParentStatus
	// MissingParents are the Gateways and ListenerSets, as "namespace/name", that parentRefs name but that do not
	// exist: no controller can report these in a status.
	MissingParents []string
}

// ClassStatus is the status of a managed GatewayClass as far as it follows from committed records.
type ClassStatus struct {
	Object     record.Object
	Controller string
	Conditions []metav1.Condition // Accepted, SupportedVersion
	Used       bool               // some Gateway names it

	Experimental bool // the CRDs of its cluster have the fields of the experimental channel
	TrustBundles bool // its cluster serves ClusterTrustBundles

	Missing []string // kinds of the Gateway API whose CRDs its cluster lacks
}

// ParentStatus is the status of one parentRef of a route that refers to a managed Gateway.
type ParentStatus struct {
	Ref        gatewayv1.ParentReference
	Controller string
	Fleet      string             // "" = not attached
	Attached   bool               // the fleet's configuration contains the route
	Pending    string             // why this fleet does not run the newest content, "" = it does
	Rejected   bool               // the fleet's proxies rejected the newest content
	Closed     string             // why policies of its listeners admit nobody, "" = they do not
	Overruled  string             // the routes that are served instead of this one, "" = none; see claim.go
	Conditions []metav1.Condition // Accepted, ResolvedRefs (fleetgate.io/Programmed is the status writer's)

	ClosedReason string // the reason of Closed, "" = record.ReasonNotEnforced
	// Problems are behind Conditions and Closed, and have their codes and causes.
	Problems []record.Problem
}

package api

import (
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/fleetgate/fleetgate/translate/explain"
)

// Ref names an object of a member cluster.
type Ref struct {
	Cluster   string `json:"cluster,omitempty"`
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
}

// Graph is the response to GET /v1/graph: a Gateway or a route as it is served, from the listeners to the pods. Its
// lists are bounded and have what is wrong first; each "more" field counts what is left out.
type Graph struct {
	Subject    Ref            `json:"subject"`
	Found      bool           `json:"found"` // false = there is no such object, and the lists are empty
	Index      uint64         `json:"index"`
	Notice     string         `json:"notice,omitempty"` // why the answer may be incomplete or out of date
	Gateways   []GraphGateway `json:"gateways"`         // the subject, or the parents of the route
	Routes     []GraphRoute   `json:"routes"`           // the subject, or the routes of the Gateway
	MoreRoutes int            `json:"moreRoutes,omitempty"`
	Backends   []GraphBackend `json:"backends"`
}

// GraphGateway is a Gateway in a Graph. Its Listeners include those of its ListenerSets, as "namespace/set/listener".
// In the graph of a route, they are those to which the route is attached, or all of the Gateway's if there are none.
type GraphGateway struct {
	Gateway
	MoreListeners int           `json:"moreListeners,omitempty"`
	Policies      []GraphPolicy `json:"policies,omitempty"`
	// Versions groups the proxies of the Gateway by what they have acknowledged.
	Versions []ProxyVersion `json:"versions"`
}

// ProxyVersion is a group of proxies that have the same state and have acknowledged the same index.
type ProxyVersion struct {
	Acked uint64 `json:"acked"`
	State string `json:"state"` // as ProxyState returns it
	Why   string `json:"why,omitempty"`
	// HasSubject means that these proxies have acknowledged the served version of the graph's subject.
	HasSubject bool     `json:"hasSubject"`
	Count      int      `json:"count"`
	Proxies    []string `json:"proxies"` // the names of the first ones
}

// GraphRoute is a route in a Graph.
type GraphRoute struct {
	Route
	Listeners []ListenerRef `json:"listeners"` // to which it is attached
	Rules     []GraphRule   `json:"rules"`
	Policies  []GraphPolicy `json:"policies,omitempty"`
}

// ListenerRef names a listener of a GraphGateway.
type ListenerRef struct {
	Gateway  string `json:"gateway"` // namespace/name
	Listener string `json:"listener"`
}

// GraphRule is a rule of the served version of a route.
type GraphRule struct {
	Name     string       `json:"name,omitempty"`
	Matches  []string     `json:"matches,omitempty"`  // in words, such as "GET PathPrefix /api, header x-beta = 1"
	Filters  []string     `json:"filters,omitempty"`  // in words, such as "RequestHeaderModifier: set x-env = prod"
	Backends []GraphShare `json:"backends,omitempty"` // none = a filter answers, or the proxies do with 500
	Problems []string     `json:"problems,omitempty"`
	// Effective is set only for the subject of the graph, and for its first listeners that have any policy.
	Effective []EffectivePolicies `json:"effective,omitempty"`
}

// EffectivePolicies apply to the requests of a rule at one listener: from the Gateway's to the rule's, and then those
// of the backends.
type EffectivePolicies struct {
	ListenerRef
	Policies []explain.Policy `json:"policies"`
}

// GraphShare is the share of one backend in the traffic of a rule.
type GraphShare struct {
	Backend string  `json:"backend"` // GraphBackend.ID
	Percent float64 `json:"percent"`
}

// GraphBackend is a backend with its endpoints.
type GraphBackend struct {
	ID string `json:"id"` // "Kind namespace/name:port"
	explain.Backend
	Problem   string        `json:"problem,omitempty"` // why requests to it fail
	Unused    bool          `json:"unused,omitempty"`  // a policy closes the rule, so its endpoints are unknown
	Addresses []string      `json:"addresses"`         // of the first endpoints, as host:port
	Policies  []GraphPolicy `json:"policies,omitempty"`
}

// GraphPolicy is a policy that applies to a part of a Graph.
type GraphPolicy struct {
	explain.Policy
	Conditions []Condition `json:"conditions,omitempty"` // of its first ancestor with a problem, or else of its first
}

// RouteKinds are the kinds of routes.
var RouteKinds = []string{"HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute"}

// GraphQuery names the subject of a Graph: the parameters of GET /v1/graph. All of them are required.
type GraphQuery Ref

// Encode returns the query as URL parameters.
func (q GraphQuery) Encode() string {
	return url.Values{"cluster": {q.Cluster}, "kind": {q.Kind}, "namespace": {q.Namespace}, "name": {q.Name}}.Encode()
}

// ParseGraphQuery is the inverse of Encode. Its errors are for the author of the request.
func ParseGraphQuery(parameters string) (GraphQuery, error) {
	v, err := url.ParseQuery(parameters)
	if err != nil {
		return GraphQuery{}, fmt.Errorf("the parameters cannot be read: %w", err)
	}
	q := GraphQuery{Cluster: v.Get("cluster"), Kind: v.Get("kind"), Namespace: v.Get("namespace"), Name: v.Get("name")}
	if q.Cluster == "" || q.Namespace == "" || q.Name == "" {
		return q, errors.New("a graph needs the parameters cluster, kind, namespace and name")
	}
	if q.Kind != "Gateway" && !slices.Contains(RouteKinds, q.Kind) {
		return q, fmt.Errorf("kind=%s: want Gateway or one of %q", q.Kind, RouteKinds)
	}
	return q, nil
}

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

// Graph is the response to GET /v1/graph. It shows a Gateway or a route as it is served, from the listeners to the
// pods. Its lists are truncated, and items with problems come first. Fields whose names begin with More count the
// omitted items.
type Graph struct {
	Subject    Ref            `json:"subject"`
	Found      bool           `json:"found"` // if false, the object does not exist and the lists are empty
	Index      uint64         `json:"index"`
	Notice     string         `json:"notice,omitempty"` // why the answer may be incomplete or out of date
	Gateways   []GraphGateway `json:"gateways"`         // the subject, or the parents of the route
	Routes     []GraphRoute   `json:"routes"`           // the subject, or the routes of the Gateway
	MoreRoutes int            `json:"moreRoutes,omitempty"`
	Backends   []GraphBackend `json:"backends"`
}

// GraphGateway is a Gateway in a Graph. Its Listeners include the listeners of its ListenerSets, named
// "namespace/set/listener". The graph of a route has only the listeners to which the route is attached, or all of the
// Gateway's listeners if the route is attached to none.
type GraphGateway struct {
	Gateway
	MoreListeners int           `json:"moreListeners,omitempty"`
	Policies      []GraphPolicy `json:"policies,omitempty"`
	// Versions groups the Gateway's proxies by their state and acknowledged index.
	Versions []ProxyVersion `json:"versions"`
}

// ProxyVersion is a group of proxies that have the same state and have acknowledged the same index.
type ProxyVersion struct {
	Acked uint64 `json:"acked"`
	State string `json:"state"` // a result of ProxyState
	Why   string `json:"why,omitempty"`
	// HasSubject means that these proxies have acknowledged the served version of the Gateway or route that the graph
	// is about.
	HasSubject bool     `json:"hasSubject"`
	Count      int      `json:"count"`
	Proxies    []string `json:"proxies"` // names of the proxies, truncated
}

// GraphRoute is a route in a Graph.
type GraphRoute struct {
	Route
	Listeners []ListenerRef `json:"listeners"` // the listeners to which the route is attached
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
	Backends []GraphShare `json:"backends,omitempty"` // if empty, a filter responds or the proxies return 500
	Problems []string     `json:"problems,omitempty"`
	// Effective lists the policies in effect at each listener. It is set only for the route that the graph is about,
	// and only for the first few listeners that have a policy.
	Effective []EffectivePolicies `json:"effective,omitempty"`
}

// EffectivePolicies lists the policies that apply to a rule's requests at one listener. They are ordered by target,
// from the Gateway down to the rule, followed by the policies of the backends.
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
	Problem string `json:"problem,omitempty"` // why requests to it fail
	// the rule denies all requests, so the backend's endpoints are not known
	Unused    bool          `json:"unused,omitempty"`
	Addresses []string      `json:"addresses"` // host:port of the endpoints, truncated
	Policies  []GraphPolicy `json:"policies,omitempty"`
	// Clusters lists the member clusters that have endpoints of a ServiceImport, the largest share first.
	Clusters []GraphCluster `json:"clusters,omitempty"`
}

// GraphCluster is the part of a ServiceImport that is in one member cluster.
type GraphCluster struct {
	Name      string `json:"name"`
	Endpoints int    `json:"endpoints"` // ready pods, or addresses of the east-west Gateway that leads to the pods
	// Percent is the share of the requests that the cluster is configured to get while all endpoints answer equally fast.
	Percent float64 `json:"percent"`
}

// GraphPolicy is a policy that applies to a part of a Graph.
type GraphPolicy struct {
	explain.Policy
	// Conditions come from the policy's status: from the first ancestor entry that has a problem, or else from the
	// first entry.
	Conditions []Condition `json:"conditions,omitempty"`
}

// RouteKinds are the kinds of routes.
var RouteKinds = []string{"HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute"}

// GraphQuery holds the parameters of GET /v1/graph, which name the Gateway or route to show. All fields are required.
type GraphQuery Ref

// Encode returns the query as URL parameters.
func (q GraphQuery) Encode() string {
	return url.Values{"cluster": {q.Cluster}, "kind": {q.Kind}, "namespace": {q.Namespace}, "name": {q.Name}}.Encode()
}

// ParseGraphQuery is the inverse of Encode. Its errors are meant for the client.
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

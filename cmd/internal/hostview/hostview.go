// SPDX-License-Identifier: Apache-2.0

// Package hostview defines the requests and answers of the admin API about hostnames, which `fleetgate host` and the
// console show.
package hostview

import (
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// AnyHost is the name under which the routes without a hostname are shown.
const AnyHost = "*"

// Page is a part of the list of hostnames, which is sorted by name.
type Page struct {
	Items    []Summary `json:"items"`
	Continue string    `json:"continue,omitempty"` // the token of the next page; empty on the last one
}

// Summary is a hostname in a list.
type Summary struct {
	Hostname string   `json:"hostname"`
	Clusters []string `json:"clusters"` // the member clusters that have a route for it
	Routes   int      `json:"routes"`
	DNS      DNS      `json:"dns"`
}

// The states of a hostname in DNS.
const (
	Unmanaged    = "Unmanaged"    // No Gateway both wants and is allowed to publish the hostname.
	Unknown      = "Unknown"      // The leader has not read the DNSEndpoints yet.
	NotPublished = "NotPublished" // The hostname has no DNSEndpoint, or one with its wildcard's Gateways.
	Unused       = "Unused"       // The hostname has records, but no route.
	Written      = "Written"      // The hostname has a DNSEndpoint, and no name server is asked.
	Pending      = "Pending"      // The name servers are not known to give the targets yet.
	NotInZone    = "NotInZone"    // The name servers have not given the targets for too long.
	Published    = "Published"    // The name servers give the targets.
)

// DNS describes the records of a hostname.
type DNS struct {
	State   string   `json:"state"`
	Targets []string `json:"targets,omitempty"` // the addresses or names in its DNSEndpoint
	// Answer is what the name servers have said since the targets last changed. It is nil if they were not asked.
	Answer *ZoneAnswer `json:"answer,omitempty"`
	// Findings lists errors first. A Summary has only the first finding.
	Findings []api.Finding `json:"findings,omitempty"`
}

// ZoneAnswer is an answer of the name servers.
type ZoneAnswer struct {
	Targets []string  `json:"targets,omitempty"`
	Error   string    `json:"error,omitempty"` // why no name server has answered
	Time    time.Time `json:"time,omitzero"`   // when they were asked
}

// Details describes one hostname. Its lists are truncated, and items with problems come first. Fields whose names begin
// with More count the omitted items.
type Details struct {
	Found bool `json:"found"` // if false, no route takes requests for the name, and the lists are empty
	// Hostname is the requested name. If that name has no route, it is the most specific wildcard that has one, or else
	// AnyHost.
	Hostname string `json:"hostname"`
	DNS      DNS    `json:"dns"`

	Gateways     []Gateway `json:"gateways"`
	MoreGateways int       `json:"moreGateways,omitempty"`
	// Differences lists the matches that do not work at all Gateways.
	Differences     []Difference `json:"differences"`
	MoreDifferences int          `json:"moreDifferences,omitempty"`
	Routes          []Route      `json:"routes"`
	MoreRoutes      int          `json:"moreRoutes,omitempty"`
}

// Gateway is a Gateway that has a route for a hostname, or whose address is in the hostname's records.
type Gateway struct {
	api.Ref
	Drained int       `json:"drained,omitempty"` // the percentage by which its cluster is drained
	Matches api.Count `json:"matches"`           // Matches.Good counts the matches that are not known to fail.
	Placement
	Certificates []api.Certificate `json:"certificates,omitempty"` // of the listeners that serve the hostname
	Policies     []Policy          `json:"policies,omitempty"`
	Rates        Rates             `json:"rates"`
}

// Placement says whether the DNSEndpoint of a hostname has a Gateway's addresses, and why.
type Placement struct {
	InDNS bool `json:"inDNS"`
	// Reason and Message are as in the condition fleetgate.io/DNS of a route. The reason Unmanaged means that the routes
	// have no such condition.
	Reason    string    `json:"reason"`
	Message   string    `json:"message"`
	Addresses []Address `json:"addresses"`
	// ProbeFailure is set if the application fails its probe here.
	ProbeFailure *api.Finding `json:"probeFailure,omitempty"`
}

// Address is an address of a Gateway.
type Address struct {
	Address string `json:"address"`
	InDNS   bool   `json:"inDNS"`
	Probe   string `json:"probe"` // Unprobed, Alive, Failing, Dead, Recovering or Unreachable
	// Unchecked means that only replicas in the address's own cluster probe it, so the probes may bypass its load
	// balancer.
	Unchecked bool `json:"unchecked,omitempty"`
}

// Policy is a global policy, or a policy of a Gateway, ListenerSet, listener or route, that applies to a hostname.
// The cluster of a global policy is left empty.
type Policy struct {
	api.Ref
	Global  bool `json:"global,omitempty"`
	Reports bool `json:"reports,omitempty"` // It is in Report mode.
}

// Rates holds the recent HTTP traffic of a Gateway. Envoy does not count requests by hostname, so each rate may include
// other hostnames. A missing rate means no data, not zero.
type Rates struct {
	Proxies api.Count `json:"proxies"` // Proxies.Good counts the proxies that have measurements.
	Seconds float64   `json:"seconds"` // the longest time over which a proxy has measured
	// Routes covers the hostname's routes. Only fleets with the routeMetrics setting measure it.
	Routes *api.Rate `json:"routes,omitempty"`
	// RoutesRefused is the part of Routes with the status 401, 403 or 429, from a policy or from a backend.
	RoutesRefused float64 `json:"routesRefused,omitempty"`
	// Backends covers all requests of the Gateway to the backends of the hostname's routes.
	Backends *api.Rate `json:"backends,omitempty"`
	// Ports covers all requests on the ports that serve the hostname.
	Ports *api.Rate `json:"ports,omitempty"`
	// GatewayRefused is the number of requests per second that policies refuse on the whole Gateway.
	GatewayRefused float64 `json:"gatewayRefused,omitempty"`
}

// Difference is a match that does not work at some Gateways. Gateways are named as CLUSTER/NAMESPACE/NAME.
type Difference struct {
	Match   string   `json:"match"` // in words, such as "/api on port 443"
	WorksAt []string `json:"worksAt"`
	Gaps    []Gap    `json:"gaps"`
}

// Gap says what some Gateways do with the requests of a match, instead of serving that match.
type Gap struct {
	Gateways []string `json:"gateways"`
	// Reason is NoRoute, BroaderMatch, or the reason of a failure, such as NoEndpoints.
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

// Route is a route that names a hostname, or inherits it from a listener.
type Route struct {
	api.Ref
	Finding *api.Finding `json:"finding,omitempty"`
}

// Prune is the request and the answer of POST /v1/hosts/prune.
type Prune struct {
	// In a request, Hostnames must include all unused hostnames, so that no record is deleted that the operator has not
	// seen. A dry run ignores the list. In the answer, it lists the unused hostnames.
	Hostnames []string `json:"hostnames"`
}

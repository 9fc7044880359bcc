// SPDX-License-Identifier: Apache-2.0

package result

import "slices"

// Policy is a kind of policy under which the cost of a request is measured.
type Policy struct{ Name, Title string }

// NoPolicy is the Policy name for requests to a route without a policy.
const NoPolicy = "plain"

// Policies lists the measured policies and kinds of requests, in the order in which reports show them.
var Policies = []Policy{{NoPolicy, "no policy"}, {"browser", "a query and a browser's headers"},
	{"post", "a POST of 500 bytes"}, {"missing", "a backend's 404"}, {"http2", "TLS and HTTP/2"},
	{"addresses", "an address list"}, {"trusted-addresses", "an address list, behind trustedCIDRs"}, {"jwt", "a JWT"},
	{"limit", "a limit by address"}, {"password", "a password"}, {"bcrypt", "a bcrypt password (the peer has SHA-1)"},
	{"api-key", "an API key"}}

// BehindProxies stands for a request with an X-Forwarded-For header and no policy, sent to a Gateway with trustedCIDRs.
var BehindProxies = Policy{"trusted", "no policy, behind trustedCIDRs"}

// Alone returns the variant of p that labels measurements taken while no other subject receives requests.
func (p Policy) Alone() Policy { return Policy{p.Name + "-alone", p.Title + ", measured alone"} }

// RequestMetrics returns the names of the two metrics for requests under a policy: the proxy's CPU time per request,
// and the 99th percentile of the latency.
func RequestMetrics(policy string) (cpu, p99 string) {
	return "request-cpu-" + policy, "request-p99-" + policy
}

func metricsOfPolicies() (all []Metric) {
	policies := append(slices.Clone(Policies), BehindProxies)
	for _, p := range policies {
		policies = append(policies, p.Alone())
	}
	for _, p := range policies {
		cpu, p99 := RequestMetrics(p.Name)
		title := "Request with " + p.Title
		all = append(all, Metric{Name: cpu, Title: title + ": CPU of the proxy", Unit: CPUSeconds, InTurns: true},
			Metric{Name: p99, Title: title + ": 99th percentile", Unit: Seconds, InTurns: true})
	}
	return all
}

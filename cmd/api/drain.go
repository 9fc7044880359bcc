package api

import (
	"fmt"
	"time"
)

// ClusterDrainRequest is the body of POST /v1/clusters/drain.
type ClusterDrainRequest struct {
	Cluster string `json:"cluster"`
	Percent int    `json:"percent"` // percentage of requests to shift to other clusters, up to 100; 0 ends the drain

	Force bool `json:"force,omitempty"` // drain even if the other clusters do worse
}

// ClusterDrain describes the drain of a member cluster, which shifts a percentage of its requests to other clusters.
type ClusterDrain struct {
	Percent int `json:"percent"`
	// Since is when the drain began. Changing the percentage does not reset it. It is zero on an edge replica.
	Since time.Time `json:"since,omitzero"`
	// Forced means that DNS may send the cluster's clients to Gateways that lack its access checks.
	Forced bool `json:"forced,omitempty"`
}

// String describes the drain in a phrase such as "drained by 50%".
func (d ClusterDrain) String() string {
	out := fmt.Sprintf("drained by %d%%", d.Percent)
	if d.Forced {
		out += " with --force"
	}
	if !d.Since.IsZero() {
		out += " since " + clock(d.Since)
	}
	return out
}

// DrainResult is the response to POST /v1/clusters/drain.
type DrainResult struct {
	Cluster string `json:"cluster"`
	Percent int    `json:"percent"`
	// OnlyHosts lists the hostnames with requests that work only in the drained cluster, where * means any hostname.
	// OnlyServices lists the exported Services, as NAMESPACE/NAME, for which some Gateway reaches ready pods only in
	// the drained cluster. Both lists ignore other clusters that are completely drained.
	OnlyHosts    []string `json:"onlyHosts,omitempty"`
	OnlyServices []string `json:"onlyServices,omitempty"`
	// Gaps says, for those of OnlyHosts that another cluster has a route for, why that cluster cannot take over.
	Gaps map[string]string `json:"gaps,omitempty"`
	// Unprotected lists the hostnames whose clients a forced drain moves to Gateways that lack one of its access checks.
	Unprotected []string `json:"unprotected,omitempty"`
	// Networks says which clusters cannot use the pods that would take over, or are only assumed to reach them.
	Networks []string `json:"networks,omitempty"`
	// Unknown explains why the other fields may be incomplete, for example because a cluster has not been read.
	Unknown []string `json:"unknown,omitempty"`
}

// DrainProgress is the response to POST /v1/clusters/drain-progress.
type DrainProgress struct {
	Percent int `json:"percent"` // the currently stored drain percentage
	// Proxies counts the proxies that the drain affects: those in any cluster that import a Service of the drained
	// cluster, and those of the drained cluster's Gateways that are published in DNS. Proxies.Good counts the ones that
	// have acknowledged the drain at its current percentage.
	Proxies Count `json:"proxies"`
	// Lagging is the number of affected proxies that are connected but have not acknowledged Percent.
	Lagging int `json:"lagging,omitempty"`
	// Unknown explains why the cluster may receive requests that this response does not count.
	Unknown []string `json:"unknown,omitempty"`
	// Early means that the leader has not heard from all replicas yet, so Proxies may be incomplete.
	Early bool `json:"early,omitempty"`
	// Counting is the number of affected proxies whose request counters are included in this response.
	Counting int `json:"counting"`
	// Requests counts the requests to the Services that the drained cluster shares with other clusters. Arrived counts
	// how many of them went to the drained cluster. Both are cumulative, but drop when pods or proxies go away, so only
	// the difference between two responses is meaningful.
	Requests uint64 `json:"requests"`
	Arrived  uint64 `json:"arrived"`
	// Shares splits Requests and Arrived into groups. The key of a group is the highest percentage of the group's
	// requests that the drained cluster should receive.
	Shares map[int]DrainShare `json:"shares,omitempty"`
	DNS    *DrainDNS          `json:"dns,omitempty"` // nil if the cluster has no Gateway in DNS
	// Responses counts those of the affected Gateways, and of the Gateways that share a hostname in DNS with them.
	Responses ResponseCount `json:"responses,omitzero"`
}

// ResponseCount is the number of HTTP responses that some proxies have sent since they started.
type ResponseCount struct {
	Proxies   int    `json:"proxies"`
	Responses uint64 `json:"responses"`
	Errors    uint64 `json:"errors"` // those with a 5xx status
}

// DrainShare holds the request counts for one entry of DrainProgress.Shares.
type DrainShare struct {
	Requests uint64 `json:"requests"`
	Arrived  uint64 `json:"arrived"`
}

// DrainDNS reports how far the DNS records and their clients have followed a drain.
type DrainDNS struct {
	Pending string `json:"pending,omitempty"` // why the DNS records do not reflect the drain yet
	// number of hostnames whose DNS record keeps the drained cluster's address, because they have no other address
	Kept       int `json:"kept,omitempty"`
	TTLSeconds int `json:"ttlSeconds"`
	// Served counts the requests and connections served by the cluster's Gateways that are published in DNS.
	Served uint64 `json:"served"`
}

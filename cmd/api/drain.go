package api

import (
	"fmt"
	"time"
)

// ClusterDrainRequest is the body of POST /v1/clusters/drain.
type ClusterDrainRequest struct {
	Cluster string `json:"cluster"`
	Percent int    `json:"percent"` // of its requests that other clusters take, up to 100; 0 ends the drain
}

// ClusterDrain is the drain of a member cluster.
type ClusterDrain struct {
	Percent int `json:"percent"`
	// Since is when it began; another percentage does not change that. An edge replica does not know it.
	Since time.Time `json:"since,omitzero"`
}

// String returns the drain as the end of a sentence about its cluster.
func (d ClusterDrain) String() string {
	if d.Since.IsZero() {
		return fmt.Sprintf("drained by %d%%", d.Percent)
	}
	return fmt.Sprintf("drained by %d%% since %s", d.Percent, clock(d.Since))
}

// DrainResult is the response to POST /v1/clusters/drain.
type DrainResult struct {
	Cluster string `json:"cluster"`
	Percent int    `json:"percent"`
	// OnlyHosts are the hostnames that no other cluster serves; * = any. OnlyServices are the exported Services, as
	// NAMESPACE/NAME, that have ready pods in no other. Clusters that are completely drained do not count as others.
	OnlyHosts    []string `json:"onlyHosts,omitempty"`
	OnlyServices []string `json:"onlyServices,omitempty"`
	// Unknown says why those lists may be incomplete, such as a cluster that has not been read.
	Unknown []string `json:"unknown,omitempty"`
}

// DrainProgress is the response to POST /v1/clusters/drain-progress.
type DrainProgress struct {
	Percent int `json:"percent"` // as it is stored now
	// Proxies are those of all clusters that import a Service of this one, and those of its Gateways in DNS. The good
	// ones have acknowledged Percent.
	Proxies Count `json:"proxies"`
	// Lagging is the number of those proxies that are connected, and have not acknowledged it.
	Lagging int `json:"lagging,omitempty"`
	// Unknown says why the cluster may get requests that this answer leaves out.
	Unknown []string `json:"unknown,omitempty"`
	// Early means that the leader has not heard from all replicas yet, so Proxies may lack some.
	Early bool `json:"early,omitempty"`
	// Counting is the number of those proxies whose counters are in this answer.
	Counting int `json:"counting"`
	// Requests were sent to the Services that this cluster shares with others, and Arrived of them went to this cluster.
	// Both fall when pods or proxies leave, so only the difference between two answers has a meaning.
	Requests uint64 `json:"requests"`
	Arrived  uint64 `json:"arrived"`
	// Shares divides these requests by the percentage that the cluster should get of them at most.
	Shares map[int]DrainShare `json:"shares,omitempty"`
	DNS    *DrainDNS          `json:"dns,omitempty"` // nil = the cluster has no Gateway in DNS
}

// DrainShare is a part of the requests of a DrainProgress.
type DrainShare struct {
	Requests uint64 `json:"requests"`
	Arrived  uint64 `json:"arrived"`
}

// DrainDNS is how far DNS and its clients have followed a drain.
type DrainDNS struct {
	Pending    string `json:"pending,omitempty"` // what the records still wait for
	Kept       int    `json:"kept,omitempty"`    // hostnames that stay, because they have no other address
	TTLSeconds int    `json:"ttlSeconds"`
	// Served counts the requests and connections that the cluster's Gateways in DNS have served.
	Served uint64 `json:"served"`
}

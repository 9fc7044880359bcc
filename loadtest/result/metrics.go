// SPDX-License-Identifier: Apache-2.0

package result

// Unit is the unit of a metric's values.
type Unit string

// The units of metrics.
const (
	Seconds    Unit = "s" // elapsed time, which depends on other load on the machine
	CPUSeconds Unit = "CPU s"
	Bytes      Unit = "B"
	Count      Unit = ""
	Cores      Unit = "cores" // CPU seconds per second
	Rate       Unit = "/s"
)

// Metric describes the values of a series. Less is better, unless More is set.
type Metric struct {
	Name  string // in series: lower case, with hyphens between words
	Title string // in reports
	Unit  Unit
	More  bool
	// Context is set for metrics of the harness rather than the subject. Reports show them; comparisons ignore them.
	Context bool
	// InTurns is set if the subjects take turns, so that their values with the same index are from the same moment.
	InTurns bool
}

// Metrics lists the known metrics, in the order in which reports show them.
var Metrics = append([]Metric{
	{Name: "route-ready", Title: "New route: write returned to first 200", Unit: Seconds},
	{Name: "policy-enforced", Title: "Changed policy: write returned to first response that follows it", Unit: Seconds},
	{Name: "policy-enforced-old", Title: "Changed policy: the same on a connection that is older than the routes",
		Unit: Seconds},
	{Name: "cpu-per-policy", Title: "CPU of the control plane for a changed policy", Unit: CPUSeconds},
	{Name: "proxy-cpu-per-policy", Title: "CPU of one Envoy for a changed policy", Unit: CPUSeconds},
	{Name: "change-visible", Title: "Changed route: write returned to first response with the change", Unit: Seconds},
	{Name: "tenant-ready", Title: "New tenant: write of its certificate returned to first 200", Unit: Seconds},
	{Name: "cpu-per-tenant", Title: "CPU of the control plane for each new tenant", Unit: CPUSeconds},
	{Name: "proxy-cpu-per-tenant", Title: "CPU of one Envoy for each new tenant", Unit: CPUSeconds},
	{Name: "early-tenant-ready", Title: "New tenant soon after many: last write returned to first 200", Unit: Seconds},
	{Name: "cpu-per-early-tenant", Title: "New tenant soon after many: CPU of the control plane", Unit: CPUSeconds},
	{Name: "writes-per-early-tenant", Title: "New tenant soon after many: statuses written meanwhile", Unit: Count},
	{Name: "rested-tenant-ready", Title: "The same at rest: last write returned to first 200", Unit: Seconds},
	{Name: "cpu-per-rested-tenant", Title: "The same at rest: CPU of the control plane", Unit: CPUSeconds},
	{Name: "writes-per-rested-tenant", Title: "The same at rest: statuses written meanwhile", Unit: Count},
	{Name: "renewal-visible", Title: "Renewed certificate: write returned to first response with it", Unit: Seconds},
	{Name: "cpu-per-renewal", Title: "CPU of the control plane for each renewal", Unit: CPUSeconds},
	{Name: "proxy-cpu-per-renewal", Title: "CPU of one Envoy for each renewal", Unit: CPUSeconds},
	{Name: "endpoint-visible", Title: "Changed endpoint: write returned to first response from it", Unit: Seconds},
	{Name: "cpu-per-endpoint", Title: "CPU of the control plane for each changed endpoint", Unit: CPUSeconds},
	{Name: "proxy-cpu-per-endpoint", Title: "CPU of one Envoy for each changed endpoint", Unit: CPUSeconds},
	{Name: "burst", Title: "Many tenants at once: first write until all have answered", Unit: Seconds},
	{Name: "burst-writes", Title: "Many tenants at once: first write to last write", Unit: Seconds, Context: true},
	{Name: "burst-statuses-left", Title: "Many tenants at once: those without their statuses when all have answered",
		Unit: Count},
	{Name: "writes-per-burst-tenant", Title: "Many tenants at once: statuses written for each", Unit: Count},
	{Name: "listener-updates", Title: "Updates of an Envoy's Listeners for many tenants at once", Unit: Count},
	{Name: "unserved", Title: "Tenants or changes that were not served in time", Unit: Count},
	{Name: "early-errors", Title: "Error responses of a new tenant before its first 200", Unit: Count},
	{Name: "closed-connections", Title: "Closed connections of other tenants", Unit: Count},
	{Name: "proxy-unready", Title: "Times that the pod of an Envoy stopped being ready", Unit: Count},
	{Name: "proxy-start", Title: "New Envoy: requested to ready", Unit: Seconds},
	{Name: "first-proxy", Title: "Change: start of the write to first proxy", Unit: Seconds},
	{Name: "all-proxies", Title: "Change: start of the write to all proxies", Unit: Seconds},
	{Name: "attached", Title: "Last route written to attachedRoutes correct", Unit: Seconds},
	{Name: "deliveries", Title: "Proxies brought up to date", Unit: Rate, More: true},
	{Name: "detached", Title: "Last route removed to attachedRoutes correct", Unit: Seconds},
	{Name: "status-writes", Title: "Writes of the Gateway's status", Unit: Count},
	{Name: "idle-writes", Title: "Status writes of routes while idle", Unit: Count},
	{Name: "create-rate", Title: "Routes created", Unit: Rate, More: true},
	{Name: "cpu-per-change", Title: "CPU of the control plane for each change", Unit: CPUSeconds},
	{Name: "proxy-cpu-per-change", Title: "CPU of one Envoy for each change", Unit: CPUSeconds},
	{Name: "proxy-cpu-per-request", Title: "CPU of an Envoy for each request", Unit: CPUSeconds},
	{Name: "harness-cpu", Title: "CPU of the harness itself for each change", Unit: CPUSeconds, Context: true},
	{Name: "harness-memory", Title: "Resident memory of the harness itself", Unit: Bytes, Context: true},
	{Name: "cpu", Title: "CPU of the control plane", Unit: Cores},
	{Name: "memory", Title: "Resident memory of the control plane", Unit: Bytes},
	{Name: "anonymous-memory", Title: "Resident memory of the control plane, without the pages of files", Unit: Bytes,
		Context: true},
	{Name: "replica-memory", Title: "Resident memory of the largest replica", Unit: Bytes},
	{Name: "replica-peak-memory", Title: "Highest resident memory of a replica", Unit: Bytes},
	{Name: "proxy-cpu", Title: "CPU of one Envoy", Unit: Cores},
	{Name: "proxy-memory", Title: "Resident memory of the largest Envoy", Unit: Bytes},
	{Name: "proxy-anonymous-memory", Title: "Resident memory of the largest Envoy, without the pages of files",
		Unit: Bytes, Context: true},
	{Name: "proxy-peak-memory", Title: "Highest resident memory of an Envoy", Unit: Bytes},
	{Name: "bytes-per-change", Title: "Bytes to each proxy for each change", Unit: Bytes},
	{Name: "recovery", Title: "Fault to first new change live", Unit: Seconds},
	{Name: "leader-recovery", Title: "Leader lost to first new change live in a namespace that it compiled",
		Unit: Seconds},
	{Name: "restart", Title: "Replica started to first proxy fully configured by it", Unit: Seconds},
	{Name: "recovery-cpu", Title: "CPU of the control plane for each recovery", Unit: CPUSeconds},
	{Name: "peak-memory", Title: "Highest resident memory of the control plane during a recovery", Unit: Bytes},
	{Name: "resent-bytes", Title: "Resources sent again to proxies that already had them", Unit: Bytes},
	{Name: "rejecting-proxies", Title: "Change: start of the write to all proxies that reject another route",
		Unit: Seconds},
	{Name: "dangling-routes", Title: "Routes that referred to a cluster which the proxy did not have", Unit: Count},
	{Name: "fault-wait", Title: "Slowest change during a fault", Unit: Seconds},
	{Name: "fault-healed", Title: "End of a fault until all is well and checked", Unit: Seconds},
	{Name: "fault-failures", Title: "Promises broken during a fault", Unit: Count},
	{Name: "fault-load", Title: "Mean load of the machine during all faults", Unit: Cores, Context: true},
	{Name: "lost-unreceived", Title: "Killed pod: failed requests that it cannot have received", Unit: Count},
	{Name: "lost-in-progress", Title: "Killed pod: failed requests that were in progress", Unit: Count},
	{Name: "lost-while-dying", Title: "Killed pod: failed requests sent before its death was certain", Unit: Count},
	{Name: "lost-node-wait", Title: "Lost node: the slowest request", Unit: Seconds},
	{Name: "lost-node-slow", Title: "Lost node: requests that took a second or more", Unit: Count},
	{Name: "lost-node-failed", Title: "Lost node: failed requests", Unit: Count},
	{Name: "lost-node-requests", Title: "Lost node: requests sent", Unit: Count, Context: true},
	{Name: "first-event", Title: "Simulated model servers: request sent to first event", Unit: Seconds},
	{Name: "mean-first-event", Title: "Simulated model servers: the same, mean of a round", Unit: Seconds},
	{Name: "long-replica-memory", Title: "Long run: memory of a replica, without the pages of files", Unit: Bytes},
	{Name: "long-replica-goroutines", Title: "Long run: goroutines of a replica", Unit: Count},
	{Name: "long-replica-files", Title: "Long run: open files of a replica", Unit: Count},
	{Name: "long-store", Title: "Long run: the store of a replica", Unit: Bytes},
	{Name: "long-raft-log", Title: "Long run: the Raft log and the snapshots of a replica", Unit: Bytes},
	{Name: "long-agent-memory", Title: "Long run: memory of an agent, without the pages of files", Unit: Bytes},
	{Name: "long-agent-goroutines", Title: "Long run: goroutines of an agent", Unit: Count},
	{Name: "long-agent-files", Title: "Long run: open files of an agent", Unit: Count},
	{Name: "long-envoy-memory", Title: "Long run: memory of an Envoy, without the pages of files", Unit: Bytes},
	{Name: "long-envoy-files", Title: "Long run: open files of an Envoy", Unit: Count},
	{Name: "long-slowest-change", Title: "Long run: the slowest change between two samples", Unit: Seconds},
	{Name: "long-changes", Title: "Long run: changes between two samples", Unit: Count, Context: true},
	{Name: "wrong-answers", Title: "Wrong responses", Unit: Count},
	{Name: "requests", Title: "Requests sent", Unit: Count, Context: true},
}, metricsOfPolicies()...)

// Find returns the metric with the given name. For an unknown metric, the title is the name.
func Find(name string) Metric {
	for _, m := range Metrics {
		if m.Name == name {
			return m
		}
	}
	return Metric{Name: name, Title: name}
}

package record

import (
	"slices"
	"time"
)

// The kinds of records that belong to no member cluster. Their keys have only a name, and no shard writes them.
const (
	KindGlobal  Kind = "global"  // a GlobalRollout, which the leader writes
	KindCluster Kind = "cluster" // the ClusterLabels of a member cluster, which the store copies from its entry
)

// LabelCluster is the label in which each member cluster has its name.
const LabelCluster = "fleetgate.io/cluster"

// ClusterLabels are the labels that an operator has given a member cluster.
type ClusterLabels struct {
	Name   string            `json:",omitempty" level:"9"`
	Labels map[string]string `json:",omitempty" level:"9"`
}

// GlobalPolicy is one version of an AccessPolicy for all clusters.
type GlobalPolicy struct {
	ID string // hash of the other fields, "" = this version is invalid
	// Attached describes the checks. Its Guard has no Stages: Filters has each HTTP filter as a google.protobuf.Any.
	Attached Attached
	Filters  [][]byte `json:",omitempty"`
	// Clusters and Gateways are label selectors in their canonical form, "" = all.
	Clusters, Gateways string        `json:",omitempty"`
	Until              int64         `json:",omitempty"` // Unix seconds, 0 = it does not end
	Emergency          bool          `json:",omitempty"`
	Soak               time.Duration `json:",omitempty"`
}

// GlobalRollout says which version of a global policy each fleet runs. Whatever it does not name gets the newest one,
// so a new cluster is protected without a further write.
type GlobalRollout struct {
	Source Key          `json:",omitempty" level:"9"` // record of the AccessPolicy
	Newest GlobalPolicy `json:",omitempty" level:"9"` // its last valid version

	// The other fields are empty once the rollout has finished.

	// Before has the ID of the version that was in force when the rollout began, "" = none: by fleet, else by cluster,
	// else under the key "". Earlier has these versions.
	Before  map[string]string `json:",omitempty" level:"9"`
	Earlier []GlobalPolicy    `json:",omitempty" level:"9"`
	// Reached are the clusters that have had their turn, of which the last still has it. Waiting are the next ones.
	Reached []string `json:",omitempty" level:"9"`
	Waiting []string `json:",omitempty" level:"9"`
	Since   int64    `json:",omitempty" level:"9"` // Unix seconds at which the present turn began
	// Crashes counts the crashes that proxies had at that time. It lists all connected ones of the present turn.
	Crashes map[string]int `json:",omitempty" level:"9"`
	// Failed says by fleet why it has gone back to its earlier version.
	Failed map[string]string `json:",omitempty" level:"9"`
}

// VersionOf returns the version that is in force for a fleet, whether or not it selects it; nil = none. It is the only
// place that decides this. The fleet "" stands for any new one of the cluster.
func (r *GlobalRollout) VersionOf(cluster, fleet string) *GlobalPolicy {
	if r.Failed[fleet] == "" && !slices.Contains(r.Waiting, cluster) {
		return &r.Newest
	}
	return r.VersionBefore(cluster, fleet)
}

// VersionBefore is like VersionOf, for the time before the rollout began.
func (r *GlobalRollout) VersionBefore(cluster, fleet string) *GlobalPolicy {
	id := r.Before[""]
	for _, name := range []string{cluster, fleet} {
		if own, listed := r.Before[name]; listed && name != "" {
			id = own
		}
	}
	if at := slices.IndexFunc(r.Earlier, func(p GlobalPolicy) bool { return p.ID == id }); at >= 0 {
		return &r.Earlier[at]
	}
	return nil
}

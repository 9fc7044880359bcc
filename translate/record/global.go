package record

import (
	"slices"
	"time"
)

// These kinds of records belong to no member cluster. Their keys have only a name, and they are not written by the
// compilers of member clusters' objects.
const (
	KindGlobal  Kind = "global"  // a GlobalRollout, which the leader writes
	KindCluster Kind = "cluster" // a member cluster's ClusterLabels, which the store copies from the cluster's entry
)

// LabelCluster is the label that holds the name of each member cluster.
const LabelCluster = "fleetgate.io/cluster"

// LabelNetwork is the label of a member cluster, or of its east-west Gateway, that names the cluster's pod network.
const LabelNetwork = "fleetgate.io/network"

// ClusterLabels are the labels that an operator has given a member cluster, and what is known of its pod network.
type ClusterLabels struct {
	Name   string            `json:",omitempty" level:"9"`
	Labels map[string]string `json:",omitempty" level:"9"`
	// OwnNetwork and PodRanges are as in store.Cluster.
	OwnNetwork bool     `json:",omitempty" level:"12"`
	PodRanges  []string `json:",omitempty" level:"12"`
}

// GlobalPolicy is one version of an AccessPolicy for all clusters.
type GlobalPolicy struct {
	ID string // hash of the other fields; "" if this version is invalid
	// Attached describes the checks. Its Guard has no Stages. Instead, Filters holds each HTTP filter as a
	// google.protobuf.Any.
	Attached Attached
	Filters  [][]byte `json:",omitempty"`
	// Clusters and Gateways are label selectors in canonical form. An empty selector selects everything.
	Clusters, Gateways string        `json:",omitempty"`
	Until              int64         `json:",omitempty"` // expiry in Unix seconds; 0 means never
	Emergency          bool          `json:",omitempty"`
	Soak               time.Duration `json:",omitempty"`
	MaxRefusedPercent  int           `json:",omitempty" level:"10"` // 0 means the default
	Firewall           []byte        `json:",omitempty" level:"10"` // the marshalled Envoy cluster that Filters call
}

// GlobalRollout says which version of a global policy each fleet runs. Unless it is stopped, clusters and fleets that
// it does not list get the newest version, so a new cluster is protected without another write.
type GlobalRollout struct {
	Source Key          `json:",omitempty" level:"9"` // key of the AccessPolicy's record
	Newest GlobalPolicy `json:",omitempty" level:"9"` // the policy's last valid version

	// Requests and Refused count the requests that reached the newest version during the waves that have ended, and
	// the requests that it refused. Uncounted is the number of proxies in these waves that gave no counts.
	Requests  int64 `json:",omitempty" level:"10"`
	Refused   int64 `json:",omitempty" level:"10"`
	Uncounted int   `json:",omitempty" level:"10"`

	// The other fields are empty once the rollout has finished.

	// Before holds the IDs of the versions that were in force when the rollout began. The ID "" means that none was in
	// force. To find a fleet's version, look up the fleet's name, then its cluster's name, and then the key "". Earlier
	// holds the versions with these IDs.
	Before  map[string]string `json:",omitempty" level:"9"`
	Earlier []GlobalPolicy    `json:",omitempty" level:"9"`
	// Reached lists the clusters that the rollout has started in, in order. Waiting lists the remaining clusters. The
	// current wave consists of the reached clusters that have a trial. Without trials, it is the last reached cluster.
	Reached []string `json:",omitempty" level:"9"`
	Waiting []string `json:",omitempty" level:"9"`
	Since   int64    `json:",omitempty" level:"9"` // start of the current wave, in Unix seconds
	// Crashes holds each proxy's crash count at the start of the current wave. It lists all connected proxies of that
	// wave.
	Crashes map[string]int `json:",omitempty" level:"9"`
	// Failed holds, by fleet name, the reason why a fleet was rolled back to its earlier version.
	Failed map[string]string `json:",omitempty" level:"9"`
	// Trials has an entry for each cluster that runs a version which has not passed a wave there. A fleet of such a
	// cluster has an entry of its own if it had another version, or refused requests. The entries outlive an edit of
	// the policy, so that a mistake never becomes the version that a cluster goes back to.
	Trials map[string]GlobalTrial `json:",omitempty" level:"10"`
	// CrashSeconds holds, by fleet name, the mean time between crashes before the fleet's wave. A fleet that did not
	// crash has no entry, or 0.
	CrashSeconds map[string]int64 `json:",omitempty" level:"10"`
	// Rejecting lists the fleets that already rejected the global policies before their wave.
	Rejecting []string `json:",omitempty" level:"10"`
	// Refusing lists the fleets in Failed that went back alone, because they refused too many requests or crashed.
	// Unlike other failed fleets, they do not halt the rollout.
	Refusing []string `json:",omitempty" level:"10"`
	// Idle lists the clusters that passed their wave with too few requests to prove the newest version.
	Idle []string `json:",omitempty" level:"10"`
	// Stopped says why the rollout has ended early. Before then holds the version of each fleet, including new fleets.
	// That is the newest version in the clusters that passed their wave, unless they were idle.
	Stopped string `json:",omitempty" level:"10"`
}

// GlobalTrial describes a cluster or a fleet as it was before it got an unproven version of a global policy.
type GlobalTrial struct {
	Version string `json:",omitempty"` // the ID of a version in GlobalRollout.Earlier; "" means that none was in force
	// Requests and Refused are a sample of a fleet's requests that reached that version, and that it refused.
	Requests int64 `json:",omitempty"`
	Refused  int64 `json:",omitempty"`
}

// VersionOf returns the version of the policy that is in force for a fleet, or nil if there is none. All code must use
// this method to choose the version. It does not check whether that version's label selectors match the fleet. An empty
// fleet name stands for any new fleet in the cluster.
func (r *GlobalRollout) VersionOf(cluster, fleet string) *GlobalPolicy {
	if r.Stopped == "" && r.Failed[fleet] == "" && !slices.Contains(r.Waiting, cluster) {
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

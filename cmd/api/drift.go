package api

import "github.com/fleetgate/fleetgate/translate/changes"

// Drift is an object that is not served alike in all member clusters that have its namespace. GET /v1/drift returns all
// of them, for the parameters of a HistoryQuery: cluster, namespace, kind and name.
type Drift struct {
	Namespace string `json:"namespace"`
	Kind      string `json:"kind"`
	Name      string `json:"name"`
	// Same are the clusters with the most common version.
	Same   []string     `json:"same"`
	Others []DriftGroup `json:"others"`
	// Outdated has the clusters that serve another version than their newest one, with RolledBack or NotLive.
	Outdated map[string]string `json:"outdated,omitempty"`
}

// The values of Drift.Outdated. RolledBack is also the reason of the condition ConditionProgrammed of such a route.
const (
	RolledBack = "RolledBack"
	NotLive    = "NotLive" // proxies rejected the newest version, or it waits for something
)

// DriftGroup are clusters that have the same other version of an object.
type DriftGroup struct {
	Clusters    []string `json:"clusters"`
	Missing     bool     `json:"missing,omitempty"`     // they do not have the object
	Differences []string `json:"differences,omitempty"` // from the most common version to theirs
	// Details has the facts in each of Differences.
	Details []changes.Difference `json:"details,omitempty"`
}

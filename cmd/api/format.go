package api

import "fmt"

// Format is the state of an upgrade: the format level of the replicated data, and the components that prevent raising
// that level.
type Format struct {
	Level int `json:"level"`
	// Target is the highest level that any replica supports. An upgrade is unfinished while it is above Level.
	Target int `json:"target"`
	// Behind lists the replicas, edge replicas and proxies that are not known to support Target.
	Behind []Laggard `json:"behind,omitempty"`
}

// Laggard is a component that is not known to support the format level of an upgrade: a replica, an edge replica, or
// the proxies of one fleet.
type Laggard struct {
	Kind   string `json:"kind"` // one of the constants below
	Name   string `json:"name"`
	Level  int    `json:"level"` // the highest level that it supports; 0 if unknown
	Remedy string `json:"remedy"`
}

// The kinds of laggards.
const (
	LaggingReplica = "replica"
	LaggingEdge    = "edge replica"
	LaggingProxies = "proxies"
)

// String describes the laggard in one line.
func (l Laggard) String() string {
	level := "level unknown"
	if l.Level > 0 {
		level = fmt.Sprint("level ", l.Level)
	}
	return oneLine(fmt.Sprintf("%s %s (%s): %s", l.Kind, l.Name, level, l.Remedy))
}

// FinishRequest is the body of POST /v1/upgrade/finish, which raises the format level and returns a Format.
type FinishRequest struct {
	// Force raises the level even if edge replicas or proxies do not support it yet. All replicas of the control plane
	// must still support it.
	Force bool `json:"force,omitempty"`
}

// ComingChange is a change in behaviour that takes effect when an upgrade is finished. GET /v1/upgrade/changes returns
// the changes that affect at least one object.
type ComingChange struct {
	Level   int              `json:"level"`   // the format level from which it applies
	What    string           `json:"what"`    // what changes, and how to prepare for it
	Total   int              `json:"total"`   // the number of affected objects, at least 1
	Objects []AffectedObject `json:"objects"` // the first 1,000 affected objects
}

// AffectedObject is an object of a member cluster that a ComingChange affects.
type AffectedObject struct {
	Cluster   string `json:"cluster"`
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Matches   string `json:"matches,omitempty"` // the paths of a route's affected matches, if the change names them
}

// String names the object in one line.
func (o AffectedObject) String() string {
	text := fmt.Sprintf("%s %s/%s of cluster %s", o.Kind, o.Namespace, o.Name, o.Cluster)
	if o.Matches != "" {
		text += " (" + o.Matches + ")"
	}
	return oneLine(text)
}

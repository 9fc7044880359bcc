package api

import "fmt"

// Format is the state of an upgrade: the group's format level, and who keeps it from being raised.
type Format struct {
	Level int `json:"level"`
	// Target is the highest level that any replica supports. An upgrade is unfinished while it is above Level.
	Target int `json:"target"`
	// Behind lists those that do not support Target, or may not.
	Behind []Laggard `json:"behind,omitempty"`
}

// Laggard is a replica, an edge replica or the proxies of a fleet that are not known to support a format level.
type Laggard struct {
	Kind   string `json:"kind"` // one of the constants below
	Name   string `json:"name"`
	Level  int    `json:"level"` // the highest that it supports, 0 = unknown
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

// FinishRequest is the body of POST /v1/upgrade/finish, which raises the format level and answers with a Format.
type FinishRequest struct {
	// Force raises the level although edge replicas or proxies are behind. Replicas always hold it back.
	Force bool `json:"force,omitempty"`
}

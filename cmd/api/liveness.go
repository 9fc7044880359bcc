package api

import (
	"fmt"
	"time"
)

// Liveness reports whether and when a change went live on the proxies. Only the leader knows this, and only for changes
// made since it became the leader.
type Liveness struct {
	State   string    `json:"state"`             // one of the constants below
	Proxies Count     `json:"proxies,omitzero"`  // proxies that have ACKed the change, out of all that need to
	Time    time.Time `json:"time,omitzero"`     // time of the last ACK, by the leader's clock; set only if live
	Seconds float64   `json:"seconds,omitempty"` // the sum of Stages; set only if live
	Stages  []Stage   `json:"stages,omitempty"`  // the finished stages that were measured, in order
	Reason  string    `json:"reason,omitempty"`  // why the change was rejected, or why its state is unknown
}

// The values of Liveness.State.
const (
	ChangeLive      = "Live"
	ChangeWaiting   = "Waiting" // a proxy has not ACKed the change yet
	ChangeRejected  = "Rejected"
	ChangeNoProxies = "NoProxies"   // the affected Gateways had no proxies
	ChangeNotSent   = "NothingSent" // the change did not alter any proxy's configuration
	ChangeGlobal    = "Global"      // a global policy changed; the policy's status tracks the rollout
	ChangeUnknown   = "Unknown"
)

// Stage is one step in the propagation of a change from a member cluster to the proxies.
type Stage struct {
	Name    string  `json:"name"` // one of the constants below
	Seconds float64 `json:"seconds"`
}

// The values of Stage.Name.
const (
	StageCompile  = "compile"  // from the member cluster's watch event to the Raft proposal
	StageCommit   = "commit"   // until the leader reads the committed entry from its store
	StageAssemble = "assemble" // until the leader has handed the resources to its xDS server
	StageAck      = "ack"      // until the leader learns of the last proxy's ACK
)

// String returns the text for the LIVE column of the CLI's tables. It returns "" if l is nil.
func (l *Liveness) String() string {
	if l == nil {
		return ""
	}
	switch l.State {
	case ChangeLive:
		return fmt.Sprintf("%d/%d after %.3fs", l.Proxies.Good, l.Proxies.Total, l.Seconds)
	case ChangeWaiting:
		return fmt.Sprintf("%d/%d, waiting", l.Proxies.Good, l.Proxies.Total)
	case ChangeRejected:
		return "rejected"
	case ChangeNoProxies:
		return "no proxies"
	case ChangeNotSent:
		return "nothing sent"
	case ChangeGlobal:
		return "global rollout"
	}
	return "<unknown>"
}

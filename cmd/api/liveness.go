package api

import (
	"fmt"
	"time"
)

// Liveness says whether and when the proxies ran a change. Only the leader knows that, of the changes since it leads.
type Liveness struct {
	State   string    `json:"state"`             // one of the constants below
	Proxies Count     `json:"proxies,omitzero"`  // those that have acknowledged it, of those that had to
	Time    time.Time `json:"time,omitzero"`     // of the last ACK, by the leader's clock; only if it is live
	Seconds float64   `json:"seconds,omitempty"` // the sum of Stages; only if it is live
	Stages  []Stage   `json:"stages,omitempty"`  // those that have ended and were measured, in their order
	Reason  string    `json:"reason,omitempty"`  // why it was rejected, or why its state is unknown
}

// The values of Liveness.State.
const (
	ChangeLive      = "Live"
	ChangeWaiting   = "Waiting" // for the ACK of a proxy
	ChangeRejected  = "Rejected"
	ChangeNoProxies = "NoProxies"   // its Gateways had none
	ChangeNotSent   = "NothingSent" // it left the configuration of all proxies as it was
	ChangeGlobal    = "Global"      // it is one of a global policy, whose status follows its rollout
	ChangeUnknown   = "Unknown"
)

// Stage is a part of the way from a member cluster to the proxies.
type Stage struct {
	Name    string  `json:"name"` // one of the constants below
	Seconds float64 `json:"seconds"`
}

// The values of Stage.Name.
const (
	StageCompile  = "compile"  // from the event of the member cluster to the proposal
	StageCommit   = "commit"   // until the leader takes the committed entry from its store
	StageAssemble = "assemble" // until it has handed the resources to its xDS server
	StageAck      = "ack"      // until it has the report of the last proxy's ACK
)

// String returns the text of the column LIVE. It is empty for nil.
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

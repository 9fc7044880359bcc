package api

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// Error is the body of a response with status 400 or higher, if the request's Accept header lists application/json.
type Error struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`    // always "Error"
	Code       int    `json:"code"`    // the HTTP status; after 503, the request may be retried
	Reason     string `json:"reason"`  // the name of the status, such as NotFound
	Message    string `json:"message"` // human-readable description
}

// UserHeader is the header in which a client sends its user's name, percent-encoded. The history records this name only
// if no token identifies the user.
const UserHeader = "Fleetgate-User"

// StoreHash is the response to GET /v1/hash: a hash of a replica's store at a Raft log index. Replicas with the same
// index have the same hash.
type StoreHash struct {
	Hash  string `json:"hash"`
	Index uint64 `json:"index"`
}

// TransferRequest is the body of POST /v1/replicas/transfer, which makes another replica the leader.
type TransferRequest struct {
	Replica string `json:"replica"` // ID of the new leader
}

// LogLevelRequest is the body of POST /v1/log-level.
type LogLevelRequest struct {
	Replica string `json:"replica,omitempty"` // replica ID; empty for all replicas
	Level   string `json:"level"`             // one of LogLevels
	Seconds int64  `json:"seconds,omitempty"` // how long the level lasts; 0 means until a restart
}

// ConfiguredLevel is the value of LogLevelRequest.Level that restores the log level with which a replica was started.
const ConfiguredLevel = "default"

// LogLevels are the values of LogLevelRequest.Level.
var LogLevels = []string{"debug", "info", "warn", "error", ConfiguredLevel}

// MaxLogLevelTime is the longest duration that LogLevelRequest.Seconds may specify.
const MaxLogLevelTime = 30 * 24 * time.Hour

// Validate checks the request. Its errors are meant for the client.
func (q LogLevelRequest) Validate() error {
	if !slices.Contains(LogLevels, q.Level) {
		return fmt.Errorf("there is no log level %.40q: use one of %s", q.Level, strings.Join(LogLevels, ", "))
	}
	if q.Seconds < 0 || q.Seconds > int64(MaxLogLevelTime/time.Second) {
		return errors.New("the duration of a log level must be from 0 to 30 days")
	}
	return nil
}

// maxRollbackSeconds is the upper limit of RollbackRequest.Seconds. It is the most that a time.Duration can hold.
const maxRollbackSeconds = math.MaxInt64 / int64(time.Second)

// Validate checks the request. Its errors are meant for the client.
func (q RollbackRequest) Validate() error {
	switch {
	case !slices.Contains(RouteKinds, q.Kind):
		return fmt.Errorf("kind %.40q: want one of %s", q.Kind, strings.Join(RouteKinds, ", "))
	case q.Seconds < 0 || q.Seconds > maxRollbackSeconds:
		return fmt.Errorf("seconds %d: want a duration above 0, or none for until the route changes", q.Seconds)
	case len(q.Reason) > MaxReason:
		return fmt.Errorf("the reason is longer than %d bytes", MaxReason)
	case q.Undo && (q.To != 0 || q.Seconds != 0 || q.Reason != ""):
		return errors.New("undo takes none of to, seconds and reason")
	}
	return nil
}

// Validate checks the request. Its errors are meant for the client.
func (q RotateKeyRequest) Validate() error {
	if !slices.Contains([]string{"seal", "peers", "proxies"}, q.Name) {
		return fmt.Errorf("there is no key %.40q: want seal, peers or proxies", q.Name)
	}
	return nil
}

// LogLevel is the log level of one replica. GET and POST /v1/log-level return a LogLevel for each replica.
type LogLevel struct {
	Replica    string    `json:"replica"`
	Level      string    `json:"level,omitempty"`
	Configured string    `json:"configured,omitempty"`
	Until      time.Time `json:"until,omitzero"`  // when the level reverts to Configured; zero means at a restart
	Error      string    `json:"error,omitempty"` // why the replica did not answer
}

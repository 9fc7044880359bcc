package api

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// Error is the body of a response with a status from 400, if the request's header Accept names application/json.
type Error struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`    // Error
	Code       int    `json:"code"`    // the HTTP status; 503 = the request may be tried again
	Reason     string `json:"reason"`  // its name, such as NotFound
	Message    string `json:"message"` // for people
}

// UserHeader is the header in which a client states its user's name, percent-encoded. The name goes into the history,
// but only where no token names a person.
const UserHeader = "Fleetgate-User"

// StoreHash is the response to GET /v1/hash. Replicas with the same index have the same hash.
type StoreHash struct {
	Hash  string `json:"hash"`
	Index uint64 `json:"index"`
}

// TransferRequest is the body of POST /v1/replicas/transfer, which makes another replica the leader.
type TransferRequest struct {
	Replica string `json:"replica"` // ID
}

// LogLevelRequest is the body of POST /v1/log-level.
type LogLevelRequest struct {
	Replica string `json:"replica,omitempty"` // ID; "" = all
	Level   string `json:"level"`             // one of LogLevels
	Seconds int64  `json:"seconds,omitempty"` // after which the configured level returns; 0 = at a restart
}

// ConfiguredLevel stands for the log level with which a replica was started.
const ConfiguredLevel = "default"

// LogLevels are the values of LogLevelRequest.Level.
var LogLevels = []string{"debug", "info", "warn", "error", ConfiguredLevel}

// MaxLogLevelTime is the limit of LogLevelRequest.Seconds.
const MaxLogLevelTime = 30 * 24 * time.Hour

// Validate returns an error for the author of an invalid request.
func (q LogLevelRequest) Validate() error {
	if !slices.Contains(LogLevels, q.Level) {
		return fmt.Errorf("there is no log level %.40q: use one of %s", q.Level, strings.Join(LogLevels, ", "))
	}
	if q.Seconds < 0 || q.Seconds > int64(MaxLogLevelTime/time.Second) {
		return errors.New("the duration of a log level must be from 0 to 30 days")
	}
	return nil
}

// maxRollbackTime is the limit of RollbackRequest.Seconds: the longest that a time.Duration can hold.
const maxRollbackTime = math.MaxInt64 / int64(time.Second)

// Validate returns an error for the author of an invalid request.
func (q RollbackRequest) Validate() error {
	switch {
	case !slices.Contains(RouteKinds, q.Kind):
		return fmt.Errorf("kind %.40q: want one of %s", q.Kind, strings.Join(RouteKinds, ", "))
	case q.Seconds < 0 || q.Seconds > maxRollbackTime:
		return fmt.Errorf("seconds %d: want a duration above 0, or none for until the route changes", q.Seconds)
	case len(q.Reason) > MaxReason:
		return fmt.Errorf("the reason is longer than %d bytes", MaxReason)
	case q.Undo && (q.To != 0 || q.Seconds != 0 || q.Reason != ""):
		return errors.New("undo takes none of to, seconds and reason")
	}
	return nil
}

// Validate returns an error for the author of an invalid request.
func (q RotateKeyRequest) Validate() error {
	if !slices.Contains([]string{"seal", "peers", "proxies"}, q.Name) {
		return fmt.Errorf("there is no key %.40q: want seal, peers or proxies", q.Name)
	}
	return nil
}

// LogLevel is the log level of one replica. GET and POST /v1/log-level answer with a list of them.
type LogLevel struct {
	Replica    string    `json:"replica"`
	Level      string    `json:"level,omitempty"`
	Configured string    `json:"configured,omitempty"`
	Until      time.Time `json:"until,omitzero"`  // when the configured level returns; zero = at a restart
	Error      string    `json:"error,omitempty"` // why the replica did not answer
}
